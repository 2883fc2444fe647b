package simdisk

import (
	"ordeal/internal/kv/engine"
	"ordeal/internal/kv/engine/crashfs"
)

// Observer follows the content of a [Disk] without reading it, which would change the disk's
// caches and trigger its faults. It receives neither user data nor deletions. Commits are numbered
// like [Disk.Position], so the numbers of lost commits are used again.
type Observer interface {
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
	observer Observer
	// interruptedSeq is the sequence number of the log record of a commit that has begun but not
	// ended, or 0. The record may survive a crash, although the commit was never counted.
	interruptedSeq uint64
}

// Observe sets the disk's observer. It must be called before the first Open.
func (d *Disk) Observe(o Observer) { d.watch.observer = o }

// beginCommit reports the writes of a batch that is about to be appended to the log.
func (d *Disk) beginCommit(b *engine.Batch) {
	if b.Measure().Bytes == 0 {
		d.touches++
	}
	o := d.watch.observer
	if o == nil {
		return
	}
	d.watch.interruptedSeq = d.current.log.Next()
	commit := d.committed.Load() + 1
	b.VisitMetadata(
		func(key, value []byte) { o.Put(commit, key, value) },
		func(region, index uint64) { o.PutEntry(commit, region, index) },
	)
}

// endCommit records that the commit of the last beginCommit has been counted.
func (d *Disk) endCommit() { d.watch.interruptedSeq = 0 }

// reportRecovery reports the commits that recovery has found in a log that ends at lastSeq.
func (d *Disk) reportRecovery(lastSeq uint64) {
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
func (d *Disk) reportWipe() {
	if d.watch.observer != nil {
		d.watch.observer.Wiped()
	}
}

// Inspect calls f with a reader for the disk's tables. The disk must have just been opened, with no
// commits since, so that recovery has flushed all data. Inspect is for observers: it bypasses the
// engine and its cache, so it does not change how later disk faults affect the engine.
func (d *Disk) Inspect(f func(*engine.DiskReader) error) (err error) {
	d.WithoutFaults(func() { err = engine.Inspect(d.fs, crashfs.Dir, f) })
	return err
}

// Usage returns two sizes of an open disk, in bytes: used is the size of the WAL plus all key-value
// pairs, and live is the size of the user data alone. Both exclude garbage that awaits compaction,
// because a simulated disk compacts rarely. Counting stops at a corrupt block.
func (d *Disk) Usage() (used, live uint64) {
	for _, s := range d.current.log.Segments() {
		used += uint64(s.Bytes)
	}
	for k, v := range d.current.db.Pairs {
		used += uint64(len(k) + len(v))
		if engine.IsDataKey(k) {
			live += uint64(len(k) + len(v))
		}
	}
	return used, live
}

// pairOverheadBytes is the allowance for the space that a table needs for a pair, in addition to
// the key and the value: a sequence number, offsets, and a share of the index and the filter.
const pairOverheadBytes = 16

// Footprint returns two sizes of an open disk, in bytes: files is the size of all tables, blob files
// and log files, and pairs is the space that the key-value pairs need, except for Raft entries.
func (d *Disk) Footprint() (files, pairs uint64) {
	tables, err := d.current.db.TableBytes()
	engine.PanicIfFailed(err, "list tables")
	for k, v := range d.current.db.Pairs {
		pairs += uint64(len(k) + len(v) + pairOverheadBytes)
	}
	return tables + uint64(d.current.log.FileBytes()), pairs
}

// Files yields the name and a copy of the content of each file, in the order of the names. The disk
// may be open or closed, and does not change.
func (d *Disk) Files(yield func(name string, content []byte) bool) { d.fs.Files(yield) }
