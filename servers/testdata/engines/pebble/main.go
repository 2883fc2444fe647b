// Command pebble is a key-value server on Pebble with its default options and synced writes.
package main

import (
	"bytes"
	"errors"
	"log"

	"github.com/cockroachdb/pebble/v2"

	"example.com/engines/server"
)

func main() { server.Main(open) }

type engine struct{ *pebble.DB }

// open needs no syncs of its own, because Pebble writes all that it recovers to new files.
func open(dir string) (server.Engine, error) {
	db, err := pebble.Open(dir, &pebble.Options{EventListener: &pebble.EventListener{
		BackgroundError: server.Check,
		FlushEnd:        func(info pebble.FlushInfo) { log.Print(info) },
		CompactionEnd:   func(info pebble.CompactionInfo) { log.Print(info) },
	}})
	return engine{db}, err
}

func (e engine) Get(key []byte) ([]byte, error) {
	value, closer, err := e.DB.Get(key)
	if errors.Is(err, pebble.ErrNotFound) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	value = bytes.Clone(value)
	return value, closer.Close()
}

func (e engine) Put(key, value []byte) error { return e.Set(key, value, pebble.Sync) }

func (e engine) Delete(key []byte) error { return e.DB.Delete(key, pebble.Sync) }

func (e engine) Scan(visit func(key, value []byte)) error {
	it, err := e.NewIter(nil)
	if err != nil {
		return err
	}
	for it.First(); it.Valid(); it.Next() {
		value, err := it.ValueAndErr()
		if err != nil {
			return errors.Join(err, it.Close())
		}
		visit(it.Key(), value)
	}
	return it.Close()
}
