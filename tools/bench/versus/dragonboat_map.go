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
	// db belongs to the host, which closes it.
	db *pebble.DB
	// shard is the ID of the shard.
	shard uint64
}

var _ statemachine.IOnDiskStateMachine = (*diskMap)(nil)

// errNoSnapshots is returned by the snapshot methods. The benchmarks never compact a log, so they
// need no snapshots.
var errNoSnapshots = errors.New("snapshots are not supported")

// The first byte of a database key gives its kind.
const (
	// indexPrefix precedes the ID of a shard. The value is the shard's applied index.
	indexPrefix = 0
	// dataPrefix precedes a client's key.
	dataPrefix = 1
)

// keyLenBytes is the size of the key's length at the start of a command.
const keyLenBytes = 4

// encodePut returns the command for a put: the key's length, the key and the value.
func encodePut(key, value []byte) []byte {
	cmd := make([]byte, 0, keyLenBytes+len(key)+len(value))
	cmd = binary.BigEndian.AppendUint32(cmd, uint32(len(key)))
	cmd = append(cmd, key...)
	return append(cmd, value...)
}

// decodePut is the inverse of encodePut. The results alias cmd.
func decodePut(cmd []byte) (key, value []byte) {
	keyEnd := keyLenBytes + binary.BigEndian.Uint32(cmd)
	return cmd[keyLenBytes:keyEnd], cmd[keyEnd:]
}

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
	const bloomBitsPerKey = 10
	for i := range o.Levels {
		o.Levels[i].FilterPolicy = bloom.FilterPolicy(bloomBitsPerKey)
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

// indexKey returns the key of the shard's applied index.
func (m *diskMap) indexKey() []byte {
	return binary.BigEndian.AppendUint64([]byte{indexPrefix}, m.shard)
}

// dataKey returns the database key for a client's key. It needs no shard ID, because the keys of
// different regions are distinct.
func (m *diskMap) dataKey(key []byte) []byte {
	prefixed := make([]byte, 0, 1+len(key))
	prefixed = append(prefixed, dataPrefix)
	return append(prefixed, key...)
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
// crash.
func (m *diskMap) Update(entries []statemachine.Entry) ([]statemachine.Entry, error) {
	b := m.db.NewBatch()
	defer b.Close()
	for i := range entries {
		cmd := entries[i].Cmd
		key, value := decodePut(cmd)
		if err := b.Set(m.dataKey(key), value, nil); err != nil {
			return nil, err
		}
		entries[i].Result = statemachine.Result{Value: uint64(len(cmd))}
	}
	last := binary.BigEndian.AppendUint64(nil, entries[len(entries)-1].Index)
	if err := b.Set(m.indexKey(), last, nil); err != nil {
		return nil, err
	}
	err := m.db.Apply(b, pebble.NoSync)
	return entries, err
}

// Lookup returns an error, because only writes are measured.
func (m *diskMap) Lookup(any) (any, error) { return nil, errors.ErrUnsupported }

// Sync makes all earlier updates durable by syncing an empty record of the write-ahead log.
func (m *diskMap) Sync() error { return m.db.LogData(nil, pebble.Sync) }

// Close does nothing, because other shards may still use the database.
func (m *diskMap) Close() error { return nil }

// PrepareSnapshot returns errNoSnapshots.
func (m *diskMap) PrepareSnapshot() (any, error) { return nil, errNoSnapshots }

// SaveSnapshot returns errNoSnapshots.
func (m *diskMap) SaveSnapshot(any, io.Writer, <-chan struct{}) error { return errNoSnapshots }

// RecoverFromSnapshot returns errNoSnapshots.
func (m *diskMap) RecoverFromSnapshot(io.Reader, <-chan struct{}) error { return errNoSnapshots }
