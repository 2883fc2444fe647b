package engine

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sort"
	"strings"
	"sync"        //tidy:sync Pebble removes obsolete files from its own goroutine
	"sync/atomic" //tidy:sync see engine.go

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/sstable"
	"github.com/cockroachdb/pebble/v2/vfs"

	"ordeal/internal/kv/engine/wal"
)

// Manual is a database and its log without any background work: it flushes, compacts and removes
// files only when it is told to. Its files thus depend on the calls alone, as a simulated disk
// requires. It is not safe for concurrent use.
type Manual struct {
	// engine is complete once Start has been called.
	engine  *Engine
	ordered *orderedFS
	// pebbleFS is the file system that the database uses.
	pebbleFS *deferringFS
	blocks   blockCache
	// flushes counts the flushes that Pebble has started.
	flushes atomic.Uint64
}

// OpenManual opens the tables in a directory. ReplayLog and Start must follow. stop is called when
// a file operation of Pebble fails, as described at failStopFS.
func OpenManual(fs vfs.FS, dir string, stop func(*FailedError) (repeat bool)) (*Manual, error) {
	m := &Manual{ordered: &orderedFS{FS: fs}}
	m.pebbleFS = &deferringFS{FS: &failStopFS{FS: m.ordered, stop: func(failure *FailedError) bool {
		repeat := stop(failure)
		if repeat {
			m.ordered.log.Store(nil) // a log that has failed would fail the repetition too
		}
		return repeat
	}}}
	tracker := &damageTracker{}
	o := simOptions(m.pebbleFS, tracker, &m.flushes)
	o.Cache = pebble.NewCache(simCacheBytes)
	defer o.Cache.Unref() // the database has its own reference
	separation := newValueSeparation(o)
	db, err := pebble.Open(dir, o)
	if err != nil {
		return nil, err
	}
	separation.rewritesAll.Store(true)
	m.blocks = o.Cache
	m.engine = &Engine{
		db:       db,
		fs:       fs,
		dir:      dir,
		newTable: tableWriters(db, o),
		views:    &viewSet{},
		damages:  tracker,
		writers:  writers{},
		cache:    &readCache{bytesMax: simReadCacheBytes},
		gaps:     &gapSet{stepsMin: simGapSteps, countMax: simGapsMax},
	}
	return m, nil
}

// ReplayLog opens the log, which the caller must close, and replays the batches that the tables
// lack. It reports whether there were any.
func (m *Manual) ReplayLog(sizes LogSizes) (log *wal.Log, replayed bool, err error) {
	e := m.engine
	flushed, err := readFlushedState(e.db)
	if err != nil {
		return nil, false, err
	}
	l, unflushed, err := recoverLog(e.fs, e.dir, flushed, sizes)
	if err != nil {
		return nil, false, err
	}
	if err := l.replayAll(e.db, unflushed); err != nil {
		return nil, false, errors.Join(err, l.log.Close())
	}
	e.log = l
	m.ordered.log.Store(l.log)
	return l.log, len(unflushed) > 0, nil
}

// Start completes the recovery, and returns the engine, which counts its commits in committed.
func (m *Manual) Start(b Backend, committed *atomic.Uint64) (*Engine, error) {
	m.engine.committed = committed
	return m.engine, m.engine.start(b)
}

// CloseViews closes all views and staged tables. It must precede Close.
func (m *Manual) CloseViews() { m.engine.views.closeAll() }

// Close closes the tables.
func (m *Manual) Close() error { return m.engine.db.Close() }

// Flush writes the memtable to tables. If it is not empty, that also syncs the log.
func (m *Manual) Flush() error { return m.engine.db.Flush() }

// Flushes returns the number of flushes that Pebble has started, also for a full memtable.
func (m *Manual) Flushes() uint64 { return m.flushes.Load() }

// Compact merges all tables. A corrupt block prevents that, and is reported by
// [Engine.TakeDamages] instead of an error.
func (m *Manual) Compact() error {
	m.engine.db.TestOnlyWaitForCleaning() // its progress decides whether Pebble syncs the directory
	err := m.engine.db.Compact(context.Background(), nil, keysEnd, false)
	if pebble.IsCorruptionError(err) {
		return nil
	}
	return err
}

