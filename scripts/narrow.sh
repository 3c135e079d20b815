#!/usr/bin/env bash
# Three real nodes; the cable to the third carries RATE each way. For some seconds each, the first is written as fast as
# it takes it: over Raft, over quorums, and to registers. Meanwhile a client of the third must get all its answers.
set -euo pipefail
# shellcheck source=scripts/spaces.sh
source "$(dirname "$0")/spaces.sh"
for tool in tc redis-benchmark; do command -v "$tool" >/dev/null || { skip "$0: no $tool"; exit "$status"; }; done
start_apart left left right

for side in left right; do
    in_space "$side" tc qdisc add dev cable root handle 1: htb default 1
    in_space "$side" tc class add dev cable parent 1: classid 1:1 htb rate "${RATE:-32mbit}" quantum 60000
    in_space "$side" tc qdisc add dev cable parent 1:1 bfifo limit 200000
done

# flood KEYSPACE
flood() {
    local writer since took longest=0 count=0 until=$((SECONDS + ${SECS:-12}))
    ip netns exec "$name-1" redis-benchmark -p 7001 -l -c 8 -P 8 -r 4000 \
        set "$1:__rand_int__" "$(printf '%08000d' 0)" >/dev/null 2>"$work/writer" &
    writer=$!
    pids+=("$writer")
    while ((SECONDS < until)); do
        since=$(date +%s%N)
        expect OK 3 set probe 1 >/dev/null
        took=$((($(date +%s%N) - since) / 1000000))
        longest=$((took > longest ? took : longest)) count=$((count + 1))
        sleep 0.1
    done
    kill "$writer" || fail "the writer has stopped: $(cat "$work/writer")"
    unset 'pids[-1]'
    echo "ok: amid writes to $1, node 3 has answered $count SETs, the longest in $longest ms"
    expect OK 1 keyspace drop "$1" >/dev/null
}

expect OK 1 keyspace create raft
expect OK 1 keyspace create versions CONSISTENCY eventual REPLICATION quorum N=3 R=2 W=2
expect OK 1 keyspace create registers CONSISTENCY linearizable REPLICATION abd N=3
for keyspace in default raft; do expect OK 1 keyspace leader "$keyspace" to 1; done
for keyspace in raft versions registers; do flood "$keyspace"; done
