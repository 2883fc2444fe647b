package engine

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2"
)

// Pebble would repeat two kinds of work on a blob file forever:
//
//   - A compaction or a rewrite that reads a corrupt value. Pebble does not report the value's key.
//   - A rewrite that frees nothing. A table that was partly excised keeps all of its values alive,
//     although Pebble counts the excised ones as garbage.
//
// In both cases, compactions stop reading blob files until a repair has run. The repair reports the
// keys of corrupt values to TakeDamages, so that the caller excises them. It also compacts the
// tables that keep invisible values alive.

const (
	// futilePause is the time after a repair for which blob files are not rewritten.
	futilePause = time.Second
	// failurePause replaces futilePause if the work or its repair has failed. The caller needs time
	// to excise corrupt values, and each search for them reads the whole disk.
	failurePause = time.Minute
	// reorderFreeBytes is the free space below which compactions ignore blobDepthMax. They then
	// write only keys, and so can still remove deleted ones.
	reorderFreeBytes = 256 << 20
	// damagedKeyBytesMax bounds the total size of the keys in one report of corrupt values. The
	// next search finds the rest.
	damagedKeyBytesMax = 4 << 20
	// rewritePoll is the interval at which a pass checks whether Pebble has finished its rewrites.
	rewritePoll = 10 * time.Millisecond
	// idlePollsMax is the number of consecutive polls without a compaction after which a pass
	// concludes that Pebble will rewrite no more blob files.
	idlePollsMax = 10
	// rewriteWaitMax is the time without less garbage after which a pass ends. Other compactions
	// take precedence over rewrites, and may never end on a busy disk.
	rewriteWaitMax = 30 * time.Second
)

// errRepairing reports that blob files cannot be rewritten now.
var errRepairing = errors.New("blob files are being repaired; try again later")

// blobKeeper removes garbage from the blob files of a real disk, and repairs them.
type blobKeeper struct {
	*valueSeparation
	damages *damageTracker
	// stuck receives the reason for the next repair.
	stuck chan stuckWork
	// stopped is closed when run returns.
	stopped chan struct{}
}

// stuckWork describes a compaction or a rewrite that Pebble would repeat forever.
type stuckWork struct {
	// err is nil for a rewrite that has freed nothing.
	err error
	// file is the ID of the rewritten blob file, or 0 for a compaction.
	file uint64
}

// newBlobKeeper returns a keeper for the database that is opened in dir with o.
func newBlobKeeper(dir string, o *pebble.Options, damages *damageTracker) *blobKeeper {
	k := &blobKeeper{
		valueSeparation: newValueSeparation(o),
		damages:         damages,
		stuck:           make(chan stuckWork, 1),
		stopped:         make(chan struct{}),
	}
	fs := blobCheckFS{FS: o.FS, rewriting: &atomic.Uint64{}}
	k.isSpaceLow = func() bool { return freeBytes(fs, dir) < reorderFreeBytes }
	o.FS = fs
	o.EventListener.BlobFileRewriteBegin = func(info pebble.BlobFileRewriteInfo) {
		fs.rewriting.Store(uint64(info.Input.DiskFileNum))
	}
	o.EventListener.CompactionEnd = func(info pebble.CompactionInfo) { k.onCompactionEnd(info.Err) }
	o.EventListener.BlobFileRewriteEnd = k.onRewriteEnd
	return k
}

// onCompactionEnd records the corrupt table, or requests a repair of the corrupt blob file, that
// has made a compaction fail.
func (k *blobKeeper) onCompactionEnd(err error) {
	k.damages.onCompactionEnd(err)
	if errors.Is(err, errCorruptBlob) {
		k.requestRepair(stuckWork{err: err})
	}
}

// onRewriteEnd requests a repair if a rewrite has failed to read or has freed nothing.
func (k *blobKeeper) onRewriteEnd(info pebble.BlobFileRewriteInfo) {
	futile := info.Err == nil && info.Output.ValueSize >= info.Input.ValueSize
	transient := errors.Is(info.Err, pebble.ErrCancelledCompaction) || errors.Is(info.Err, errLowSpace)
	if futile || (info.Err != nil && !transient) {
		k.requestRepair(stuckWork{err: info.Err, file: uint64(info.Input.BlobFileID)})
	}
}

// requestRepair suspends the reading of blob files and wakes run, unless that was already done.
func (k *blobKeeper) requestRepair(w stuckWork) {
	if !k.suspended.Swap(true) {
		k.stuck <- w
	}
}

// start starts run in the background.
func (k *blobKeeper) start(ctx context.Context, db database) { go k.run(ctx, db) }

// run performs the requested repairs until ctx is done.
func (k *blobKeeper) run(ctx context.Context, db database) {
	defer close(k.stopped)
	for {
		var w stuckWork
		select {
		case <-ctx.Done():
			return
		case w = <-k.stuck:
		}
		pause := futilePause
		if err := errors.Join(w.err, k.repair(ctx, db, w)); err != nil && ctx.Err() == nil {
			slog.Error("engine: repair blob files: " + err.Error())
			pause = failurePause
		}
		select {
		case <-ctx.Done():
			return
		case <-time.After(pause):
			k.suspended.Store(false)
		}
	}
}

