#!/usr/bin/env bash
# The rules of deploy/prometheus in a real Prometheus: silent at rest, firing in incidents, silent afterwards.
# usage: scripts/alerts.sh
set -euo pipefail
# shellcheck source=scripts/lib.sh
source "$(dirname "${BASH_SOURCE[0]}")/lib.sh"
command -v redis-cli >/dev/null || { skip "no redis-cli: run bench/install.sh"; exit "$status"; }
find_atoll
work=$(mktemp -d)
trap 'kill -CONT "${pids[@]}" 2>/dev/null || true; stop_cluster; rm -rf "$work"' EXIT
PATH=$PATH:$work/usr/bin
command -v prometheus >/dev/null || (cd "$work" && apt-get -qq download prometheus && dpkg -x prometheus_*.deb .) ||
    { skip "no prometheus"; exit "$status"; }

# Until just these fire.
fire() {
    local firing
    for _ in {1..120}; do
        firing=$(curl -sf 127.0.0.1:23990/api/v1/alerts | sed 's/"alertname":"Atoll/\n/g' | tail -n +2 |
            cut -d'"' -f1 | LC_ALL=C sort -u | xargs)
        if [[ "$firing" == "$*" ]]; then echo "firing: ${firing:-nothing}"; return; fi
        sleep 0.5
    done
    echo "error: expected '$*' to fire, not '$firing'" >&2
    exit 1
}
say() { redis-cli -p "${ports[0]}" "$@" >/dev/null; }

promtool check rules "$root/deploy/prometheus/alerts.yml"
# Nothing can be foretold of a disk in a minute.
sed -E 's/for: .*/for: 0m/; s/\[1m\]/[10s]/; s/6 \* 3600/0/' "$root/deploy/prometheus/alerts.yml" >"$work/alerts.yml"
cat >"$work/prometheus.yml" <<END
global: { scrape_interval: 1s, evaluation_interval: 1s }
rule_files: [alerts.yml]
scrape_configs: [{ job_name: atoll, static_configs: [{ targets: [$(printf '"127.0.0.1:%s",' 2410{1..3})] }] }]
END
SETTINGS='memory = "16MiB"' start_cluster "$work" 23900
prometheus --config.file "$work/prometheus.yml" --storage.tsdb.path "$work/series" \
    --web.listen-address 127.0.0.1:23990 2>"$work/prometheus.log" &
pids+=($!)
until curl -sfg '127.0.0.1:23990/api/v1/query?query=count(atoll_ready)' | grep -q '"3"'; do
    kill -0 "${pids[3]}"
    sleep 0.5
done
fire

for key in {1..20}; do say setrange "$key" 1000000 x; done
fire MemoryShort
say flushall
fire
kill -STOP "${pids[2]}"
fire NodeDown PeerSilent
kill -STOP "${pids[1]}"
fire NoLeader NodeDown NotReady PeerSilent
say set key value
fire NoLeader NodeDown NotReady PeerSilent RequestsFail
kill -CONT "${pids[@]}"
fire
truncate -s 0 "$work/node-1/wal-000001"
fire LogRots
grep 'peer is silent' "$work/node-1.log"
