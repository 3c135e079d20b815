#!/usr/bin/env bash
# Redis 7.0.15's own test suite against Atoll: one node, or three with `scripts/redis-suite.sh 3`, where each unit talks
# to another node. More arguments name units (`type/list`); without any, all run whose commands are served.
#
# The suite comes from Debian's source package, into a cache; nothing of it is here. What is skipped, and why, is in
# redis-suite.skip. Not among the units are `lazyfree` (how Redis measures its memory) and those whose tests all need a
# server that they start themselves. The data folder is in memory if it can be: this is
# about replies. ATOLL names a binary.
set -euo pipefail
cd "$(dirname "$0")"
source ./lib.sh

version=7.0.15
nodes=${1:-1}
units=("${@:2}")
((${#units[@]})) || units=(
    type/string type/incr type/list type/list-2 type/list-3 type/set type/zset type/hash type/stream type/stream-cgroups
    keyspace scan expire sort bitops bitfield hyperloglog geo dump multi scripting functions pubsub pubsubshard
    acl acl-v2 introspection introspection-2 tracking info slowlog latency-monitor other protocol quit pause
)
cache=${SUITE_CACHE:-$HOME/.cache/atoll-redis-suite}
logs=$cache/logs-$nodes
folder=/dev/shm
[[ -w $folder ]] || folder=${TMPDIR:-/tmp}
work=$(mktemp -d "$folder/redis-suite-XXXXXX")
trap 'stop_cluster; rm -rf "$work"' EXIT

skip() {
    echo "SKIPPED: $1" >&2
    exit "${STRICT:-0}"
}

# Debian's source package, with a list of sources of its own: the machine's are left alone.
fetch() {
    command -v tclsh redis-cli redis-benchmark dpkg-source >/dev/null ||
        apt-get install -y -q tcl redis-tools dpkg-dev >"$work/apt.log" 2>&1 ||
        skip "tcl, redis-tools and dpkg-dev cannot be installed"
    [[ -e $cache/redis-$version/prepared ]] && return
    mkdir -p "$cache/apt/lists/partial" "$cache/apt/cache"
    printf 'deb-src http://deb.debian.org/%s main\n' 'debian bookworm' 'debian-security bookworm-security' >"$cache/apt/list"
    local apt=(apt-get -q -o "Dir::Etc::sourcelist=$cache/apt/list" -o Dir::Etc::sourceparts=-
        -o "Dir::State::lists=$cache/apt/lists" -o "Dir::Cache=$cache/apt/cache")
    "${apt[@]}" update >"$work/apt.log" 2>&1 || skip "no list of Debian's sources: $(tail -n 1 "$work/apt.log")"
    (cd "$cache" && "${apt[@]}" source redis) >"$work/apt.log" 2>&1 || true
    [[ -d $cache/redis-$version ]] || skip "no source package of redis $version: $(tail -n 1 "$work/apt.log")"
    ln -sf "$(command -v redis-cli)" "$(command -v redis-benchmark)" "$cache/redis-$version/src/"
    cd "$cache/redis-$version/tests"
    # Without functions there are none to flush: no reason to lose each unit.
    sed -i 's/^    r function flush$/    catch {r function flush}/' support/server.tcl
    # These units are not for servers that others have started, but need nothing else of one.
    sed -i '0,/^start_server/s/ "*external:skip"*//' unit/{acl,acl-v2,info,pubsubshard}.tcl
    # MIGRATE is not served, and of an EVAL that counts more keys than it has those that are there are checked: the rest
    # of this test holds.
    sed -i '/DRYRUN command-test \(MIGRATE\|EVAL "" 3 rw read\)/d' unit/acl-v2.tcl
    touch ../prepared
    cd - >/dev/null
}

count() { grep -ac "^\[$1\]" "$logs/$2" || true; }

fetch
find_atoll
NODES=$nodes start_cluster "$work" "${FIRST_PORT:-25000}"
grep -v -e '^#' -e '^$' redis-suite.skip >"$work/skip"
rm -rf "$logs"
mkdir -p "$logs"
cd "$cache/redis-$version"

# What needs a disk, replicas or a debugger of Redis' own; how values are laid out in memory is compared elsewhere
# (docs/compatibility.md). In database 0, as most clients are: others have narrower scripts.
tags='-needs:debug -needs:repl -needs:save -needs:config-maxmemory'
status=0
printf '%-18s %5s %7s %8s\n' unit ok failed skipped
for i in "${!units[@]}"; do
    unit=${units[i]}
    log=${unit//\//_}
    port=${ports[i % nodes]}
    # It counts invalidations and their order. A follower tells of a write later than it is acknowledged, and so may tell
    # of one that came before the read (docs/compatibility.md).
    [[ $unit != tracking ]] || port=${ports[$(leader) - 1]}
    TERM=dumb timeout 1800 ./runtest --host 127.0.0.1 --port "$port" --baseport $((${FIRST_PORT:-25000} + 300)) \
        --portcount 100 --clients 1 --durable --ignore-encoding --singledb --timeout 1500 --tags "$tags" \
        --skipfile "$work/skip" --single "unit/$unit" >"$logs/$log" 2>&1 || true
    failed=$(count err "$log")
    # A unit that did not come to its end has failed, whatever it had counted.
    grep -aq '^\[1/1 done\]' "$logs/$log" || failed=$((failed + 1))
    printf '%-18s %5d %7d %8d\n' "$unit" "$(count ok "$log")" "$failed" $(($(count skip "$log") + $(count ignore "$log")))
    if ((failed)); then
        grep -a '^\[\(err\|exception\)\]' "$logs/$log" | sort -u | sed 's/^/    /' || true
        status=1
    fi
done
((status == 0)) || echo "the units' output is in $logs" >&2
exit "$status"
