// Command bbolt is a key-value server on bbolt with its default options.
package main

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io/fs"
	"log"
	"os"
	"path/filepath"

	bolt "go.etcd.io/bbolt"

	"example.com/engines/server"
)

func main() { server.Main(open) }

var (
	// bucket holds the keys.
	bucket = []byte("keys")
	// journal holds every value that was ever written. Without it, the few keys of a run would
	// reuse the same pages, and the file would never grow.
	journal = []byte("journal")
)

// metaPages is the number of pages at the start of the file that commit transactions. All others
// are synced before these refer to them.
const metaPages = 2

type engine struct {
	*bolt.DB
	// mib is the size of the database that was last logged, in MiB.
	mib int64
}

func open(dir string) (server.Engine, error) {
	path := filepath.Join(dir, "bolt.db")
	_, err := os.Stat(path)
	if errors.Is(err, fs.ErrNotExist) {
		err = create(path)
	}
	if err != nil {
		return nil, err
	}
	if err := server.Rewrite(path, int64(metaPages*os.Getpagesize())); err != nil {
		return nil, err
	}
	db, err := bolt.Open(path, 0o600, nil)
	return &engine{DB: db}, err
}

// create creates a database atomically, because bbolt cannot open one that it has begun to create.
func create(path string) error {
	temporary := path + ".new"
	if err := os.RemoveAll(temporary); err != nil {
		return err
	}
	db, err := bolt.Open(temporary, 0o600, nil)
	if err != nil {
		return err
	}
	err = db.Update(func(tx *bolt.Tx) error {
		_, bucketErr := tx.CreateBucket(bucket)
		_, journalErr := tx.CreateBucket(journal)
		return errors.Join(bucketErr, journalErr)
	})
	if err := errors.Join(err, db.Close()); err != nil {
		return err
	}
	return os.Rename(temporary, path)
}

func (e *engine) Get(key []byte) (value []byte, err error) {
	err = e.View(func(tx *bolt.Tx) error {
		value = bytes.Clone(tx.Bucket(bucket).Get(key))
		return nil
	})
	return value, err
}

func (e *engine) Put(key, value []byte) error {
	return e.Update(func(tx *bolt.Tx) error {
		if mib := tx.Size() >> 20; mib > e.mib {
			e.mib = mib
			log.Printf("the database has %d MiB", mib)
		}
		id := binary.BigEndian.AppendUint64(nil, uint64(tx.ID()))
		return errors.Join(tx.Bucket(bucket).Put(key, value), tx.Bucket(journal).Put(id, value))
	})
}

func (e *engine) Delete(key []byte) error {
	return e.Update(func(tx *bolt.Tx) error { return tx.Bucket(bucket).Delete(key) })
}

func (e *engine) Scan(visit func(key, value []byte)) error {
	return e.View(func(tx *bolt.Tx) error {
		return tx.Bucket(bucket).ForEach(func(key, value []byte) error {
			visit(key, value)
			return nil
		})
	})
}
