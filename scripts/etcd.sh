#!/usr/bin/env bash
# etcd's KV service beside etcd itself (oracles/etcd), then etcdctl. bench/install.sh installs both, and protoc.
# usage: scripts/etcd.sh [REQUESTS]
set -euo pipefail
# shellcheck source=scripts/lib.sh
source "$(dirname "${BASH_SOURCE[0]}")/lib.sh"
for program in etcd etcdctl protoc; do
    command -v "$program" >/dev/null || { skip "no $program: run bench/install.sh"; exit "$status"; }
done
find_atoll
work=$(mktemp -d)
trap 'stop_cluster; rm -rf "$work"' EXIT
theirs=127.0.0.1:23790 ours=127.0.0.1:23792

etcd --data-dir "$work/etcd" --listen-client-urls "http://$theirs" --advertise-client-urls "http://$theirs" \
    --listen-peer-urls http://127.0.0.1:23791 2>"$work/etcd.log" &
pids+=($!)
"$ATOLL" dev --dir "$work/atoll" --port 23801 --etcd "${ours#*:}" >/dev/null &
pids+=($!)
export ETCDCTL_API=3
etcdctl --endpoints "$theirs,$ours" --dial-timeout 30s --command-timeout 30s endpoint health

cargo run --quiet --manifest-path "$root/oracles/Cargo.toml" -p etcd -- "$theirs" "$ours" "${1:-20000}"

session() {
    export ETCDCTL_ENDPOINTS=$1
    etcdctl put /app/b 2 && etcdctl put /app/a 1
    printf 'value("/app/a") = "1"\n\nput /app/a 3\nget /app/a\n\ndel /app/b\n\n' | etcdctl txn
    etcdctl get /app --prefix --sort-by MODIFY
    etcdctl del /app --prefix --prev-kv
    etcdctl compaction 2
}
(session "$theirs") >"$work/theirs"
(session "$ours") | diff "$work/theirs" -
echo "etcdctl prints the same for both"