// repair reports the corrupt values that reads can see. If there are none, it compacts the tables
// that may refer to values that reads cannot see.
func (k *blobKeeper) repair(ctx context.Context, db database, w stuckWork) error {
	if w.err == nil {
		return rewriteTables(ctx, db, isExcisedWithBlobs)
	}
	if !isCorruption(w.err) {
		return nil
	}
	keys, err := findCorruptValues(ctx, db)
	if pebble.IsCorruptionError(err) {
		if d := damageFromError(err); d.Known() {
			k.damages.enqueue(d) // a corrupt table has ended the search
		}
	}
	if len(keys) > 0 {
		k.damages.enqueue(Damage{table: blobSuffix, start: keys[0], last: keys[len(keys)-1], keys: keys})
	}
	if err != nil || len(keys) > 0 {
		return err
	}
	if err := rewriteTables(ctx, db, hasBlobs); err != nil {
		return err
	}
	// No table refers to a corrupt value now, so the other values can leave the file.
	k.rewritesAll.Store(true)
	defer k.rewritesAll.Store(false)
	return rewriteTables(ctx, db, func(t pebble.SSTableInfo) bool {
		for _, id := range t.GetBlobReferenceFiles() {
			if uint64(id) == w.file {
				return true
			}
		}
		return false
	})
}

// isExcisedWithBlobs reports whether a table may keep excised values alive.
func isExcisedWithBlobs(t pebble.SSTableInfo) bool { return t.Virtual && hasBlobs(t) }

// findCorruptValues reads all values, and returns the keys of the corrupt ones in ascending order.
func findCorruptValues(ctx context.Context, db database) (keys [][]byte, err error) {
	it, err := db.(*pebble.DB).NewIter(nil)
	if err != nil {
		return nil, err
	}
	keyBytes := 0
	for ok := it.First(); ok && ctx.Err() == nil && keyBytes < damagedKeyBytesMax; ok = it.Next() {
		// Unlike ValueAndErr, this does not end the iteration on an error.
		value := it.LazyValue()
		if _, _, err := value.Value(nil); isCorruption(err) {
			keys = append(keys, bytes.Clone(it.Key()))
			keyBytes += len(it.Key())
		}
	}
	return keys, errors.Join(it.Close(), ctx.Err())
}

// rewriteTables merges the tables that match into new tables of the bottom level.
func rewriteTables(ctx context.Context, db database, matches func(pebble.SSTableInfo) bool) error {
	list := func() ([]pebble.SSTableInfo, error) {
		levels, err := db.(*pebble.DB).SSTables()
		return slices.Concat(levels...), err
	}
	tables, err := list()
	if err != nil {
		return err
	}
	live := tables
	for _, t := range tables {
		// An earlier compaction may have replaced the table.
		isLive := slices.ContainsFunc(live, func(o pebble.SSTableInfo) bool { return o.FileNum == t.FileNum })
		if !isLive || !matches(t) {
			continue
		}
		// Pebble does not compact a bottom table on its own. The engine has no range keys, so their
		// deletion changes nothing, but it gives the table something to be merged with.
		s := span{start: t.Smallest.UserKey, last: t.Largest.UserKey}
		if err := db.(*pebble.DB).RangeKeyDelete(s.start, s.end(), pebble.NoSync); err != nil {
			return err
		}
		if err := db.Compact(ctx, s.start, s.end(), false); err != nil {
			return fmt.Errorf("compact tables: %w", err)
		}
		if live, err = list(); err != nil {
			return err
		}
	}
	return nil
}

// rewriteBlobs makes Pebble rewrite blob files until no more than the pass's share of them is
// garbage, and waits for that. Each rewrite needs free space only for the live values of one file.
func (r *reclaimer) rewriteBlobs(p pass) error {
	percent := int64(100 / idleDivisor)
	switch {
	case p.all:
		percent = 0
		if err := rewriteTables(r.ctx, r.db, isExcisedWithBlobs); err != nil {
			return err
		}
	case p.lowSpace:
		percent = 100 / lowSpaceDivisor
	}
	measure := func() (garbage int64, excessive, compacting bool) {
		m := r.db.(*pebble.DB).Metrics()
		garbage = int64(m.BlobFiles.ValueSize - m.BlobFiles.ReferencedValueSize)
		return garbage, 100*garbage > percent*int64(m.BlobFiles.ValueSize), m.Compact.NumInProgress > 0
	}
	garbage, excessive, _ := measure()
	negligible := !p.all && garbage < r.log.sizes.IdleBytes/idleDivisor
	if !excessive || negligible || !r.hasSpace() {
		return nil
	}
	if r.blobs.suspended.Load() {
		if p.all {
			return errRepairing
		}
		return nil
	}

	r.changed.Store(true)
	r.blobs.garbagePercent.Store(percent)
	defer r.blobs.garbagePercent.Store(busyGarbagePercent)
	// After a flush, Pebble looks for a compaction, and after each compaction for the next one.
	if err := r.db.Flush(); err != nil {
		return err
	}
	defer r.db.TestOnlyWaitForCleaning() // see Manual.RemoveObsolete
	// Pebble is briefly idle between two compactions, so a single idle sample proves nothing.
	progress := time.Now()
	for idle := 0; excessive && idle < idlePollsMax && time.Since(progress) < rewriteWaitMax; idle++ {
		time.Sleep(rewritePoll)
		if err := r.ctx.Err(); err != nil {
			return err
		}
		if r.fs.failed.Load() {
			return errLowSpace
		}
		before := garbage
		var compacting bool
		garbage, excessive, compacting = measure()
		if garbage < before {
			progress = time.Now()
		}
		if compacting || garbage != before {
			idle = 0
		}
	}
	return nil
}
