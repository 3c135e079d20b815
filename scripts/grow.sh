#!/usr/bin/env bash
# A cluster that grows and shrinks under load: five processes serve 60 partitions; a sixth node joins and gets its share,
# one is killed with SIGKILL and given up, one is decommissioned. Fails if a client was told anything worse than to ask
# again, if the history of all is not linearizable, if a key is missing, if the load ended before the moves did, or if one
# node holds 10 % more bytes than another. SECONDS_OF_LOAD is 90 by default; ATOLL names another binary.
set -euo pipefail
# shellcheck source=scripts/lib.sh
source "$(dirname "$0")/lib.sh"
work=$(mktemp -d)
load=
finish() {
    [[ -z "$load" ]] || kill "$load" 2>/dev/null || true
    stop_cluster
    rm -rf "$work"
}
trap finish EXIT
find_atoll
first=${FIRST_PORT:-23000}
NODES=5 start_cluster "$work" "$first"
at="127.0.0.1:${ports[0]}"
nodes() { "$ATOLL" node --addr "$at" "$@"; }

# until_list CONDITION: until the list of nodes is as an awk program says.
until_list() {
    local tries=0
    until nodes list 2>/dev/null | tail -n +2 | awk "$1"; do
        tries=$((tries + 1))
        if ((tries > 1200)); then
            echo "error: after two minutes the nodes are not as expected: $1" >&2
            nodes list >&2
            exit 1
        fi
        sleep 0.1
    done
}

# until_even NODES: until there are so many, no replica is on its way, and none holds a tenth more bytes than another.
until_even() {
    until_list '{ replicas += $3; bytes = $7 + 0; if (bytes > most) most = bytes; if (NR == 1 || bytes < least) least = bytes }
        END { exit !(NR == '"$1"' && replicas == 3 * 61 && least > 0 && most <= 1.1 * least) }'
    nodes list
}

"$ATOLL" keyspace --addr "$at" create orders PARTITIONS 60 PARTITION BY ring >/dev/null
keys=30000
"$ATOLL" bench --addr "$at" --prefix orders:at-rest- --keys "$keys" --load --seconds 1 --warm-up 0 >/dev/null
"$ATOLL" bench --addr "$at" --addr "127.0.0.1:${ports[2]}" --prefix orders: --keys 300 --clients 8 \
    --seconds "${SECONDS_OF_LOAD:-90}" --history "$work/history.jsonl" >"$work/load.txt" 2>&1 &
load=$!

echo "== a sixth node joins"
printf 'cluster = "script"\ndir = "%s/node-6"\nclient = "127.0.0.1:%s"\npeer = "127.0.0.1:%s"\nhttp = "127.0.0.1:%s"\n' \
    "$work" $((first + 6)) $((first + 106)) $((first + 206)) >"$work/node-6.toml"
"$ATOLL" node join "$at" --config "$work/node-6.toml" --log-level warn 2>>"$work/node-6.log" &
pids+=($!)
ports+=($((first + 6)))
wait_ready 6
until_even 6

echo "== node 4 is killed, and given up"
kill -KILL "${pids[3]}"
wait "${pids[3]}" 2>/dev/null || true
until_list '$1 == 4 && $2 == "silent" { found = 1 } END { exit !found }'
nodes decommission 4 | tail -n 3
until_even 5

echo "== node 2 is taken out"
nodes decommission 2 | tail -n 3
until_even 4
wait "${pids[1]}"
echo "node 2 has ended by itself"

fail() {
    echo "error: $1" >&2
    exit 1
}
[[ ! -e "$work/history.jsonl" ]] || fail "the load was over before the moves: raise SECONDS_OF_LOAD"
wait "$load" || fail "$(cat "$work/load.txt")"
load=
cat "$work/load.txt"
grep -q '^error answers  *0$' "$work/load.txt" || fail "clients were answered with errors"
grep -q ' 0 of unknown outcome' "$work/load.txt" || fail "clients were left in doubt"
"$ATOLL" check --model linearizable "$work/history.jsonl"
exec 3<>"/dev/tcp/127.0.0.1/${ports[5]}"
printf 'KEYS orders:at-rest-*\r\n' >&3
read -r found <&3
[[ $found == "*$keys"$'\r' ]] || fail "of $keys keys that were written at first: $found"
echo "all $keys keys that were written at first are there"
