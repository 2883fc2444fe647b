package engine

import (
	"context"
	"io"

	"github.com/cockroachdb/pebble/v2"
)

// backend is all that an engine holds but the Raft entries: Pebble, or in simulations a tree in memory that stands for it.
// The methods are Pebble's.
type backend interface {
	reader
	NewBatch(...pebble.BatchOption) *pebble.Batch
	Apply(*pebble.Batch, *pebble.WriteOptions) error
	Flush() error
	Compact(ctx context.Context, start, end []byte, parallelize bool) error
	Excise(context.Context, pebble.KeyRange) error
	SSTables(...pebble.SSTablesOption) ([][]pebble.SSTableInfo, error)
	TestOnlyWaitForCleaning()
}

var (
	_ backend = (*pebble.DB)(nil)
	_ backend = (*memEngine)(nil)
)

// reader is a content, or a snapshot of one.
type reader interface {
	Get(key []byte) (value []byte, closer io.Closer, err error)
	Close() error
}

// walker is a reader that is no database.
type walker interface {
	// walk calls fn with the pairs in [start, end) until it returns false. No end is the end of everything.
	walk(start, end []byte, reverse bool, fn func(key, value []byte) bool)
}

// snapshot is what it holds now.
func snapshot(db backend) reader {
	if t, ok := db.(*memEngine); ok {
		return t.snapshot()
	}
	return db.(*pebble.DB).NewSnapshot()
}
