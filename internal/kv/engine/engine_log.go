package engine

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"slices"
	"strings"
	"sync"        //tidy:sync commits, reads and syncs run concurrently on a real disk
	"sync/atomic" //tidy:sync see engine.go

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"ordeal/internal/kv/engine/wal"
)

// The engine has its own log because Raft entries are short-lived. In Pebble, each would pass
// through the WAL and the memtable only to be deleted soon after, and committing to Pebble would be
// 40% of the cost of a write.
//
// A value would still be written about ten times: in its entry, in the batch that applies it, in a
// flush, and in every compaction. References (log_references.go) and blob files (blobs.go) leave
// fewer than four writes. The price is slower scans, and up to a third more space on a busy store.

// engineLog is an engine's write-ahead log and its index. Each commit is one record, holding the
// operations on Raft entries and the batch for Pebble, whose own WAL is disabled. Recovery replays
// the batches that Pebble had not flushed, which restores the state as of some commit.
type engineLog struct {
	log   *wal.Log
	sizes LogSizes
	// backend injects read faults. It is nil during recovery, which they do not affect.
	backend Backend
	// lastRecoveredSegment is the last segment that an earlier incarnation wrote. Only reads up to
	// that segment consult the backend.
	lastRecoveredSegment uint32

	// mu guards entries, refs and applying. It is held during an append, so that the index changes
	// in the order of the records.
	mu      sync.RWMutex
	entries *entries
	refs    references
	// applying holds the sequence numbers, in ascending order, of the records whose batches are
	// being applied to Pebble.
	applying []uint64

	// flushed is set after a Pebble flush, when parts of the log may have become obsolete.
	flushed atomic.Bool
	// unflushedBytes is the size of the part of the log that Pebble has not flushed.
	unflushedBytes atomic.Int64
	// flushRequested is set once a flush of that part has been requested.
	flushRequested atomic.Bool
	// writtenBytes is the total size of the batches that were committed or replayed.
	writtenBytes atomic.Int64
	// dataOps counts the puts and point deletions of user data.
	dataOps atomic.Int64
	// unflushedDataOps is the approximate number of writes of user data that Pebble has not
	// flushed. Only real disks reset it.
	unflushedDataOps atomic.Int64
}

// LogSizes configures an engine's log. All sizes are in bytes.
type LogSizes struct {
	wal.Options
	// GarbageBytes is the amount of garbage allowed in old segments, on top of an amount equal to
	// the live data.
	GarbageBytes int64
	// IdleBytes is the amount of garbage that is not worth a flush of an idle engine.
	IdleBytes int64
	// MoveBytes bounds the amount of live data copied forward in one step, to limit latency.
	MoveBytes int64
	// FlushBytes is the unflushed log size that triggers a Pebble flush. Zero means no limit;
	// simulated disks schedule their own flushes.
	FlushBytes int64
	// BufferBytes is the amount of data buffered in memory beyond which a commit syncs the log.
	// Zero means no limit.
	BufferBytes int
	// ReferenceBytes is the size of the smallest value that a record replaces by a reference.
	ReferenceBytes int
}

// markerKey is the key of the replay marker, and lies outside all key spaces. Each Pebble batch
// stores a log sequence number under this key, chosen so that if Pebble has this batch, it also has
// all batches up to that number. Pebble flushes whole batches in order, so the marker in its tables
// determines where replay must start.
var markerKey = []byte{0}

// firstKey is the first key after markerKey.
var firstKey = []byte{0, 0}

// LogDamagedError reports that the log has lost or corrupted synced records.
type LogDamagedError = wal.DamagedError

// commit writes b to the log and applies it.
func (l *engineLog) commit(db database, b *Batch) error {
	l.mu.Lock()
	seq := l.log.Next()
	l.applying = append(l.applying, seq)
	// A batch that another goroutine is still applying may be ordered after this one in Pebble.
	upTo := seq
	if first := l.applying[0]; first < seq {
		upTo = first - 1
	}
	var marker [8]byte
	binary.BigEndian.PutUint64(marker[:], upTo)
	if err := b.batch.Set(markerKey, marker[:], nil); err != nil {
		panic(fmt.Sprintf("engine: set marker in a batch of %d bytes: %v", b.Size(), err))
	}
	if pieces := l.encodeReferences(b, seq); pieces != nil {
		l.appendWithFlags(referencesFlag, b.entries, pieces)
	} else {
		l.append(b.entries, b.batch.Repr())
	}
	l.mu.Unlock()
	l.writtenBytes.Add(int64(b.Size()))
	l.dataOps.Add(int64(b.dataOps))
	l.unflushedDataOps.Add(int64(b.dataOps))

	// Apply without the lock, so that concurrent commits overlap in Pebble.
	err := db.(*pebble.DB).Apply(b.batch.(*pebble.Batch), pebble.NoSync)

	l.mu.Lock()
	l.applying = slices.DeleteFunc(l.applying, func(n uint64) bool { return n == seq })
	l.mu.Unlock()
	if err != nil {
		return err
	}
	return l.enforceLimits(db)
}

