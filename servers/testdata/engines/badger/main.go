// Command badger is a key-value server on Badger with its default options and synced writes.
package main

import (
	"errors"
	"log"
	"math"
	"path/filepath"
	"strings"

	"github.com/dgraph-io/badger/v4"

	"example.com/engines/server"
)

func main() { server.Main(open) }

type engine struct{ *badger.DB }

// open makes the recovered state durable. Badger appends to the manifest that it finds, and serves
// the content of old logs before it has flushed them. Closing it waits for those flushes.
func open(dir string) (server.Engine, error) {
	if err := server.Rewrite(filepath.Join(dir, badger.ManifestFilename), math.MaxInt64); err != nil {
		return nil, err
	}
	options := badger.DefaultOptions(dir).WithSyncWrites(true).WithLogger(logger{})
	db, err := badger.Open(options)
	if err != nil {
		return nil, err
	}
	if err := db.Close(); err != nil {
		return nil, err
	}
	db, err = badger.Open(options)
	return engine{db}, err
}

// logger ends the process at an error of a flush or a compaction, which Badger only logs.
type logger struct{}

func (logger) Errorf(format string, args ...any) { log.Fatalf("storage error: "+format, args...) }

func (l logger) Warningf(format string, args ...any) {
	for _, arg := range args {
		if _, ok := arg.(error); ok {
			l.Errorf(format, args...)
		}
	}
	log.Printf(format, args...)
}

func (logger) Infof(format string, args ...any) { log.Printf(format, args...) }

// Debugf drops the messages about each write, and keeps those about flushes and compactions.
func (logger) Debugf(format string, args ...any) {
	if strings.HasPrefix(format, "Flushing memtable,") || strings.Contains(format, "Compaction for level") {
		log.Printf(format, args...)
	}
}

func (e engine) Get(key []byte) (value []byte, err error) {
	err = e.View(func(txn *badger.Txn) error {
		item, err := txn.Get(key)
		if err != nil {
			return err
		}
		value, err = item.ValueCopy(nil)
		return err
	})
	if errors.Is(err, badger.ErrKeyNotFound) {
		return nil, nil
	}
	return value, err
}

func (e engine) Put(key, value []byte) error {
	return e.Update(func(txn *badger.Txn) error { return txn.Set(key, value) })
}

func (e engine) Delete(key []byte) error {
	return e.Update(func(txn *badger.Txn) error { return txn.Delete(key) })
}

func (e engine) Scan(visit func(key, value []byte)) error {
	return e.View(func(txn *badger.Txn) error {
		it := txn.NewIterator(badger.DefaultIteratorOptions)
		defer it.Close()
		for it.Rewind(); it.Valid(); it.Next() {
			err := it.Item().Value(func(value []byte) error {
				visit(it.Item().Key(), value)
				return nil
			})
			if err != nil {
				return err
			}
		}
		return nil
	})
}
