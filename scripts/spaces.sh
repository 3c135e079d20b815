# Sourced by the scripts beside it: nodes that each have a network namespace of their own, node N at 10.0.0.N.
# Needs root, `ip` and `redis-cli`; else the script is skipped loudly, and with STRICT=1 fails. ATOLL names another binary.
# shellcheck shell=bash
# shellcheck source=scripts/lib.sh
source "$(dirname "${BASH_SOURCE[0]}")/lib.sh"

for tool in ip redis-cli curl; do command -v "$tool" >/dev/null || { skip "$0: no $tool"; exit "$status"; }; done
name=atoll-$$
ip netns add "$name-left" 2>/dev/null || { skip "$0: network namespaces need root"; exit "$status"; }
spaces=(left)
work=$(mktemp -d)
finish() {
    stop_cluster
    for space in "${spaces[@]}"; do ip netns del "$name-$space" 2>/dev/null || true; done
    rm -rf "$work"
}
trap finish EXIT
find_atoll

in_space() { ip netns exec "$name-$1" "${@:2}"; }
fail() { echo "error: $1" >&2; exit 1; }
add_space() { ip netns add "$name-$1" && spaces+=("$1"); }

# A bridge for each of two sides, and one cable between them.
add_space right
for side in left right; do
    ip -n "$name-$side" link add bridge type bridge
    ip -n "$name-$side" link set bridge up
done
ip -n "$name-left" link add cable type veth peer name cable netns "$name-right"
for side in left right; do ip -n "$name-$side" link set cable master bridge up; done

# start_apart SIDE...: a node on each of these sides, numbered from 1; until all are ready.
start_apart() {
    local n m tries
    for ((n = 1; n <= $#; n++)); do
        add_space "$n"
        ip -n "$name-$n" link set lo up
        ip -n "$name-$n" link add eth type veth peer name "node-$n" netns "$name-${!n}"
        ip -n "$name-${!n}" link set "node-$n" master bridge up
        ip -n "$name-$n" address add "10.0.0.$n/24" dev eth
        ip -n "$name-$n" link set eth up
        {
            printf 'cluster = "cut"\nnode = %s\ndir = "%s/node-%s"\n' "$n" "$work" "$n"
            printf 'client = "127.0.0.1:7001"\npeer = "10.0.0.%s:7101"\nhttp = "127.0.0.1:7201"\n' "$n"
            for ((m = 1; m <= $#; m++)); do
                printf '\n[[join]]\nnode = %s\npeer = "10.0.0.%s:7101"\nclient = "127.0.0.1:7001"\n' "$m" "$m"
            done
        } >"$work/node-$n.toml"
        ip netns exec "$name-$n" "$ATOLL" serve --config "$work/node-$n.toml" --log-level warn 2>>"$work/node-$n.log" &
        pids+=($!)
    done
    for ((n = 1; n <= $#; n++)); do
        for ((tries = 0; tries < 600; tries++)); do
            in_space "$n" curl -sf -o /dev/null "http://127.0.0.1:7201/readyz" && continue 2
            sleep 0.05
        done
        tail -n 20 "$work/node-$n.log" >&2
        fail "node $n does not become ready"
    done
}

# at NODE COMMAND...
at() { in_space "$1" redis-cli -p 7001 "${@:2}"; }
# expect WHAT NODE COMMAND...: the reply says that.
expect() {
    local reply
    reply=$(at "${@:2}")
    echo "node $2> ${*:3}"
    echo "$reply"
    [[ "$reply" == *"$1"* ]] || fail "expected $1"
}