// opsOffset is the offset of the entry operations in a record. They are preceded by their length.
const opsOffset = 4

// append appends a record. The caller must hold the lock.
func (l *engineLog) append(ops, batch []byte) { l.appendWithFlags(0, ops, batch) }

// appendWithFlags is like append, and sets flags in the length of the entry operations.
func (l *engineLog) appendWithFlags(flags uint32, ops, batch []byte) {
	var length [opsOffset]byte
	binary.LittleEndian.PutUint32(length[:], uint32(len(ops))|flags)
	_, at := l.log.Append(length[:], ops, batch)
	at.Offset += opsOffset
	l.entries.apply(ops, at)
	l.unflushedBytes.Add(int64(len(ops) + len(batch)))
}

// flushedState is the part of a database's state on which the recovery of the log depends.
type flushedState struct {
	// marker is the replay marker in the tables.
	marker uint64
	// hasFormat2 is set if the database has the formats of cluster version 2.
	hasFormat2 bool
}

// readFlushedState returns the flushedState of db.
func readFlushedState(db database) (flushedState, error) {
	marker, err := readMarker(db)
	return flushedState{marker: marker, hasFormat2: hasFormat2(db)}, err
}

// recoverLog opens the log in a directory, and returns the batches that the tables lack.
func recoverLog(
	fs vfs.FS, dirPath string, flushed flushedState, sizes LogSizes,
) (l *engineLog, unflushed []loggedBatch, err error) {
	l = &engineLog{sizes: sizes, entries: newEntries()}
	l.refs = references{enabled: flushed.hasFormat2, lastReferrer: map[uint32]uint64{}}
	// A batch may refer to earlier records, which can be read only once the log is open.
	index := func(r wal.Record) error {
		ops, batch := splitRecord(r.Body)
		r.At.Offset += opsOffset
		// Every record rebuilds the index of entries, but only those after the marker are applied
		// to Pebble.
		l.entries.apply(ops, r.At)
		if r.Seq <= flushed.marker || len(batch) == 0 {
			return nil
		}
		unflushed = append(unflushed, loggedBatch{
			seq:           r.Seq,
			at:            wal.Addr{Segment: r.At.Segment, Offset: r.At.Offset + uint32(len(ops))},
			size:          len(batch),
			hasReferences: binary.LittleEndian.Uint32(r.Body)&referencesFlag != 0,
		})
		return nil
	}
	opts := sizes.Options
	// The log is synced before each flush, so the tables can be ahead of it only if it has lost records.
	opts.AppliedSeq = flushed.marker
	l.log, err = wal.Open(logDir{fs: fs, path: dirPath}, opts, index)
	if err != nil {
		return nil, nil, err
	}

	if segs := l.log.Segments(); len(segs) > 0 {
		l.lastRecoveredSegment = segs[len(segs)-1].Number
	}
	return l, unflushed, nil
}

// replayAll applies the batches that recoverLog has returned to db.
func (l *engineLog) replayAll(db database, unflushed []loggedBatch) error {
	for _, b := range unflushed {
		if err := l.replay(db, b); err != nil {
			return fmt.Errorf("replay log record %d: %w", b.seq, err)
		}
	}
	return nil
}

// loggedBatch locates the Pebble batch of a record.
type loggedBatch struct {
	// seq is the record's sequence number.
	seq uint64
	at  wal.Addr
	// size is the length of the batch in the log, in bytes.
	size int
	// hasReferences is set if the batch is stored as pieces; see log_references.go.
	hasReferences bool
}

// replay reads a batch from the log and applies it to db.
func (l *engineLog) replay(db database, logged loggedBatch) error {
	repr := make([]byte, logged.size)
	err := l.log.Read(logged.at, repr)
	if err != nil {
		return err
	}
	if logged.hasReferences {
		if repr, err = l.resolveReferences(repr, logged.seq); err != nil {
			return err
		}
	}
	l.writtenBytes.Add(int64(len(repr)))
	b := db.(*pebble.DB).NewBatch()
	if err := b.SetRepr(repr); err != nil {
		return err
	}
	return db.(*pebble.DB).Apply(b, pebble.NoSync)
}

// splitRecord splits a record into its entry operations and its Pebble batch.
func splitRecord(body []byte) (ops, batch []byte) {
	n := opsOffset + int(binary.LittleEndian.Uint32(body)&^referencesFlag)
	return body[opsOffset:n], body[n:]
}

// readMarker returns the marker in Pebble's tables, or 0 if there is none. A disk whose marker is
// unreadable cannot be opened.
func readMarker(db database) (marker uint64, err error) {
	it, err := db.(*pebble.DB).NewIter(&pebble.IterOptions{
		LowerBound:                markerKey,
		UpperBound:                firstKey,
		OnlyReadGuaranteedDurable: true,
	})
	if err != nil {
		return 0, err
	}
	if it.First() {
		marker = binary.BigEndian.Uint64(it.Value())
	}
	err = it.Close()
	if pebble.IsCorruptionError(err) {
		err = &CorruptError{Op: "flush marker", Cause: err, Damage: damageFromError(err)}
	}
	return marker, err
}

