#!/usr/bin/env bash
# Searches for the published bugs in tools/real-bugs.txt, and rewrites their table in
# docs/measurements.md. Arguments select entries by issue number or by system; the other rows stay.
#
#   tools/real-bugs.sh 13766 nats@v2.12.1
#
# The entries of one system share a search, which ends once all are found or after LIMIT processor
# seconds (default 600). SEED is the first seed (default 1). Neither the table nor the output has a
# seed or a schedule, because some of the bugs crash the server. Exit codes: 0 if all selected bugs
# were found, 1 if not, 2 for an error.
set -euo pipefail
cd "$(dirname "$0")/.."
limit=${LIMIT:-600} ticks=$(getconf CLK_TCK) missed=0
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
die() { echo "$*" >&2 && exit 2; }

systems=() links=() failures=() patterns=()
while IFS=$'\t' read -r system link failure _ pattern; do
	[[ -n $pattern ]] || die "tools/real-bugs.txt: want five fields, separated by ' | ': $system $link"
	systems+=("$system") links+=("$link") failures+=("$failure") patterns+=("$pattern")
done < <(sed -E '/^(#|$)/d; s/ +\| +/\t/g' tools/real-bugs.txt)

# selected maps a system to the indexes of its entries, and results maps an index to its last cell.
declare -A selected results
for arg in "${@:-all}"; do
	matches=0
	for i in "${!systems[@]}"; do
		case $arg in all | "${links[i]##*/}" | "${systems[i]%% *}" | "${systems[i]%%@*}")
			selected[${systems[i]}]+=" $i" matches=1 ;;
		esac
	done
	((matches)) || die "unknown entry $arg; see tools/real-bugs.txt"
done

# cpu prints the processor seconds of a process and of all its descendants, running or not.
cpu() {
	{ cat /proc/[0-9]*/stat 2>/dev/null || true; } | sed 's/(.*)/x/' | awk -v root="$1" -v ticks="$ticks" '
		{ parent[$1] = $4; used[$1] = $14 + $15 + $16 + $17 }
		END { for (p in used) { for (q = p; q != root && q in parent; q = parent[q]); if (q == root) sum += used[p] }
		      print int(sum / ticks) }'
}

# search sets the results of the given entries of a system. It lists every failure as known, so that
# Ordeal continues, and prints a line when an entry's pattern first matches.
search() {
	local -a command=("$work/ordeal" test $1 -simulated -shrink=0 -keep=0 "-out=$work/out") known=(-known=.)
	local -A left
	local i pid used=0 now
	for i in $2; do
		left[$i]=1 known+=("-known=${patterns[i]}")
	done
	# The first run builds the server, which is not part of the search. Any verdict will do: the run
	# is too short for an upgrade.
	"${command[@]}" -nemesis=none -duration=1s -known=. >"$work/log" 2>&1 || true
	grep -q '^verdict: ' "$work/log" || die "$1: $(tail -n 5 "$work/log")"
	"${command[@]}" -workload=all -until-fail "-for=$((10 * limit))s" "-seed=${SEED:-1}" "${known[@]}" >"$work/log" 2>&1 &
	pid=$!
	while ((${#left[@]} && used < limit)); do
		sleep 1
		kill -0 $pid 2>/dev/null || die "$1: the search ended early: $(grep '^ordeal: ' "$work/log")"
		now=$(cpu $pid) used=$((now > used ? now : used))
		for i in "${!left[@]}"; do
			if grep -qF "known failure: ${patterns[i]}: first in" "$work/log"; then
				results[$i]="$used s" && unset "left[$i]"
			fi
		done
	done
	kill $pid && wait $pid || true
	for i in $2; do
		[[ -v results[$i] ]] || results[$i]="not in $limit s" missed=1
		echo "$1 ${links[i]}: ${results[$i]}"
	done
}

go build -o "$work/ordeal" ./cmd/ordeal || exit 2
for system in "${!selected[@]}"; do
	search "$system" "${selected[$system]}"
done

doc=docs/measurements.md
{
	printf '| system | failure | found after |\n|-|-|-|\n'
	for i in "${!systems[@]}"; do
		old=$(grep -F "| \`${systems[i]}\` |" "$doc" | grep -F "(${links[i]})" | sed -E 's/.*\| (.*) \|$/\1/' || true)
		echo "| \`${systems[i]}\` | ${failures[i]} ([${links[i]##*/}](${links[i]})) | ${results[$i]:-${old:-not run}} |"
	done
} >"$work/table"
awk -v table="$work/table" '
	/^\| system \| failure \|/ { old = 1; while ((getline row < table) > 0) print row }
	!/^\|/ { old = 0 }
	!old' "$doc" >"$work/doc"
cp "$work/doc" "$doc"
exit $missed
