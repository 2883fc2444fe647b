#!/usr/bin/env bash
# Searches for the named planted bugs, or for all. Each bug is run until a run fails, and that run
# is replayed.
#
#   tools/bug-bench.sh stale-read merge-accepts-frozen-writes
#
# SEED is the first seed (default 1), and SEEDS the maximum number of seeds (2000). Exit codes: 0 if
# all bugs were found and replayed, 1 if not, 2 for an unknown bug.
set -euo pipefail
cd "$(dirname "$0")/.."
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
go build -o "$work/ordeal" ./cmd/ordeal
"$work/ordeal" run -bug=list >"$work/bugs"
(($#)) || mapfile -t all < <(cut -d' ' -f1 "$work/bugs")
missed=0
for bug in "${@:-${all[@]}}"; do
	if ! read -r _ workload nemesis _ < <(grep "^$bug " "$work/bugs"); then
		echo "unknown bug $bug; see ordeal run -bug=list" >&2
		exit 2
	fi
	code=0
	"$work/ordeal" run -bug="$bug" "$workload" "$nemesis" -nodes=5 -replicas=3 -seed="${SEED:-1}" \
		-seeds="${SEEDS:-2000}" -until-fail -cases= -keep=0 -out=out/bug-bench -json >"$work/runs" 2>"$work/progress" || code=$?
	if ((code == 2)); then
		cat "$work/progress" >&2
		exit 2
	fi
	runs=$(wc -l <"$work/runs")
	dir=$(sed -n '/"verdict":"FAIL"/s/.*"run_dir":"\([^"]*\)".*/\1/p' "$work/runs" | head -n 1)
	code=0
	[[ -z $dir ]] || "$work/ordeal" replay -json "$dir" >"$work/replay" 2>"$work/progress" || code=$?
	if [[ -z $dir ]]; then
		echo "$bug: NOT FOUND in $runs runs"
		missed=1
	elif ((code == 1)); then # it failed again, with the same trace
		echo "$bug: found in $runs runs, $dir"
	else
		echo "$bug: found in $runs runs, but the replay diverged: $dir"
		missed=1
	fi
done
exit $missed
