package engine

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic" //tidy:sync Pebble reports flushes from its own goroutines

	"github.com/cockroachdb/pebble/v2"
)

const (
	// memTableSize is the size of Pebble's memtable in simulation. Pebble always starts with a 256
	// KiB memtable and grows it up to the configured size, so only this value gives all memtables
	// the same size.
	memTableSize = 256 << 10
	// flushBytes is the most that a memtable may hold before it is flushed, so that Pebble never
	// finds it full. The remainder covers the empty skiplists and the random heights of their
	// nodes.
	flushBytes = 240 << 10
	// largeBatchBytes is the size above which a batch is flushed on its own. Pebble treats batches
	// larger than half a memtable specially, and rotates its log for them.
	largeBatchBytes = flushBytes / 2
	// entryBytesMax is the worst-case memtable overhead of an entry: a skiplist node of full
	// height. Pebble reserves this much when it accepts a batch.
	entryBytesMax = 200
	// entryBytes is the expected memtable overhead of an entry, plus a margin of 20 bytes: a node
	// takes 24 bytes, 8 per level (1.6 levels on average), and padding. By the Chernoff bound, the
	// probability that tall nodes overflow the space left by flushBytes is below e^-800.
	entryBytes = 64
	// compactFlushes is the number of flushes between compactions, and thus bounds the number of
	// tables that a read consults.
	compactFlushes = 8
)

// flushScheduler decides when a simulated disk flushes and compacts. By default Pebble does so on
// its own goroutines, at times that depend on skiplist node heights drawn from an unseedable random
// source. Flushes determine which commits are durable, so they must depend on the commits alone.
type flushScheduler struct {
	db        database
	fs        *crashFS
	log       *engineLog
	committed *atomic.Uint64
	// flushed is the number of commits that are durable in tables. next is the log sequence number
	// of the following commit.
	flushed, next uint64
	// began counts all flushes that Pebble has started, and flushesRequested counts those that the
	// scheduler requested.
	began *atomic.Uint64
	known uint64
	// held is the number of bytes committed since the last flush, including entryBytes per entry.
	// memTableBytes is the memtable's share: everything except Raft entries, plus one marker per
	// commit.
	held, memory int
	// flushes counts flushes since the last compaction. The disk owns it, because recovery also
	// flushes and a disk that crashes often must not accumulate small tables.
	flushes *int
	// tables is the approximate size of all tables in bytes, excluding data overwritten before the
	// last compaction. It depends only on the commits, and the disk owns it.
	tables *int
	// written is the total payload committed by this incarnation, in bytes.
	written uint64
}

// start takes over a newly opened database, and flushes it if batches were replayed from the log.
func (p *flushScheduler) start(replayed bool) {
	p.known = p.began.Load()
	if replayed {
		p.flush()
		return
	}
	p.afterFlush()
}

// before flushes the memtable if b might not fit.
func (p *flushScheduler) before(b *Batch) {
	full := p.held+bytesMax(b) > flushBytes || p.memory+b.data+(int(b.batch.Count())+1)*entryBytesMax > flushBytes
	if p.held > 0 && (full || large(b)) {
		if n := p.began.Load(); n != p.known {
			panic(fmt.Sprintf("engine: commit %d: unscheduled Pebble flush at %d bytes", p.committed.Load(), p.held))
		}
		p.flush()
	}
	p.held += b.payload + b.Count()*entryBytes
	p.memory += b.data + (int(b.batch.Count())+1)*entryBytes
}

// after flushes a large batch, which Pebble would otherwise flush at an arbitrary time.
func (p *flushScheduler) after(b *Batch) {
	p.written += uint64(b.payload)
	if large(b) {
		p.flush()
	}
}

// bytesMax returns the memtable space that Pebble would reserve for b if it also stored the Raft
// entries.
func bytesMax(b *Batch) int { return b.payload + b.Count()*entryBytesMax }

func large(b *Batch) bool { return bytesMax(b) > largeBatchBytes }

// record returns the log sequence number of a commit, which must be the last flushed commit or a
// later one.
func (p *flushScheduler) record(commit uint64) uint64 {
	if next := p.log.log.Next(); next-p.next != p.committed.Load()-p.flushed {
		panic(fmt.Sprintf("engine: log records %d to %d do not match commits %d to %d", p.next, next-1, p.flushed+1, p.committed.Load()))
	}
	return p.next - 1 + commit - p.flushed
}

// flush makes all commits durable and waits until Pebble is idle.
func (p *flushScheduler) flush() {
	if err := errors.Join(p.log.log.Sync(), p.db.Flush()); err != nil {
		panic(&FailedError{Op: fmt.Sprintf("flush after commit %d", p.committed.Load()), Cause: err})
	}
	*p.tables += p.held
	p.afterFlush()
}

// afterFlush runs a compaction if one is due.
func (p *flushScheduler) afterFlush() {
	*p.flushes++
	if *p.flushes >= compactFlushes {
		*p.flushes = 0
		// A corrupt block makes the compaction fail until it is excised; see TakeDamages.
		err := p.db.Compact(context.Background(), nil, keysEnd, false)
		if err != nil && !pebble.IsCorruptionError(err) {
			panic(&FailedError{Op: fmt.Sprintf("compact after commit %d", p.committed.Load()), Cause: err})
		}
		*p.tables = 0
		_ = scan(p.db, nil, nil, false, func(k, v []byte) bool { // stops at the first corrupt block
			*p.tables += len(k) + len(v)
			return true
		})
	}
	p.settle()
}

// settle waits for Pebble's background work and releases obsolete parts of the log.
func (p *flushScheduler) settle() {
	// Another goroutine removes obsolete files. Despite its name, this method is the way to wait
	// for it.
	p.db.TestOnlyWaitForCleaning()
	p.fs.syncDir()
	for more := true; more; {
		var err error
		if more, err = p.log.release(p.db); more && err == nil {
			// once the moved entries are durable, the old copies can be released
			err = p.log.log.Sync()
		}
		if err != nil {
			panic(&FailedError{Op: fmt.Sprintf("release log before commit %d", p.committed.Load()), Cause: err})
		}
	}
	p.held, p.memory = 0, 0
	p.flushed, p.next, p.known = p.committed.Load(), p.log.log.Next(), p.began.Load()
}
