#!/usr/bin/env bash
# One link among three real nodes drops all in silence, and is mended. A client of each node counts one key up all the
# while. Every node must serve while the link is cut, nobody may be elected, and each number must be answered once.
set -euo pipefail
# shellcheck source=scripts/spaces.sh
source "$(dirname "$0")/spaces.sh"
start_apart left left left

# drop FROM TO, mend FROM TO: frames go to a machine that there is not.
drop() { ip -n "$name-$1" neighbour replace "10.0.0.$2" lladdr 02:00:00:00:00:99 nud permanent dev eth; }
mend() { ip -n "$name-$1" neighbour del "10.0.0.$2" dev eth; }
term() { at 3 info | grep -o '^keyspace_default:group=1,term=[0-9]*'; }
detours() { for n in 1 2 3; do at "$n" info | grep -o 'via=[0-9]*' || true; done | xargs; }
millis() { echo $(($(date +%s%N) / 1000000)); }
# until_detours WHAT: how many milliseconds pass until the nodes take just these.
until_detours() {
    local since
    since=$(millis)
    until [[ "$(detours)" == "$1" ]]; do
        (($(millis) - since < 20000)) || fail "expected the detours '$1', there are '$(detours)'"
        sleep 0.05
    done
    echo $(($(millis) - since))
}

expect OK 1 keyspace leader default to 1
before=$(term)
clients=()
for n in 1 2 3; do
    { until [[ -e "$work/over" ]]; do at "$n" -r 100 incr count; done; } >"$work/counted-$n" &
    clients+=($!)
done

echo "# nothing passes between nodes 1 and 2"
drop 1 2
drop 2 1
found=$(until_detours "via=3 via=3")
sleep "${SECONDS_CUT:-10}" # Longer than a request may take, and than TCP is given.
expect OK 2 keyspace create account
expect OK 2 set account:1 around
expect around 1 get account:1

echo "# the link is mended"
mend 1 2
mend 2 1
left=$(until_detours "")
touch "$work/over"
wait "${clients[@]}"

[[ "$(term)" == "$before" ]] || fail "somebody was elected: $before, then $(term)"
count=$(at 2 get count)
sort -n "$work"/counted-* | cmp -s - <(seq "$count") || {
    grep -hv '^[0-9]*$' "$work"/counted-* | sort | uniq -c >&2
    fail "not each number up to $count was answered once"
}
echo "ok: $count increments, $(wc -l <"$work/counted-2") through node 2, no error; detours after $found ms, left after $left ms"
