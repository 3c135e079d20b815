#!/usr/bin/env bash
# Which lines of a node the simulated clusters of `cargo test -p swarm` never run: no checker has seen those amid
# faults. Prints a table of files; the lines are in target/coverage/lines. Arguments go to the tests.
#
# Needs llvm-profdata and llvm-cov of the compiler's LLVM: `rustup component add llvm-tools`, or in the folder $LLVM.
set -euo pipefail
cd "$(dirname "$0")/.."
llvm=${LLVM:-$(rustc --print target-libdir)/../bin}
[ -x "$llvm/llvm-cov" ] || { echo "no llvm-cov in $llvm: rustup component add llvm-tools, or set LLVM" >&2; exit 2; }
out=$PWD/target/coverage
rm -rf "$out/counts" "$out/lines"
mkdir -p "$out"

# Counters in the simulator and the checkers would only make them slow.
cat > "$out/rustc" <<'END'
#!/bin/sh
case "$CARGO_PKG_NAME" in node | raft | swarm) exec "$@" -C instrument-coverage ;; esac
exec "$@"
END
chmod +x "$out/rustc"
tests=$(RUSTC_WORKSPACE_WRAPPER=$out/rustc CARGO_INCREMENTAL=0 CARGO_PROFILE_DEV_DEBUG=false \
    cargo test -p swarm --test it --no-run --target-dir "$out" --message-format json-render-diagnostics |
    sed -n 's/.*"executable":"\([^"]*\)".*/\1/p')

# One thread: counters are not atomic, and most counts are differences of them.
(cd crates/swarm && LLVM_PROFILE_FILE=$out/counts/%p.profraw "$tests" --quiet --test-threads 1 "$@")
"$llvm/llvm-profdata" merge --sparse "$out"/counts/*.profraw -o "$out/all.profdata"
of=("$tests" --instr-profile "$out/all.profdata" crates/{node,raft}/src)
"$llvm/llvm-cov" show "${of[@]}" --show-instantiations=false --output-dir "$out/lines"
"$llvm/llvm-cov" report "${of[@]}" --show-region-summary=false --show-branch-summary=false
