#!/usr/bin/env bash
# goleveldb 1.0.0, its only release: each Open writes a new manifest, points CURRENT at it, and removes
# the old one, but does not sync the new one first. If the power fails before a later sync, the
# database has no manifest. Open then returns an error, although every write was made with Sync.
# RecoverFile rebuilds a manifest from the tables, if the application knows to call it.
#
# The script logs the library's calls through its own storage interface. Instead of cutting the power,
# it copies the directory after the old manifest is removed, and leaves out the unsynced bytes of the
# new one. It needs Go.
#
# Seen, without any line "sync":
#   create MANIFEST-000004
#   point CURRENT at MANIFEST-000004
#   remove MANIFEST-000000
#   after the power loss: leveldb: manifest corrupted (field 'comparer'): missing [file=MANIFEST-000004]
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

	"github.com/syndtr/goleveldb/leveldb"
	"github.com/syndtr/goleveldb/leveldb/opt"
	"github.com/syndtr/goleveldb/leveldb/storage"
)

// observer logs the calls that concern manifests.
type observer struct {
	storage.Storage
	newest *manifest
}

type manifest struct {
	storage.Writer
	name   string
	synced bool
}

func (m *manifest) Sync() error {
	fmt.Println("sync", m.name)
	m.synced = true
	return m.Writer.Sync()
}

func (o *observer) Create(file storage.FileDesc) (storage.Writer, error) {
	writer, err := o.Storage.Create(file)
	if err != nil || file.Type != storage.TypeManifest {
		return writer, err
	}
	fmt.Println("create", file)
	o.newest = &manifest{Writer: writer, name: file.String()}
	return o.newest, nil
}

func (o *observer) SetMeta(file storage.FileDesc) error {
	fmt.Println("point CURRENT at", file)
	return o.Storage.SetMeta(file)
}

func (o *observer) Remove(file storage.FileDesc) error {
	err := o.Storage.Remove(file)
	if file.Type == storage.TypeManifest {
		fmt.Println("remove", file)
		must(os.CopyFS("after", os.DirFS("data")))
		if !o.newest.synced {
			must(os.Truncate("after/"+o.newest.name, 0))
		}
	}
	return err
}

func main() {
	db, err := leveldb.OpenFile("data", nil)
	must(err)
	must(db.Put([]byte("key"), []byte("value"), &opt.WriteOptions{Sync: true}))
	must(db.Close())

	files, err := storage.OpenFile("data", false)
	must(err)
	db, err = leveldb.Open(&observer{Storage: files}, nil)
	must(err)
	must(db.Close())

	_, err = leveldb.OpenFile("after", nil)
	fmt.Println("after the power loss:", err)
}

func must(err error) {
	if err != nil {
		panic(err)
	}
}
EOF
go mod init finding
go get github.com/syndtr/goleveldb/leveldb@v1.0.0

CGO_ENABLED=0 go run -mod=mod . | tee output
grep -q '^after the power loss: leveldb: manifest corrupted' output