// EvictBlocks empties Pebble's cache, by reserving all of its space and releasing it again.
func (m *Manual) EvictBlocks() { m.blocks.Reserve(simCacheBytes)() }

// Pairs yields all pairs except the Raft entries, up to the first corrupt block. The corruption is
// not reported, because callers only estimate sizes.
func (m *Manual) Pairs(yield func(key, value []byte) bool) { _ = scan(m.engine.db, nil, nil, yield) }

// TableBytes returns the total size of the tables and blob files.
func (m *Manual) TableBytes() (uint64, error) {
	return fileBytes(m.engine.fs, m.engine.dir, func(name string) bool {
		return strings.HasSuffix(name, tableSuffix) || strings.HasSuffix(name, blobSuffix)
	})
}

// StartSegment starts a new segment of the log.
func (m *Manual) StartSegment() { m.engine.log.startSegment() }

// ReleaseLog frees the obsolete segments of the log, and copies some entries forward if the others
// have more than garbageBytes of garbage; see release.go. It reports whether more work remains.
func (m *Manual) ReleaseLog(garbageBytes int64) (more bool, err error) {
	m.engine.log.sizes.GarbageBytes = garbageBytes
	return m.engine.log.release(m.engine.db)
}

// IsLogOversized reports whether the log's files are larger than an idle engine may keep them.
func (m *Manual) IsLogOversized() bool { return m.engine.log.isOversized() }

// ShrinkLog flushes, and removes the log's files as far as possible.
func (m *Manual) ShrinkLog() error {
	return m.engine.log.shrink(m.engine.db, func() (hasSpace bool) { return true })
}

// RemoveObsolete waits until Pebble has requested all pending removals, and performs them.
func (m *Manual) RemoveObsolete() (failures error) {
	fs := m.pebbleFS
	m.engine.db.TestOnlyWaitForCleaning() // despite its name, the only way to wait for that goroutine
	fs.mu.Lock()
	defer fs.mu.Unlock()
	slices.Sort(fs.obsolete)
	for _, path := range slices.Compact(fs.obsolete) {
		failures = errors.Join(failures, fs.FS.Remove(path))
	}
	fs.obsolete = nil
	return failures
}

// deferringFS postpones the removals of obsolete files, which Pebble performs in the background. They
// would otherwise race with other file operations, and a crash would not be reproducible.
type deferringFS struct {
	vfs.FS
	mu sync.Mutex
	// obsolete holds the paths of the files that are waiting for RemoveObsolete.
	obsolete []string
}

// Unwrap implements vfs.FS.
func (fs *deferringFS) Unwrap() vfs.FS { return fs.FS }

// Remove implements vfs.FS.
func (fs *deferringFS) Remove(path string) error {
	name := fs.PathBase(path)
	kind := KindOfFile(name)
	if kind == StagedFile || kind == markerFile || strings.HasSuffix(name, tempSuffix) {
		return fs.FS.Remove(path) // Pebble waits for these removals
	}
	fs.mu.Lock()
	defer fs.mu.Unlock()
	fs.obsolete = append(fs.obsolete, path)
	return nil
}

// Block describes a data block of a live table.
type Block struct {
	// Table is the name of the table's file.
	Table string
	// From is the offset of the block in that file.
	From int
	// To is the offset of the block's end.
	To int
	// First is the block's first key.
	First []byte
	// Last is the block's last key.
	Last []byte
	// After is the table's last key before the block, or nil if there is none.
	After []byte
	// Before is the table's first key after the block, or nil if there is none. Reading any key
	// between After and Before requires this block.
	Before []byte
	// Keys holds all keys in the block.
	Keys [][]byte
}

// Overlaps reports whether a read of [start, end) may need the block. An empty end means no upper
// bound.
func (b *Block) Overlaps(start, end []byte) bool {
	startsBefore := b.Before == nil || bytes.Compare(start, b.Before) < 0
	endsAfter := len(end) == 0 || bytes.Compare(b.After, end) < 0
	return startsBefore && endsAfter
}

