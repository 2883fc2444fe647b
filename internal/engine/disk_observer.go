package engine

import (
	"fmt"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/batchrepr"
)

// DiskObserver follows the content of a [SimDisk] without reading it, which would change the disk's
// caches and trigger its faults. It receives neither user data nor deletions. Commits are numbered
// like [SimDisk.Position], so the numbers of lost commits are used again.
type DiskObserver interface {
	// Put reports that a commit is about to set a key. The arguments are valid during the call.
	Put(commit uint64, key, value []byte)
	// PutEntry reports that a commit is about to write a Raft entry. It follows the commit's calls
	// of Put.
	PutEntry(commit, region, index uint64)
	// Recovered reports that the disk was opened. The commits up to the given one are durable, and
	// the others are lost.
	Recovered(commit uint64)
	// Wiped reports that the disk was erased.
	Wiped()
}

// diskWatch is the observer of a simulated disk, and the state that is needed to notify it.
type diskWatch struct {
	// observer may be nil.
	observer DiskObserver
	// interruptedSeq is the sequence number of the log record of a commit that has begun but not
	// ended, or 0. The record may survive a crash, although the commit was never counted.
	interruptedSeq uint64
}

// Observe sets the disk's observer. It must be called before the first Open.
func (d *SimDisk) Observe(o DiskObserver) { d.watch.observer = o }

// beginCommit reports the writes of a batch that is about to be appended to the log.
func (d *SimDisk) beginCommit(b *Batch) {
	if b.payloadBytes == 0 {
		d.touches++
	}
	o := d.watch.observer
	if o == nil {
		return
	}
	d.watch.interruptedSeq = d.flusher.log.log.Next()
	commit := d.committed.Load() + 1
	for reader := batchrepr.Read(b.batch.Repr()); len(reader) > 0; {
		kind, key, value, _, err := reader.Next()
		if err != nil {
			panic(fmt.Sprintf("engine: read batch: %v", err))
		}
		if kind == pebble.InternalKeyKindSet && key[0] != spaceData {
			o.Put(commit, key, value)
		}
	}
	for at := 0; at < len(b.entries); {
		var op entryOp
		op, at = nextOp(b.entries, at)
		if op.put {
			o.PutEntry(commit, op.from.region, op.from.index)
		}
	}
}

// endCommit records that the commit of the last beginCommit has been counted.
func (d *SimDisk) endCommit() { d.watch.interruptedSeq = 0 }

// reportRecovery reports the commits that recovery has found in a log that ends at lastSeq.
func (d *SimDisk) reportRecovery(lastSeq uint64) {
	if d.watch.observer == nil {
		return
	}
	commit := d.committed.Load()
	if seq := d.watch.interruptedSeq; seq != 0 && seq <= lastSeq {
		commit++
	}
	d.watch.interruptedSeq = 0
	d.watch.observer.Recovered(commit)
}

// reportWipe reports that the disk was erased.
func (d *SimDisk) reportWipe() {
	if d.watch.observer != nil {
		d.watch.observer.Wiped()
	}
}
