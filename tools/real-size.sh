#!/usr/bin/env bash
# Runs the scenarios of tools/bench/realsize against 5cd345a0, the last build before snapshots were
# streamed, so the repository needs its full history. Arguments are flags of that command. The tables,
# and the nodes' logs after a failure, are left in out/real-size.
#
#   tools/real-size.sh -scenarios=fill,grow
set -euo pipefail
cd "$(dirname "$0")/.."
out=$PWD/out/real-size
mkdir -p "$out"
go -C tools/bench run ./realsize -baseline=5cd345a0 -dir="$out" "$@" | tee "$out/report.txt"
