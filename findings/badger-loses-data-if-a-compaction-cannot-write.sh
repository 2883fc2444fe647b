#!/usr/bin/env bash
# Badger 4.9.6: a compaction that cannot write an output table reports success, and deletes its input
# tables. Their keys are lost for good, although they were synced, and Badger logs nothing. The goroutine
# that writes a table defers the call that reports its error, so Go evaluates that argument while it is
# still nil (subcompact in levels.go).
#
# Ordeal met this with one failed sync. The script lowers its own limit on the size of files instead,
# during one compaction. It needs Go and Linux.
#
# Seen:
#   without a limit: compaction error <nil>, 0 logged errors, 1000 of 1000 keys after reopening
#   with a limit: compaction error <nil>, 0 logged errors, 0 of 1000 keys after reopening
# Exit code 0 as long as that happens.
set -euo pipefail
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work"
cat >main.go <<'EOF'
package main

import (
	"crypto/rand"
	"fmt"
	"log"
	"sync/atomic"
	"syscall"

	"github.com/dgraph-io/badger/v4"
)

const (
	tables       = 10
	keysPerTable = 100
)

// logger counts errors and warnings.
type logger struct{ errors atomic.Int32 }

func (l *logger) Errorf(string, ...any)   { l.errors.Add(1) }
func (l *logger) Warningf(string, ...any) { l.errors.Add(1) }
func (*logger) Infof(string, ...any)      {}
func (*logger) Debugf(string, ...any)     {}

func must(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func try(name string, fileBytesMax uint64) {
	var logged logger
	open := func() *badger.DB {
		// Without background compactions, the only one is that of Flatten.
		db, err := badger.Open(badger.DefaultOptions(name).WithSyncWrites(true).WithLogger(&logged).WithNumCompactors(0))
		must(err)
		return db
	}
	for range tables {
		db := open()
		must(db.Update(func(txn *badger.Txn) error {
			for range keysPerTable {
				must(txn.Set([]byte(rand.Text()), []byte(rand.Text())))
			}
			return nil
		}))
		must(db.Close()) // flushes one table
	}

	db := open()
	var usual syscall.Rlimit
	must(syscall.Getrlimit(syscall.RLIMIT_FSIZE, &usual))
	must(syscall.Setrlimit(syscall.RLIMIT_FSIZE, &syscall.Rlimit{Cur: min(fileBytesMax, usual.Cur), Max: usual.Max}))
	compactionErr := db.Flatten(1)
	must(syscall.Setrlimit(syscall.RLIMIT_FSIZE, &usual))
	must(db.Close())

	db = open()
	found := 0
	must(db.View(func(txn *badger.Txn) error {
		it := txn.NewIterator(badger.DefaultIteratorOptions)
		defer it.Close()
		for it.Rewind(); it.Valid(); it.Next() {
			found++
		}
		return nil
	}))
	must(db.Close())
	fmt.Printf("%s: compaction error %v, %d logged errors, %d of %d keys after reopening\n",
		name, compactionErr, logged.errors.Load(), found, tables*keysPerTable)
}

func main() {
	try("without a limit", 1<<40)
	try("with a limit", 16<<10)
}
EOF
go mod init finding
go get github.com/dgraph-io/badger/v4@v4.9.6 golang.org/x/sys@v0.45.0

CGO_ENABLED=0 go run -mod=mod . | tee output
grep -q '^without a limit: compaction error <nil>, 0 logged errors, 1000 of 1000 keys' output
grep -q '^with a limit: compaction error <nil>, 0 logged errors, 0 of 1000 keys' output
