#!/usr/bin/env bash
# Pebble 2.1.7: if one read of a table fails during DB.Excise, the call can return nil although it has
# also removed keys outside its span. To cut a table, Pebble seeks the keys on both sides of the span.
# It does not check the iterator's error, and takes the missing result for the end of the table. The
# loss is written to the manifest, and so outlasts a restart.
#
# The script writes 500 keys, and excises 100 of them from the middle. It lets each read of that call
# fail once in turn, with Pebble's own package errorfs, and then counts the keys after a restart. It
# needs Go.
#
# Seen:
#   read 5 failed: Excise returned nil, 200 of 400 keys remain
#   read 7 failed: Excise returned nil, 200 of 400 keys remain
# Exit code 0 as long as that happens.
set -euo pipefail
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work"
cat >main.go <<'EOF'
package main

import (
	"context"
	"fmt"
	"sync/atomic"
	"syscall"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
)

type quiet struct{ pebble.Logger }

func (quiet) Infof(string, ...any) {}

func open(fs vfs.FS) *pebble.DB {
	db, err := pebble.Open("data", &pebble.Options{
		FS:                 fs,
		FormatMajorVersion: pebble.FormatNewest,
		DisableTableStats:  true,
		Logger:             quiet{pebble.DefaultLogger},
	})
	must(err)
	return db
}

func key(i int) []byte { return fmt.Appendf(nil, "k%03d", i) }

// excise reports whether the call made at least n reads.
func excise(n int64) bool {
	files := vfs.NewMem()
	db := open(files)
	for i := range 500 {
		must(db.Set(key(i), make([]byte, 40), pebble.NoSync))
	}
	must(db.Flush())
	must(db.Close())

	var remaining atomic.Int64
	db = open(errorfs.Wrap(files, errorfs.InjectorFunc(func(op errorfs.Op) error {
		if op.Kind == errorfs.OpFileReadAt && remaining.Add(-1) == 0 {
			return syscall.EIO
		}
		return nil
	})))
	remaining.Store(n)
	result := db.Excise(context.Background(), pebble.KeyRange{Start: key(200), End: key(300)})
	failed := remaining.Swap(0) <= 0
	must(db.Close())

	db = open(files)
	it, err := db.NewIter(nil)
	must(err)
	count := 0
	for it.First(); it.Valid(); it.Next() {
		count++
	}
	must(it.Close())
	must(db.Close())
	if result == nil && count != 400 {
		fmt.Printf("read %d failed: Excise returned nil, %d of 400 keys remain\n", n, count)
	}
	return failed
}

func main() {
	for n := int64(1); excise(n); n++ {
	}
}

func must(err error) {
	if err != nil {
		panic(err)
	}
}
EOF
go mod init finding
go get github.com/cockroachdb/pebble/v2@v2.1.7

go run -mod=mod . | tee output
grep -q 'Excise returned nil, 200 of 400 keys remain' output
