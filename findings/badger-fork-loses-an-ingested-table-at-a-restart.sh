#!/usr/bin/env bash
# github.com/Connor1996/badger at 2d2cbf472c77 (2022-02-22), the fork of Badger in the TinyKV course: a key
# that is deleted and then brought back by IngestExternalFiles is readable at first. If the process exits
# without closing the database, the key is absent after the next Open, although all writes were synced.
# A replica that installs a snapshot performs exactly these steps.
#
# It needs Go and a C compiler.
#
# Seen:
#   after the ingestion: "new" <nil>
#   after a restart: "" Key not found
# Exit code 0 as long as that happens.
set -euo pipefail
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work"
cat >main.go <<'EOF'
package main

import (
	"fmt"
	"os"

	"github.com/Connor1996/badger"
	"github.com/Connor1996/badger/table"
	"github.com/Connor1996/badger/y"
)

var key = []byte("key")

func check(err error) {
	if err != nil {
		fmt.Println(err)
		os.Exit(1)
	}
}

func show(db *badger.DB, when string) {
	var value []byte
	err := db.View(func(txn *badger.Txn) error {
		item, err := txn.Get(key)
		if err == nil {
			value, err = item.ValueCopy(nil)
		}
		return err
	})
	fmt.Printf("%s: %q %v\n", when, value, err)
}

func main() {
	options := badger.DefaultOptions
	options.Dir = "data"
	options.ValueDir = "data"
	options.SyncWrites = true
	db, err := badger.Open(options)
	check(err)
	if os.Args[1] == "read" {
		show(db, "after a restart")
		return
	}

	check(db.Update(func(txn *badger.Txn) error { return txn.Set(key, []byte("old")) }))
	check(db.Update(func(txn *badger.Txn) error { return txn.Delete(key) }))
	file, err := os.Create("table.sst")
	check(err)
	builder := table.NewExternalTableBuilder(file, nil, options.TableBuilderOptions)
	check(builder.Add(key, y.ValueStruct{Value: []byte("new")}))
	check(builder.Finish())
	_, err = db.IngestExternalFiles([]*os.File{file})
	check(err)
	show(db, "after the ingestion")
}
EOF
go mod init finding
go get github.com/Connor1996/badger@v1.5.1-0.20220222053432-2d2cbf472c77
go build -mod=mod -o finding .

mkdir data
./finding write | tee output
./finding read | tee -a output
grep -q '^after the ingestion: "new" <nil>' output
grep -q '^after a restart: "" Key not found' output