// HasBlock reports whether a live table still contains part of b, in which case a read may
// encounter it.
func (m *Manual) HasBlock(b *Block) bool {
	levels, err := m.engine.db.(*pebble.DB).SSTables()
	if err != nil {
		panic(fmt.Sprintf("engine: list tables: %v", err))
	}
	return slices.ContainsFunc(slices.Concat(levels...), func(t pebble.SSTableInfo) bool {
		startsByLastKey := bytes.Compare(t.Smallest.UserKey, b.Last) <= 0
		return tableName(t) == b.Table && startsByLastKey && tableReaches(t, b.First)
	})
}

// Blocks returns the data blocks that satisfy the predicate, ordered by level and key. It skips
// tables that were partly excised.
func (m *Manual) Blocks(match func(*Block) bool) (found []*Block, err error) {
	levels, err := m.engine.db.(*pebble.DB).SSTables()
	if err != nil {
		return nil, fmt.Errorf("list tables: %w", err)
	}
	for _, tables := range levels {
		for _, t := range tables {
			if t.Virtual {
				continue
			}
			var blocks []*Block
			path := m.engine.path(tableName(t))
			read := func(r *sstable.Reader, it sstable.Iterator) (err error) {
				blocks, err = dataBlocks(tableName(t), r, it)
				return err
			}
			err := withTable(m.engine.fs, path, sstable.IterOptions{}, read)
			if err != nil && !pebble.IsCorruptionError(err) {
				return nil, fmt.Errorf("table %s: %w", tableName(t), err)
			}
			// If the table is already corrupt, use the blocks that precede the corruption.
			found = append(found, slices.DeleteFunc(blocks, func(b *Block) bool { return !match(b) })...)
		}
	}
	return found, nil
}

// dataBlocks returns the data blocks of a table. If a block is corrupt, it returns the preceding
// blocks, and the iterator has an error.
func dataBlocks(table string, r *sstable.Reader, it sstable.Iterator) (found []*Block, err error) {
	layout, err := r.Layout()
	if err != nil {
		return nil, err
	}
	props, err := r.ReadPropertiesBlock(context.Background(), nil)
	if err != nil {
		return nil, err
	}

	var b *Block
	for kv := it.First(); kv != nil; kv = it.Next() {
		key := bytes.Clone(kv.K.UserKey)
		upTo, err := r.EstimateDiskUsage(nil, key, sstable.ReadEnv{})
		if err != nil {
			return nil, err
		}
		// A table starts with its data blocks, so the disk usage up to a key is the end offset of
		// that key's block, plus a proportional share of the value blocks.
		end := upTo * props.DataSize / (props.DataSize + props.ValueBlocksSize)
		following := sort.Search(len(layout.Data), func(i int) bool { return layout.Data[i].Offset >= end })
		h := layout.Data[following-1]
		if b == nil || b.From != int(h.Offset) {
			next := &Block{Table: table, From: int(h.Offset), To: int(h.Offset + h.Length), First: key}
			if b != nil {
				b.Before = key
				next.After = b.Last
			}
			b = next
			found = append(found, b)
		}
		b.Last = key
		b.Keys = append(b.Keys, key)
	}
	return found, nil
}

// Inspect calls f with a reader for the tables of a Manual database, which may be open.
func Inspect(fs vfs.FS, dir string, f func(*DiskReader) error) (err error) {
	o := simOptions(readOnlyFS{fs}, &damageTracker{}, &atomic.Uint64{})
	o.ReadOnly = true
	db, err := pebble.Open(dir, o)
	if err != nil {
		return fmt.Errorf("inspect simulated disk: %w", err)
	}
	defer func() { err = errors.Join(err, db.Close()) }()
	return f(&DiskReader{db: db})
}

// DiskReader gives read-only access to a disk during [Inspect].
type DiskReader struct{ db database }

// Scan is like [View.Scan].
func (r *DiskReader) Scan(start, end []byte, fn func(key, value []byte) bool) error {
	return scan(r.db, start, end, fn)
}

// readOnlyFS lets a reader open a disk that an engine has locked.
type readOnlyFS struct{ vfs.FS }

// Lock implements vfs.FS.
func (readOnlyFS) Lock(string) (io.Closer, error) { return io.NopCloser(nil), nil }
