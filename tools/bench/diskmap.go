package main

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/bloom"
	"github.com/lni/dragonboat/v4/statemachine"
)

// diskMap is the state machine of one Dragonboat shard: a map in a Pebble database that all shards
// of a host share. It does not sync its writes, which Dragonboat allows: lost writes are replayed
// from the log, starting at the index that Open returns.
type diskMap struct {
	db    *pebble.DB
	shard uint64
}

var _ statemachine.IOnDiskStateMachine = (*diskMap)(nil)

// errNoSnapshots is returned by the snapshot methods. The benchmarks never compact a log, so they
// need no snapshots.
var errNoSnapshots = errors.New("snapshots are not supported")

// openDiskMap opens a database with the same settings as our store's engine.
func openDiskMap(dir string) (*pebble.DB, error) {
	o := &pebble.Options{
		CacheSize:                   64 << 20,
		MemTableSize:                64 << 20,
		MemTableStopWritesThreshold: 4,
		L0CompactionThreshold:       4,
		L0StopWritesThreshold:       100,
		CompactionConcurrencyRange:  func() (int, int) { return 1, 2 },
		Logger:                      quietLogger{},
	}
	for i := range o.Levels {
		o.Levels[i].FilterPolicy = bloom.FilterPolicy(10)
	}
	db, err := pebble.Open(dir, o)
	if err != nil {
		return nil, fmt.Errorf("open %s: %w", dir, err)
	}
	return db, nil
}

// quietLogger is a Pebble logger that discards everything but fatal errors.
type quietLogger struct{}

func (quietLogger) Infof(string, ...any)           {}
func (quietLogger) Errorf(string, ...any)          {}
func (quietLogger) Fatalf(format string, v ...any) { panic(fmt.Sprintf(format, v...)) }

// indexKey returns the key of the shard's applied index. Those keys have the prefix 0, and data
// keys the prefix 1.
func (m *diskMap) indexKey() []byte { return binary.BigEndian.AppendUint64([]byte{0}, m.shard) }

// dataKey returns the database key for a client's key. It needs no shard ID, because the keys of
// different regions are distinct; see regionKey.
func (m *diskMap) dataKey(key []byte) []byte {
	return append(append(make([]byte, 0, 1+len(key)), 1), key...)
}

// Open returns the index of the last applied entry, or 0 for a new shard.
func (m *diskMap) Open(<-chan struct{}) (uint64, error) {
	v, closer, err := m.db.Get(m.indexKey())
	if errors.Is(err, pebble.ErrNotFound) {
		return 0, nil
	}
	if err != nil {
		return 0, err
	}
	defer closer.Close()
	return binary.BigEndian.Uint64(v), nil
}

// Update applies puts in one batch with the applied index, so that the two stay consistent after a
// crash. A command is the key's length in 4 bytes, the key and the value.
func (m *diskMap) Update(entries []statemachine.Entry) ([]statemachine.Entry, error) {
	b := m.db.NewBatch()
	defer b.Close()
	for i := range entries {
		cmd := entries[i].Cmd
		n := binary.BigEndian.Uint32(cmd)
		if err := b.Set(m.dataKey(cmd[4:4+n]), cmd[4+n:], nil); err != nil {
			return nil, err
		}
		entries[i].Result = statemachine.Result{Value: uint64(len(cmd))}
	}
	last := binary.BigEndian.AppendUint64(nil, entries[len(entries)-1].Index)
	if err := b.Set(m.indexKey(), last, nil); err != nil {
		return nil, err
	}
	return entries, m.db.Apply(b, pebble.NoSync)
}

// Lookup returns a copy of the value of a key. An absent key is an error, since the benchmarks read
// only preloaded keys.
func (m *diskMap) Lookup(query any) (any, error) {
	key, ok := query.([]byte)
	if !ok {
		return nil, fmt.Errorf("unsupported query type %T", query)
	}
	v, closer, err := m.db.Get(m.dataKey(key))
	if err != nil {
		return nil, err
	}
	value := append([]byte(nil), v...)
	return value, closer.Close()
}

// Sync makes all earlier updates durable by syncing an empty record of the write-ahead log.
func (m *diskMap) Sync() error                   { return m.db.LogData(nil, pebble.Sync) }
func (m *diskMap) PrepareSnapshot() (any, error) { return nil, errNoSnapshots }
func (m *diskMap) Close() error                  { return nil }

func (m *diskMap) SaveSnapshot(any, io.Writer, <-chan struct{}) error { return errNoSnapshots }

func (m *diskMap) RecoverFromSnapshot(io.Reader, <-chan struct{}) error { return errNoSnapshots }
