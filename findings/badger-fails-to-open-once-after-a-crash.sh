#!/usr/bin/env bash
# Badger 4.9.6: Open returns an error if a memtable's log is empty. Badger itself leaves such a file if
# its process is killed at the wrong time: it creates a log before it sizes it, and truncates one before
# it removes it. Open mistakes the sentinel z.NewFile for an error. It has sized the file by then, so the
# next Open succeeds, and no data is lost.
#
# The script creates the empty file instead of killing a process. It needs Go.
#
# Seen:
#   open 1: while opening memtables err: while opening fid: 1 err: Create a new file
#   open 2: <nil>
# Exit code 0 as long as that happens.
set -euo pipefail
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work"
cat >main.go <<'EOF'
package main

import (
	"fmt"

	"github.com/dgraph-io/badger/v4"
)

func main() {
	for attempt := 1; attempt <= 2; attempt++ {
		_, err := badger.Open(badger.DefaultOptions("data").WithLogger(nil))
		fmt.Printf("open %d: %v\n", attempt, err)
	}
}
EOF
go mod init finding
go get github.com/dgraph-io/badger/v4@v4.9.6 golang.org/x/sys@v0.45.0

mkdir data
touch data/00001.mem
CGO_ENABLED=0 go run -mod=mod . | tee output
grep -q '^open 1: .*Create a new file' output
grep -q '^open 2: <nil>' output
