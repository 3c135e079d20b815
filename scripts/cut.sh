#!/usr/bin/env bash
# Both sides of CAP in one cluster: five real nodes, each in a network namespace of its own, are cut 3|2. On the side of
# two the sloppy quorum keyspace reads and writes, and Raft's answers `no quorum`. Then the cut is healed: everything
# acknowledged on either side must be there, and the time until all nodes agree is printed.
set -euo pipefail
# shellcheck source=scripts/spaces.sh
source "$(dirname "$0")/spaces.sh"
keys=${KEYS:-50}
start_apart left left left right right

# write NODE WORD: a value of its own for each key, by clients that have seen nothing.
write() {
    for ((key = 0; key < keys; key++)); do echo "atoll with CONTEXT=- set cart:$key $2-$key"; done |
        in_space "$1" redis-cli -p 7001 | sort | uniq -c | sed "s/^ */node $1> $2: /" | tee "$work/$2"
    grep -q " $keys OK\$" "$work/$2" || [[ $(cat "$work/$2") == *": $keys OK" ]] || fail "not all were acknowledged"
}
# all NODE: what it knows of every key, without contexts.
all() {
    for ((key = 0; key < keys; key++)); do echo "atoll context cart:$key"; done |
        in_space "$1" redis-cli -p 7001 | grep -E '^(few|many)-' | sort
}

expect OK 1 keyspace create cart CONSISTENCY eventual REPLICATION quorum N=3 R=2 W=2 SLOPPY CONFLICT siblings
expect OK 1 set account:1 before
echo "owners of cart: nodes $(at 1 keyspace show cart | awk 'p=="owners"{print;exit}{p=$0}')"

echo "# the cable between nodes 1, 2, 3 and nodes 4, 5 is pulled"
ip -n "$name-left" link set cable down
sleep 2 # Raft's leaders on the side of two must have noticed.
write 4 few
expect few-0 5 get cart:0
expect "CLUSTERDOWN no quorum" 5 get account:1
# A write that has left for the leader may still arrive there: the answer says so.
expect "no quorum" 4 set account:2 few
write 1 many
expect many-0 2 get cart:0
expect OK 2 set account:1 many

echo "# and put back"
for ((key = 0; key < keys; key++)); do printf 'few-%s\nmany-%s\n' "$key" "$key"; done | sort >"$work/acknowledged"
since=$(date +%s%N)
ip -n "$name-left" link set cable up
for n in 1 2 3 4 5; do
    until all "$n" | cmp -s - "$work/acknowledged" &&
        [[ $(at "$n" keyspace show cart | awk 'p=="hints_here"{print;exit}{p=$0}') == 0 ]]; do
        (($(date +%s%N) - since < 60000000000)) || {
            all "$n" | diff - "$work/acknowledged" | head >&2
            fail "node $n does not know all that was acknowledged after a minute"
        }
        sleep 0.05
    done
done
took=$((($(date +%s%N) - since) / 1000000))
expect many 4 get account:1
echo "ok: $((2 * keys)) writes acknowledged on both sides, none lost; all five nodes agreed after $took ms"