// read returns the value of an entry. The caller must either hold the lock or have incremented
// l.entries.readers.
func (l *engineLog) read(region uint64, e entry, dst []byte) ([]byte, error) {
	dst = slices.Grow(dst[:0], int(e.size))[:e.size]
	err := l.readAt(e.at, dst)
	if errors.Is(err, io.EOF) || (err == nil && crc32.Checksum(dst, castagnoli) != e.checksum) {
		problem := fmt.Sprintf("is corrupt at byte %d", e.at.Offset)
		err = &FileDamagedError{File: l.log.FileName(e.at.Segment), Problem: problem}
		return nil, &CorruptError{Op: fmt.Sprintf("entry %d of region %d", e.index, region), Cause: err}
	}
	if err != nil {
		panic(&FailedError{Op: fmt.Sprintf("entry %d of region %d", e.index, region), Cause: err})
	}
	return dst, nil
}

// readAt fills dst from the log, unless the backend injects a fault.
func (l *engineLog) readAt(at wal.Addr, dst []byte) error {
	if l.backend != nil && at.Segment <= l.lastRecoveredSegment {
		if err := l.backend.Check(OldEntryAccess); err != nil {
			return err
		}
	}
	return l.log.Read(at, dst)
}

// get returns the entry at a position.
func (l *engineLog) get(at position) (value []byte, ok bool, err error) {
	l.mu.RLock()
	defer l.mu.RUnlock()
	e, ok := l.entries.find(at)
	if !ok {
		return nil, false, nil
	}
	value, err = l.read(at.region, e, []byte{})
	return value, err == nil, err
}

// iterate returns an iterator over a snapshot of the entries in [from, to). The returned next
// function yields a nil key after the last entry. The caller must call the returned done function
// when it has finished.
func (l *engineLog) iterate(from, to position) (next func() (key, value []byte, err error), done func()) {
	l.mu.Lock()
	runs := l.entries.runsInRange(from, to)
	l.entries.readers++
	l.mu.Unlock()
	done = func() {
		l.mu.Lock()
		l.entries.readers--
		l.mu.Unlock()
	}
	var buf []byte
	next = func() (key, value []byte, err error) {
		if len(runs) == 0 {
			return nil, nil, nil
		}
		run := &runs[0]
		region := run.region
		e := run.entries[0]
		run.entries = run.entries[1:]
		if len(run.entries) == 0 {
			runs = runs[1:]
		}
		buf, err = l.read(region, e, buf)
		return RaftLogKey(region, e.index), buf, err
	}
	return next, done
}

// logDir implements wal.Dir on a Pebble file system.
type logDir struct {
	fs   vfs.FS
	path string
}

// LogDir returns the directory of the log of the disk at path.
func LogDir(fs vfs.FS, path string) wal.Dir { return logDir{fs: fs, path: path} }

// List implements wal.Dir.
func (d logDir) List() ([]string, error) { return d.fs.List(d.path) }

// Open implements wal.Dir.
func (d logDir) Open(name string) (wal.File, error) {
	file, err := d.fs.OpenReadWrite(d.fs.PathJoin(d.path, name), vfs.WriteCategoryUnspecified)
	return logFile{file}, err
}

// Remove implements wal.Dir.
func (d logDir) Remove(name string) error { return d.fs.Remove(d.fs.PathJoin(d.path, name)) }

// Sync implements wal.Dir.
func (d logDir) Sync() error {
	dir, err := d.fs.OpenDir(d.path)
	if err != nil {
		return err
	}
	return errors.Join(dir.Sync(), dir.Close())
}

// logFile implements wal.File on a Pebble file.
type logFile struct{ vfs.File }

// Size implements wal.File.
func (f logFile) Size() (int64, error) {
	info, err := f.Stat()
	if err != nil {
		return 0, err
	}
	return info.Size(), nil
}

// Sync implements wal.File.
func (f logFile) Sync() error { return f.SyncData() }

// orderedFS syncs the engine's log before every write to Pebble's manifest, which is how Pebble
// makes a flush durable. Otherwise tables could contain commits that the log has lost, such as an
// apply state without the entries it refers to.
type orderedFS struct {
	vfs.FS
	// log is nil until the engine's log has been opened.
	log atomic.Pointer[wal.Log]
}

// Unwrap implements vfs.FS.
func (fs *orderedFS) Unwrap() vfs.FS { return fs.FS }

// Create implements vfs.FS.
func (fs *orderedFS) Create(path string, c vfs.DiskWriteCategory) (vfs.File, error) {
	f, err := fs.FS.Create(path, c)
	if err != nil || !strings.HasPrefix(fs.PathBase(path), manifestPrefix) {
		return f, err
	}
	return &manifest{File: f, fs: fs}, nil
}

// manifest is Pebble's manifest file, whose writes first sync the engine's log.
type manifest struct {
	vfs.File
	fs *orderedFS
}

// Write implements vfs.File.
func (m *manifest) Write(p []byte) (int, error) {
	if log := m.fs.log.Load(); log != nil {
		if err := log.Sync(); err != nil {
			return 0, err
		}
	}
	return m.File.Write(p)
}
