package engine

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic" //tidy:sync see engine.go; and Pebble tells of its flushes from goroutines of its own

	"github.com/cockroachdb/pebble/v2"
)

const (
	// memTableSize is the size of Pebble's memtable in the simulated world. Pebble starts with one of 256 KiB
	// whatever it is told and lets it grow with use, so only this size makes all of them equal.
	memTableSize = 256 << 10
	// flushBytes is how much a memtable may hold at most before it is flushed, so that Pebble never finds it full. The
	// rest is room for its empty skip lists and for the random height of their nodes.
	flushBytes = 240 << 10
	// largeBatchBytes is the size above which a batch gets a flush of its own. Pebble handles batches of more than
	// half a memtable apart from all others, and changes logs for them.
	largeBatchBytes = flushBytes / 2
	// entryBytesMax is the most that an entry can take in the memtable besides its key and value: a skip list node of
	// full height. Pebble wants room for that when it takes a batch.
	entryBytesMax = 200
	// entryBytes is what entries take once they are in, with 20 bytes each to spare: a node has 24 bytes and 8 for each
	// level, of which it has 1.6 on average, and some padding. That enough of them are so much taller that a memtable
	// overflows has a chance below e^-800 (Chernoff's bound, with what flushBytes leaves free).
	entryBytes = 64
	// compactFlushes is how many flushes pass between two compactions: reads look into that many tables at most.
	compactFlushes = 8
)

// flushScheduler decides when a simulated disk moves commits from memory into tables, and when it merges tables. Pebble, left
// alone, decides by the height of skip list nodes, which it draws from a source that can't be seeded, and on goroutines
// of its own. A commit is durable or not depending on that, so it has to follow from the commits alone.
type flushScheduler struct {
	db        database
	fs        *crashFS
	log       *engineLog
	committed *atomic.Uint64
	// flushed counts the commits that are durable in tables; the next one has the number next in the log.
	flushed, next uint64
	// began counts Pebble's flushes, and known those that the pacer has told it to make.
	began *atomic.Uint64
	known uint64
	// held is how much was committed since the last flush, in bytes, by entryBytes, and memory how much of it the memtable
	// has: all but the Raft entries, and a marker for each commit.
	held, memory int
	// flushes counts those since the last compaction, and belongs to the disk: recovery flushes as well, and a disk
	// that crashes often must not collect many small tables.
	flushes *int
	// tables is about how many bytes there are in tables, without what was overwritten before the last compaction. It
	// follows from the commits, and belongs to the disk.
	tables *int
	// written is the payload of all commits of this life, in bytes.
	written uint64
}

// start takes over a database that was just opened. It flushes what that was given from the log.
func (p *flushScheduler) start(replayed bool) {
	p.known = p.began.Load()
	if replayed {
		p.flush()
		return
	}
	p.afterFlush()
}

// before makes room for b.
func (p *flushScheduler) before(b *Batch) {
	full := p.held+bytesMax(b) > flushBytes || p.memory+b.data+(int(b.batch.Count())+1)*entryBytesMax > flushBytes
	if p.held > 0 && (full || large(b)) {
		if n := p.began.Load(); n != p.known {
			panic(fmt.Sprintf("engine: commit %d: Pebble flushed by itself at %d bytes", p.committed.Load(), p.held))
		}
		p.flush()
	}
	p.held += b.payload + b.Count()*entryBytes
	p.memory += b.data + (int(b.batch.Count())+1)*entryBytes
}

// after flushes a batch that Pebble would otherwise flush when it likes.
func (p *flushScheduler) after(b *Batch) {
	p.written += uint64(b.payload)
	if large(b) {
		p.flush()
	}
}

// bytesMax is the room that Pebble would want for b if it had the Raft entries too.
func bytesMax(b *Batch) int { return b.payload + b.Count()*entryBytesMax }

func large(b *Batch) bool { return bytesMax(b) > largeBatchBytes }

// record returns the number of the record of a commit that was made since the last flush, or of the last one before.
func (p *flushScheduler) record(commit uint64) uint64 {
	if next := p.log.log.Next(); next-p.next != p.committed.Load()-p.flushed {
		panic(fmt.Sprintf("engine: the log has records %d to %d for commits %d to %d", p.next, next-1, p.flushed+1, p.committed.Load()))
	}
	return p.next - 1 + commit - p.flushed
}

// flush makes everything committed durable and waits until Pebble has nothing left to do.
func (p *flushScheduler) flush() {
	if err := errors.Join(p.log.log.Sync(), p.db.Flush()); err != nil {
		panic(&FailedError{What: fmt.Sprintf("flush after commit %d", p.committed.Load()), Cause: err})
	}
	*p.tables += p.held
	p.afterFlush()
}

// afterFlush compacts if it is time.
func (p *flushScheduler) afterFlush() {
	*p.flushes++
	if *p.flushes >= compactFlushes {
		*p.flushes = 0
		// A damaged block stops it until it is excised; see TakeDamages.
		err := p.db.Compact(context.Background(), nil, keysEnd, false)
		if err != nil && !pebble.IsCorruptionError(err) {
			panic(&FailedError{What: fmt.Sprintf("compact after commit %d", p.committed.Load()), Cause: err})
		}
		*p.tables = 0
		_ = scan(p.db, nil, nil, false, func(k, v []byte) bool { // up to a damaged block, if there is one
			*p.tables += len(k) + len(v)
			return true
		})
	}
	p.settle()
}

// settle waits until Pebble has done what it was told, and gives back what is not needed of the log.
func (p *flushScheduler) settle() {
	// Files that have become obsolete are removed by another goroutine; its name notwithstanding, this waits for it.
	p.db.TestOnlyWaitForCleaning()
	p.fs.syncFolder()
	for more := true; more; {
		var err error
		if more, err = p.log.release(p.db); more && err == nil {
			err = p.log.log.Sync() // what was copied forward lets the old copy go
		}
		if err != nil {
			panic(&FailedError{What: fmt.Sprintf("release the log before commit %d", p.committed.Load()), Cause: err})
		}
	}
	p.held, p.memory = 0, 0
	p.flushed, p.next, p.known = p.committed.Load(), p.log.log.Next(), p.began.Load()
}
