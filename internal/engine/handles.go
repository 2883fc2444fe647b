package engine

import (
	"context"
	"io"

	"github.com/cockroachdb/pebble/v2"
)

// This package holds Pebble's objects behind the interfaces below to reduce build time. The
// compiler instantiates every generic type reachable from an imported type, even through unexported
// fields and methods. For *pebble.DB that is about 800 functions in each package that uses an
// Engine. Methods whose signatures refer back to the DB require a type assertion. For the same
// reason, code that takes Pebble's options or its descriptions of tables is a function and not a
// method. TestGenericTypesStayHidden in internal/lint checks that.

// database is a *pebble.DB.
type database interface {
	reader
	Flush() error
	Compact(ctx context.Context, start, end []byte, parallelize bool) error
	EstimateDiskUsage(start, end []byte) (uint64, error)
	TestOnlyWaitForCleaning()
}

// reader is a *pebble.DB or a *pebble.Snapshot.
type reader interface {
	Get(key []byte) ([]byte, io.Closer, error)
	Close() error
}

// iterator is a *pebble.Iterator.
type iterator interface {
	SeekGEWithLimit(key, limit []byte) pebble.IterValidityState
	SeekLTWithLimit(key, limit []byte) pebble.IterValidityState
	NextWithLimit(limit []byte) pebble.IterValidityState
	PrevWithLimit(limit []byte) pebble.IterValidityState
	Last() bool
	Key() []byte
	ValueAndErr() ([]byte, error)
	Error() error
	Close() error
}

// writeBatch is a *pebble.Batch.
type writeBatch interface {
	Set(key, value []byte, _ *pebble.WriteOptions) error
	Delete(key []byte, _ *pebble.WriteOptions) error
	DeleteRange(start, end []byte, _ *pebble.WriteOptions) error
	Count() uint32
	Len() int
	Repr() []byte
	Reset()
}

// blockCache is a *pebble.Cache.
type blockCache interface {
	Size() int64
	Reserve(n int) (release func())
}

// tableWriter is a *sstable.Writer.
type tableWriter interface {
	Set(key, value []byte) error
	Close() error
}
