#!/usr/bin/env bash
# redis-benchmark against a cluster of three processes (client on the leader's node, and on another one) and against
# one redis-server on the same disk, in turn inside each repeat. Prints medians, and how the ratio of each test stands to
# that of GET (tests that write nothing) or SET.
#   DATA=folder on the disk to measure  REPS=5  N=requests  SIZE=bytes of a value  KEYS=100000  TESTS=set,get
#   With -P 16 a test has 8 times N requests, LRANGE excepted, so that it lasts about as long.
#   FSYNC=always|no: whether redis-server syncs each write, or keeps all in memory only
# Without SIZE, KEYS and TESTS: what redis-benchmark does by default, its whole set on one key of each type.
# Quote ratios: absolute figures of a shared machine mean little (shared/reference/baselines.md).
set -euo pipefail
# shellcheck source=lib.sh
source "$(dirname "$0")/lib.sh"

for tool in redis-benchmark redis-cli redis-server; do
    if ! command -v "$tool" >/dev/null; then
        echo "SKIPPED: no $tool; apt-get install --no-install-recommends redis-server redis-tools"
        exit 0
    fi
done
find_atoll
reps=${REPS:-5}
count=${N:-100000}
tests=${TESTS:-ping,set,get,incr,lpush,rpush,lpop,rpop,sadd,hset,spop,zadd,zpopmin,lrange,mset}
size=${SIZE:-3}
fsync=${FSYNC:-always}
[[ $fsync == no ]] && log=no || log=yes
data=$(mktemp -d "${DATA:-/var/tmp}/atoll-bench.XXXXXX")
redis_pid=
finish() {
    stop_cluster
    [[ -n "$redis_pid" ]] && kill -TERM "$redis_pid" 2>/dev/null
    wait 2>/dev/null
    rm -rf "$data"
}
trap finish EXIT

first=${PORT:-17400}
start_cluster "$data/atoll" "$first"
mkdir -p "$data/redis"
redis-server --port $((first + 50)) --bind 127.0.0.1 --dir "$data/redis" --save "" \
    --appendonly "$log" --appendfsync "$fsync" --logfile "$data/redis/log" &
redis_pid=$!
until redis-cli -p $((first + 50)) ping >/dev/null 2>&1; do sleep 0.05; done

leader=$(redis-cli -p $((first + 1)) keyspace show default | awk 'p=="leader"{print;exit}{p=$0}')
other=$((leader % 3 + 1))
echo "# leader: node $leader; -c 50 -d $size ${KEYS:+-r $KEYS }-n $count; $reps repeats; redis-server fsync $fsync; $(nproc) cores; $(date -u +%F)"

# one SYSTEM PORT PIPELINE TEST: lines `system pipeline test requests/s p50-ms p99-ms`.
one() {
    local requests=$count
    [[ $3 == 1 || $4 == lrange* ]] || requests=$((8 * count))
    redis-benchmark -p "$2" -t "$4" -P "$3" -n "$requests" -c 50 -d "$size" ${KEYS:+-r "$KEYS"} --csv |
        tr -d '"' | awk -F, -v s="$1" -v p="$3" 'NR>1 && !/needed to benchmark/{print s"\t"p"\t"$1"\t"$2"\t"$5"\t"$7}'
}
for ((rep = 1; rep <= reps; rep++)); do
    for pipeline in 1 16; do
        # Test by test: the two sides of a ratio are measured within a second or two of each other.
        for test in ${tests//,/ }; do
            one atoll-leader $((first + leader)) "$pipeline" "$test"
            one redis $((first + 50)) "$pipeline" "$test"
            one atoll-other $((first + other)) "$pipeline" "$test"
        done
    done
done >"$data/rows"

python3 - "$data/rows" <<'PY'
import statistics, sys
rows = {}
for line in open(sys.argv[1]):
    system, pipeline, test, rps, p50, p99 = line.rstrip("\n").split("\t")
    rows.setdefault((int(pipeline), test), {}).setdefault(system, []).append((float(rps), float(p50), float(p99)))
def ratio(key, system):
    pairs = zip(rows[key][system], rows[key]["redis"])
    return statistics.median(a[0] / b[0] for a, b in pairs)
print("| test | -P | atoll, leader's node | redis-server | ratio | to GET's or SET's | atoll, another node | ratio |")
print("| --- | --- | --- | --- | --- | --- | --- | --- |")
for (pipeline, test), systems in sorted(rows.items()):
    def cell(system):
        runs = systems[system]
        rps, p50, p99 = (statistics.median(x) for x in zip(*runs))
        low, high = min(r[0] for r in runs), max(r[0] for r in runs)
        return f"{rps/1e3:.1f}k ({low/1e3:.1f}-{high/1e3:.1f}k); {p50:.2f} / {p99:.2f} ms"
    reads = test.startswith(("PING", "GET", "LRANGE"))
    base = (pipeline, "GET" if reads else "SET")
    here = ratio((pipeline, test), "atoll-leader")
    share = f"{here / ratio(base, 'atoll-leader'):.2f}" if base in rows else "-"
    print(f"| {test} | {pipeline} | {cell('atoll-leader')} | {cell('redis')} | {here:.2f} | {share} "
          f"| {cell('atoll-other')} | {ratio((pipeline, test), 'atoll-other'):.2f} |")
PY
