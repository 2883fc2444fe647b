#!/usr/bin/env bash
# Compares the supported packages of the working copy with those of a commit, by default the last
# release:
#
#	tools/apidiff.sh [COMMIT]
#
# It prints the incompatible changes, and exits with 1 unless the lines that CHANGELOG.md has gained
# since that commit name each of them. docs/reference/api.md lists the supported packages.
set -euo pipefail
cd "$(dirname "$0")/.."

if ! base=${1-$(git describe --tags --abbrev=0 --match='v[0-9]*' 2>/dev/null)}; then
	echo "SKIPPED: the API was not compared, because this clone has no tag of a release"
	exit 0
fi

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
go -C tools build -o "$work/apidiff" golang.org/x/exp/cmd/apidiff
mkdir "$work/base"
git archive "$base" | tar -x -C "$work/base"
git diff "$base" -- CHANGELOG.md | sed -n 's/^+//p' >"$work/changelog"

status=0
# report NAME CHANGE prints a change, and checks that the changelog mentions the name.
report() {
	if grep -qwF -- "$1" "$work/changelog"; then
		echo "$2"
	else
		echo "$2; CHANGELOG.md must mention $1"
		status=1
	fi
}

# The promise covers the packages that were supported at the base.
packages=$(sed -En 's/^\| \[`([a-z/]+)`\].*/\1/p' "$work/base/docs/reference/api.md")
for package in ${packages:?docs/reference/api.md lists no packages}; do
	if ! compgen -G "$package/*.go" >/dev/null; then
		report "$package" "$package: removed"
		continue
	fi
	(cd "$work/base" && "$work/apidiff" -w "$work/export" "./$package")
	"$work/apidiff" -incompatible "$work/export" "./$package" >"$work/changes"
	# A line has the form "- (*Client).Get: changed from ...".
	while read -r _ change; do
		name=${change%%[:,]*}
		report "${name##*.}" "$package: $change"
	done <"$work/changes"
done
echo "compared the supported packages with $base"
exit $status
