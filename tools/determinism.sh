#!/usr/bin/env bash
# Runs seeds twice, in separate processes with different runtime settings, and compares their trace
# hashes. The arguments are flags of `ordeal hashes`:
#
#   tools/determinism.sh -seeds=200
#
# If two hashes differ, that seed is run twice more with tracing, and the first differing event is
# printed. Exit codes: 0 if all are equal, 1 if some differ, 2 for a usage error, 3 if a run did not
# finish.
set -euo pipefail
cd "$(dirname "$0")/.."
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
go build -o out/bin/ordeal ./cmd/ordeal # which links nothing if the file is up to date
cp out/bin/ordeal "$work"

# The settings vary garbage collection and the number of threads, which must not affect a run.
first() { GOGC=400 GOMAXPROCS=1 "$work/ordeal" hashes "$@"; }
second() { GOGC=50 GOMAXPROCS=2 "$work/ordeal" hashes "$@"; }

first "$@" >"$work/first"
second "$@" >"$work/second"
pairs=$(wc -l <"$work/first")
if cmp -s "$work/first" "$work/second"; then
	echo "$pairs of $pairs pairs of trace hashes are equal"
	exit 0
fi

paste -d' ' "$work/first" "$work/second" | awk '$3 != $6 { print $1, $2 }' >"$work/differ"
echo "$(wc -l <"$work/differ") of $pairs pairs of trace hashes differ:"
cat "$work/differ"
read -r workload seed <"$work/differ"
echo
echo "running $workload seed $seed twice more, with traces"
# Later flags override earlier ones, and the remaining flags are kept.
one=(-workload="$workload" -seed="$seed" -seeds=1)
first "$@" "${one[@]}" -trace="$work/trace1" >/dev/null
second "$@" "${one[@]}" -trace="$work/trace2" >/dev/null
if cmp -s "$work/trace1" "$work/trace2"; then
	echo "the traces are equal this time: the divergence is intermittent"
	exit 1
fi
awk 'NR == FNR { first[FNR] = $0; n = FNR; next }
	first[FNR] != $0 { printf "first difference at event %d\n  first:  %s\n  second: %s\n", FNR, FNR <= n ? first[FNR] : "(has ended)", $0; found = 1; exit }
	END { if (!found) printf "the second trace ends after event %d, where the first continues: %s\n", FNR, first[FNR + 1] }' \
	"$work/trace1" "$work/trace2"
exit 1
