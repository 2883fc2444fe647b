#!/usr/bin/env bash
# Writes the fixture of TestStoredResults for one version of the cases, with the build of a commit:
#
#	bash cmd/ordeal/testdata/results/make.sh VERSION COMMIT [EXECUTABLE]
#
# EXECUTABLE saves the build, if you have that of COMMIT. A new format of the cases, the reports or the
# nightly state adds a fixture. The earlier ones never change. They come from:
#
#	1 b2a16414, 4 cb0b0ee9, 6 7659a877d, 6-state10 143d6567a
set -euo pipefail
usage='usage: make.sh VERSION COMMIT [EXECUTABLE]'
version=${1:?$usage} commit=${2:?$usage} executable=${3:+$(realpath "$3")}
cd "$(dirname "${BASH_SOURCE[0]}")"
fixture=$PWD/v$version.tar.gz
work=/tmp/ordeal-results # the files record this path
mkdir "$work"
trap 'rm -rf "$work"' EXIT

if [[ -n $executable ]]; then
	cp "$executable" "$work/ordeal"
else
	mkdir "$work/source"
	git -C "$(git rev-parse --show-toplevel)" archive "$commit" | tar -x -C "$work/source"
	go -C "$work/source" build -o "$work/ordeal" ./cmd/ordeal
fi

# TestStoredResults continues the nightly run with the same flags. Its failure precedes the first operation,
# so another run supplies a history.
cd "$work"
export PATH=$work:$PATH
flags=(-workload=register -nemesis=kill -duration=2s -clients=2 -rate=20 -seed=1 -seeds=1)
ordeal nightly "${flags[@]}" -bug=ack-before-sync -out=nightly || test $? = 1
ordeal run "${flags[@]}" -checks=history -keep=1 -out=passed

# Mask the directories of the source and of the cache. The data of a report must keep its length.
find nightly passed -name summary.json -o -name report.gob |
	xargs perl -pi -e 's{/[\w./-]+?(?=/(system/store/|cluster/simtest/|ordeal/[0-9a-f]{10}))}{"/" . "x" x (length($&) - 1)}ge'

# No command reads the pages, the logs or the files of the nodes.
tar --exclude='*.html' --exclude='*.log*' --exclude=nodes --exclude=messages.txt --exclude=issue.md \
	--owner=0 --group=0 --numeric-owner -c nightly passed | gzip -9 >"$fixture"
