#!/usr/bin/env bash
# Tests the rolling upgrade of the store from the oldest version that it supports to the working copy.
# That version's build is the last commit that changed its frozen formats, so the repository needs its
# full history. Arguments are flags of `ordeal test`, and the exit code is that of the test.
#
#   tools/upgrade-oldest.sh -simulated -workload=register,txn -seeds=20
set -euo pipefail
cd "$(dirname "$0")/.."
die() { echo "$*" >&2 && exit 2; }

[[ $(git rev-parse --is-shallow-repository) == false ]] || die "the history is incomplete; run git fetch --unshallow"
oldest=$(sed -En 's/^\tOldest += V([0-9]+)$/\1/p' internal/kv/version/version.go)
formats=internal/kv/version/testdata/v$oldest.txt
commit=$(git log -1 --follow --diff-filter=AM --format=%H -- "$formats")
[[ -n $commit ]] || die "no commit has $formats"
go build -o out/bin/ordeal ./cmd/ordeal

# The builds before 354919e3 log this error about a peer of any version if handshakes take seconds.
# A peer that really has version 0 also causes an alarm about "the node at" its address.
old_bug='{name: an old build takes a probe for version 0, message: "the dialing process uses an old protocol"}'
exec out/bin/ordeal test "ordeal@$commit" -upgrade-to=. -known="$old_bug" "$@"
