#!/usr/bin/env bash
# Five real nodes. Owner 5 of a STRICT keyspace is replaced by 2; when that has all that 4 and 5 have, those two are cut off.
# What they acknowledge then, no read on the other side may miss (docs/decisions/2027-01-09-joint-quorums.md).
set -euo pipefail
# shellcheck source=scripts/spaces.sh
source "$(dirname "$0")/spaces.sh"
start_apart left left left right right

field() { at "$1" keyspace show cart | awk -v name="$2" 'p==name{print;exit}{p=$0}'; }
owners() { field "$1" owners | grep -o '[0-9]' | sort | paste -sd,; }
await_owners() {
    for ((tries = 0; tries < 600; tries++)); do [[ $(owners 3) == "$1" ]] && return; sleep 0.05; done
    fail "the owners are $(owners 3), not $1"
}

expect OK 3 keyspace create cart CONSISTENCY eventual REPLICATION quorum N=3 R=2 W=2 STRICT
expect OK 3 set cart:1 milk
for wanted in 1 4 5; do
    [[ $(owners 3) == *$wanted* ]] && continue
    to=$(owners 3 | sed "s/[23]/$wanted/" | tr , '\n' | sort | paste -sd,)
    expect OK 3 keyspace move cart TO "$to"
    await_owners "$to"
done

expect OK 3 keyspace move cart TO 1,2,4
kill -STOP "${pids[0]}" # Before the learner's first sweep, which is a second away.
echo "# node 1 stands still, so that the move cannot end yet"
sleep 5
echo "# the cable between nodes 1, 2, 3 and nodes 4, 5 is pulled, and node 1 goes on"
ip -n "$name-left" link set cable down
kill -CONT "${pids[0]}"
sleep 8
expect OK 4 set cart:2 eggs
expect "no quorum" 1 get cart:2

echo "# and put back"
ip -n "$name-left" link set cable up
await_owners 1,2,4
for n in 1 2 3 4 5; do expect eggs "$n" get cart:2; done
echo "ok: no read has missed the write, and the move is over"
