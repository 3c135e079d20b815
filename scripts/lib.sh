# Sourced by the scripts beside it: a cluster of three processes on free loopback ports.
# shellcheck shell=bash

root=$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd)
ports=()
pids=()
cluster=

# A script of several parts tells at its end whether one failed. What cannot be installed is skipped loudly; with
# STRICT=1 that fails, too.
status=0
skip() {
    echo "SKIPPED $1" >&2
    if [[ "${STRICT:-0}" == 1 ]]; then status=1; fi
}

# The binary: $ATOLL, or a fresh release build.
find_atoll() {
    if [[ -z "${ATOLL:-}" ]]; then
        cargo build --quiet --release --manifest-path "$root/Cargo.toml" -p cli
        ATOLL="${CARGO_TARGET_DIR:-$root/target}/release/atoll"
    fi
    [[ -x "$ATOLL" ]] || { echo "error: no binary at $ATOLL" >&2; exit 1; }
}

# start_cluster FOLDER FIRST_PORT [PREFIX COMMAND...]: three nodes, or $NODES, each under PREFIX with %N replaced by its
# number, and with the lines of $SETTINGS.
start_cluster() {
    local dir=$1 first=$2 nodes=${NODES:-3} n m
    shift 2
    mkdir -p "$dir"
    cluster=$dir
    for ((n = 1; n <= nodes; n++)); do
        {
            printf 'cluster = "script"\nnode = %s\ndir = "%s/node-%s"\n' "$n" "$dir" "$n"
            printf 'client = "127.0.0.1:%s"\npeer = "127.0.0.1:%s"\nhttp = "127.0.0.1:%s"\n' \
                $((first + n)) $((first + 100 + n)) $((first + 200 + n))
            echo "${SETTINGS:-}"
            for ((m = 1; m <= nodes; m++)); do
                printf '\n[[join]]\nnode = %s\npeer = "127.0.0.1:%s"\nclient = "127.0.0.1:%s"\n' \
                    "$m" $((first + 100 + m)) $((first + m))
            done
        } >"$dir/node-$n.toml"
        "${@//%N/$n}" "$ATOLL" serve --config "$dir/node-$n.toml" --log-level warn 2>>"$dir/node-$n.log" &
        pids+=($!)
        ports+=($((first + n)))
    done
    for ((n = 1; n <= nodes; n++)); do wait_ready "$n"; done
}

# wait_ready N: until node N says that it serves.
wait_ready() {
    local tries=0
    until curl -sf -o /dev/null "http://127.0.0.1:$((ports[$1 - 1] + 200))/readyz"; do
        tries=$((tries + 1))
        if ((tries > 600)); then
            echo "error: node $1 does not become ready" >&2
            tail -n 20 "$cluster/node-$1.log" >&2
            exit 1
        fi
        sleep 0.05
    done
}

# The number of the node that leads the keyspace `default`, once one does.
leader() {
    local n='' ask=("$ATOLL" keyspace show default --addr "127.0.0.1:${ports[0]}")
    until [[ "$n" =~ ^[1-9]$ ]]; do n=$("${ask[@]}" | awk '$1 == "leader" { print $2 }') || sleep 0.1; done
    echo "$n"
}

# kill_leader SECONDS: kill -9 to that node; it is started again after so long.
kill_leader() {
    local n
    n=$(leader)
    kill -KILL "${pids[n - 1]}"
    wait "${pids[n - 1]}" 2>/dev/null || true
    echo "node $n led and was killed"
    sleep "$1"
    "$ATOLL" serve --config "$cluster/node-$n.toml" --log-level warn 2>>"$cluster/node-$n.log" &
    pids[n - 1]=$!
    wait_ready "$n"
}

# SIGTERM to each, by its own pid; all must end.
stop_cluster() {
    local pid
    for pid in "${pids[@]}"; do kill -TERM "$pid" 2>/dev/null || true; done
    for pid in "${pids[@]}"; do wait "$pid" 2>/dev/null || true; done
    pids=()
}
