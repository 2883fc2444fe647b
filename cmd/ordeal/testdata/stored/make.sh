#!/usr/bin/env bash
# Writes the fixtures of TestStoredData for one cluster version, with the build of a commit:
#
#	bash cmd/ordeal/testdata/stored/make.sh VERSION COMMIT
#
# A new version adds its fixtures. Those of an earlier version never change. They come from:
#
#	1 e4744b016, 2 2e205e1b5, 3 b2a16414, 4 cb0b0ee9, 5 7659a877d, 6 4337f0dae, 7 cd7f398cb
#
# 2e205e1b5 is the second half of 94b89cbe3, which does not compile alone.
set -euo pipefail
version=${1:?usage: make.sh VERSION COMMIT} commit=${2:?usage: make.sh VERSION COMMIT}
cd "$(dirname "${BASH_SOURCE[0]}")"
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

mkdir "$work/source"
git -C "$(git rev-parse --show-toplevel)" archive "$commit" | tar -x -C "$work/source"
go -C "$work/source" build -o "$work/ordeal" ./cmd/ordeal

for api in raw txn; do
	mkdir "$work/$api"
	go run . -ordeal="$work/ordeal" -api=$api -dir="$work/$api"
	# A store makes its reserve again, and the other files are no data.
	tar -C "$work/$api" --exclude=reserve --exclude='*.toml' --exclude='pd?.log' --exclude='store?.log' \
		--owner=0 --group=0 --numeric-owner --sparse -c . | gzip -9 >"v$version-$api.tar.gz"
done
