#!/usr/bin/env bash
# Verifies that the named planted bugs, or all, are found by what their files name.
#
#   tools/bug-bench.sh stale-read merge-accepts-frozen-writes
#
# A bug with "check:" lines is run until one of those checks fails, and that run is replayed. The test
# of a "test:" line must fail with the bug, and pass without it. A bug with a "missed:" line is only
# listed.
#
# SEED is the first seed (default 1), and SEEDS the maximum number of seeds (2000). After 100 runs, a
# search continues with the seeds of a night, whose later runs have further steps. Exit codes: 0 if all
# files are right, 1 if not, 2 for an unknown bug.
#
# With IN_TREE=false, the bugs are planted in the copy of the source that the executable embeds. That is
# faster if the slow tests of cmd/ordeal have compiled that copy already.
set -euo pipefail
cd "$(dirname "$0")/.."
bugs=cluster/simtest/bugs
# A search gives up after this many runs that only other checks have failed.
other_failures_max=50
ordinary_runs=100
night_seed=1000000000000000
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

# ordeal runs the executable, which plants bugs in the source tree that contains its working directory.
ordeal() {
	if ${IN_TREE:-true}; then "$work/ordeal" "$@"; else (cd "$work" && ./ordeal "$@"); fi
}

# field prints the values of a key in the file of the current bug.
field() { sed -n "s/^$1: //p" "$bugs/$bug.txt"; }

# search runs the current bug until one of its checks fails, and replays that run.
search() {
	local first=${SEED:-1} seeds=${SEEDS:-2000} runs=0 others=0 dir='' code
	# A summary may extend a name, as in "panic in store/turn.go:commit" or "read skew (G-single-item)".
	field check | while read -r name; do
		printf '%s\n' "\"check\":\"$name"{\",' in ',' ('} "\"symptom\":\"$name\""
	done >"$work/wanted"
	: >"$work/failed"
	while [[ -z $dir ]] && ((runs < seeds && others < other_failures_max)); do
		code=0
		local offset=$night_seed end=$seeds
		if ((runs < ordinary_runs)); then
			offset=0 end=$((seeds < ordinary_runs ? seeds : ordinary_runs))
		fi
		ordeal run -bug="$bug" -workload="$(field workload)" -nemesis="$(field nemesis)" -nodes=5 \
			-replicas=3 -seed=$((offset + first + runs)) -seeds=$((end - runs)) -until-fail -cases= -shrink=0 -keep=0 \
			-out="$PWD/out/bug-bench" -json >"$work/runs" 2>"$work/progress" || code=$?
		if ((code == 2)) || [[ ! -s $work/runs ]]; then
			cat "$work/progress" >&2
			exit 2
		fi
		runs=$((runs + $(wc -l <"$work/runs")))
		grep '"verdict":"FAIL"' "$work/runs" >>"$work/failed"
		others=$(wc -l <"$work/failed")
		dir=$(grep -m 1 -Ff "$work/wanted" "$work/failed" | sed 's/.*"run_dir":"\([^"]*\)".*/\1/')
	done
	if [[ -z $dir ]]; then
		echo "$bug: NOT FOUND by its checks in $runs runs"
		grep -o '"check":"[^"]*"' "$work/failed" | cut -d'"' -f4 | sort -u | sed 's/^/  failed instead: /'
		return 1
	fi
	code=0
	ordeal replay -json "$dir" >/dev/null 2>&1 || code=$?
	if ((code != 1)); then # 1 means that it failed again, with the same trace
		echo "$bug: found in $runs runs, but the replay diverged: $dir"
		return 1
	fi
	echo "$bug: found in $runs runs, $dir"
}

# run_test runs the test of the current bug, with and without the bug.
run_test() {
	if ! go test -count=1 "./$bugs" -run=TestNamedTestFindsBug -bug="$bug" >"$work/test" 2>&1; then
		echo "$bug: NOT FOUND by $(field test)"
		cat "$work/test"
		return 1
	fi
	echo "$bug: found by $(field test)"
}

(($#)) || mapfile -t all < <(basename -s .txt "$bugs"/*.txt)
for bug in "$@"; do
	if [[ ! -f $bugs/$bug.txt ]]; then
		echo "unknown bug $bug; see ordeal run -bug=list" >&2
		exit 2
	fi
done
go build -o out/bin/ordeal ./cmd/ordeal # which links nothing if the file is up to date
cp out/bin/ordeal "$work"
status=0
for bug in "${@:-${all[@]}}"; do
	if [[ -n $(field missed) ]]; then
		echo "$bug: known to be missed: $(field missed)"
	elif [[ -n $(field test) ]]; then
		run_test || status=1
	else
		search || status=1
	fi
done
exit $status
