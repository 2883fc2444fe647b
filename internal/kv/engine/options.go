package engine

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"math/bits"
	"sync/atomic" //tidy:sync Pebble reports flushes from its own goroutines
	"syscall"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/bloom"
	"github.com/cockroachdb/pebble/v2/sstable"
	"github.com/cockroachdb/pebble/v2/vfs"

	"ordeal/internal/kv/engine/wal"
)

// keysEnd sorts after all keys in all key spaces.
var keysEnd = []byte{0xff}

const (
	// noLimit is an effectively infinite threshold. It leaves headroom because Pebble adds to some
	// thresholds.
	noLimit = math.MaxInt32 / 2
	// simCacheBytes is small, because rereading a block from an in-memory file is cheap.
	simCacheBytes = 8 << 20
	// simReadCacheBytes is small, so that runs often fill the cache of ReadCached.
	simReadCacheBytes = 2 << 10
	// simGapSteps and simGapsMax are small, so that runs often remember and forget gaps.
	simGapSteps = 2
	simGapsMax  = 32
	// bloomBitsPerKey gives a false positive rate of 1%.
	bloomBitsPerKey = 10
	// simBlockBytes is small, so that even a simulation's small data set spans many blocks.
	simBlockBytes = 1 << 10
	// SimMemTableBytes is the size of Pebble's memtable in simulation. Pebble always starts with a 256
	// KiB memtable and grows it up to the configured size, so only this value gives all memtables
	// the same size.
	SimMemTableBytes = 256 << 10
	// simFiles bounds the number of open tables of a simulated disk.
	simFiles = 64
)

// SimIdleBytes is the size of the log, beyond twice its live entries, that [Engine.Reclaim] leaves
// on a simulated disk.
const SimIdleBytes = 16 << 10

// SimLogSizes configures the log of a simulated disk. The sizes are small, so that runs use many
// segments.
var SimLogSizes = LogSizes{
	Options:        wal.Options{SegmentBytes: 64 << 10, FreeMax: 4},
	GarbageBytes:   128 << 10,
	MoveBytes:      2 << 10,
	IdleBytes:      SimIdleBytes,
	ReferenceBytes: 4,
}

// simOptions returns Pebble options that disable automatic flushes, compactions and statistics.
// Each flush increments the given counter.
func simOptions(fs vfs.FS, tracker *damageTracker, flushesStarted *atomic.Uint64) *pebble.Options {
	o := &pebble.Options{
		FS:                          fs,
		FormatMajorVersion:          formatVersion,
		Logger:                      logger{},
		MemTableSize:                SimMemTableBytes,
		MemTableStopWritesThreshold: noLimit,
		L0CompactionThreshold:       noLimit,
		L0StopWritesThreshold:       noLimit,
		DisableAutomaticCompactions: true,
		DisableTableStats:           true,
		CacheSize:                   simCacheBytes,
		MaxOpenFiles:                simFiles,
	}
	o.Experimental.ReadSamplingMultiplier = -1 // disables read-triggered compactions
	o.Experimental.FileCacheShards = 1
	o.Experimental.CompactionScheduler = immediateScheduler{}
	for i := range o.Levels {
		o.Levels[i].BlockSize = simBlockBytes
		o.Levels[i].Compression = func() *sstable.CompressionProfile { return sstable.NoCompression }
	}
	setCommonOptions(o, tracker)
	o.EventListener.FlushBegin = func(pebble.FlushInfo) { flushesStarted.Add(1) }
	return o
}

// dirLogSizes configures the log of a real disk. Files are preallocated 1 MiB at a time, so that a
// small store uses little space.
var dirLogSizes = LogSizes{
	Options:        wal.Options{SegmentBytes: 16 << 20, PreallocBytes: 1 << 20, FreeMax: 16},
	GarbageBytes:   64 << 20,
	MoveBytes:      1 << 20,
	FlushBytes:     128 << 20,
	BufferBytes:    8 << 20,
	IdleBytes:      1 << 20,
	ReferenceBytes: 64,
}

const (
	// dirCacheBytes is the size of the blocks in Pebble's cache. Any scan of a region fills it, so
	// it adds to the peak memory of every store. A miss is usually served by the kernel's page
	// cache.
	dirCacheBytes = 32 << 20
	// dirBlockBytes is the size of a table's blocks. Flushes, compactions and scans make a system
	// call for each block, so Pebble's default of 4 KiB makes small puts a few percent slower.
	dirBlockBytes = 16 << 10
	// dirReadCacheBytes is the size of the cache of ReadCached, enough for the state of about
	// 100,000 transactional keys.
	dirReadCacheBytes = 8 << 20
	// dirGapSteps is the work from which on a range without useful pairs is remembered, and dirGapsMax
	// bounds the number of such ranges; see cursor.go.
	dirGapSteps = 128
	dirGapsMax  = 1024
	// dirMemTableBytes is the maximum memtable size. Pebble starts with a smaller memtable and
	// doubles it as needed. Every write searches the memtable, which gets slower once it exceeds
	// the CPU caches; see BenchmarkBusyDisk.
	dirMemTableBytes = 8 << 20
	// dirMemTables is the number of memtables that may await a flush before commits stall.
	dirMemTables = 8
	// dirCompactions is the maximum number of concurrent compactions.
	dirCompactions = 2
	// dirL0Compact is the number of overlapping L0 tables that triggers a compaction.
	dirL0Compact = 16
	// dirL0Stop is the number of overlapping L0 tables at which commits stall.
	dirL0Stop = 100
)

// dirFileBytes holds the target sizes of a table with its values: in L0, in the base level, and in
// the levels below. A flush writes few files, each of which needs a sync. The largest size bounds
// the free space that a compaction or the rewrite of a blob file needs.
var dirFileBytes = [...]int64{16 << 20, 16 << 20, 32 << 20, 32 << 20, 32 << 20, 32 << 20, 32 << 20}

// dirOptions returns the Pebble options for a store that shares its machine with a few others. The
// caller must set the file system, because Pebble's default starts goroutines that outlive a failed
// Open.
func dirOptions(tracker *damageTracker) *pebble.Options {
	o := &pebble.Options{
		FormatMajorVersion:          formatVersion,
		Logger:                      logger{},
		FlushDelayDeleteRange:       rangeDeleteFlushDelay,
		MemTableSize:                dirMemTableBytes,
		MemTableStopWritesThreshold: dirMemTables,
		L0CompactionThreshold:       dirL0Compact,
		L0StopWritesThreshold:       dirL0Stop,
		CompactionConcurrencyRange:  func() (int, int) { return 1, dirCompactions },
	}
	o.TargetFileSizes = dirFileBytes
	for i := range o.Levels {
		o.Levels[i].BlockSize = dirBlockBytes
	}
	setCommonOptions(o, tracker)
	return o
}

// setCommonOptions sets the options shared by both kinds of disk: Bloom filters and a corruption
// listener. With the listener, reading a corrupt block returns an error and failed compactions are
// recorded in the tracker; by default Pebble would exit the process.
func setCommonOptions(o *pebble.Options, tracker *damageTracker) {
	o.DisableWAL = true // see engine_log.go
	o.EventListener = &pebble.EventListener{
		DataCorruption: func(pebble.DataCorruptionInfo) {},
		CompactionEnd:  func(info pebble.CompactionInfo) { tracker.onCompactionEnd(info.Err) },
	}
	// Without its WAL, Pebble would lose the tables that it has only queued; see ingest.go.
	o.Experimental.DisableIngestAsFlushable = func() bool { return true }
	o.Experimental.SpanPolicyFunc = separateDataPolicy
	for i := range o.Levels {
		o.Levels[i].FilterPolicy = bloom.FilterPolicy(bloomBitsPerKey)
	}
}

// separateDataPolicy splits tables between metadata and user data. A read may load the next block
// of a table regardless of its bounds. If that were a corrupt block of user data, reading metadata
// would fail and the whole store would be lost. For the same reason, metadata stays out of blob
// files.
func separateDataPolicy(start []byte) (p pebble.SpanPolicy, end []byte, err error) {
	if data := []byte{spaceData}; bytes.Compare(start, data) < 0 {
		p.ValueStoragePolicy = pebble.ValueStorageLowReadLatency
		end = data
	}
	return p, end, nil
}

// immediateScheduler grants every compaction immediately. Pebble's default scheduler runs a ticker
// goroutine for each database.
type immediateScheduler struct{}

// Register implements pebble.CompactionScheduler.
func (immediateScheduler) Register(int, pebble.DBForCompaction) {}

// Unregister implements pebble.CompactionScheduler.
func (immediateScheduler) Unregister() {}

// TrySchedule implements pebble.CompactionScheduler.
func (immediateScheduler) TrySchedule() (bool, pebble.CompactionGrantHandle) {
	return true, immediateScheduler{}
}

// UpdateGetAllowedWithoutPermission implements pebble.CompactionScheduler.
func (immediateScheduler) UpdateGetAllowedWithoutPermission() {}

// Started implements pebble.CompactionGrantHandle.
func (immediateScheduler) Started() {}

// MeasureCPU implements pebble.CompactionGrantHandle.
func (immediateScheduler) MeasureCPU(pebble.CompactionGoroutineKind) {}

// CumulativeStats implements pebble.CompactionGrantHandle.
func (immediateScheduler) CumulativeStats(pebble.CompactionGrantHandleStats) {}

// Done implements pebble.CompactionGrantHandle.
func (immediateScheduler) Done() {}

// logger logs background errors, which Pebble retries, and panics on fatal ones. It discards
// informational messages.
type logger struct {
	// onFailure, if not nil, receives a fatal error of a file operation that failStopFS has let pass.
	onFailure func(error)
}

// Infof implements pebble.Logger.
func (logger) Infof(string, ...any) {}

// backgroundErrors counts the calls of Errorf in this process.
var backgroundErrors atomic.Uint64

// Errorf implements pebble.Logger. Pebble may retry without a pause, so after the first errors, it logs
// only those whose number is a power of two.
func (logger) Errorf(format string, args ...any) {
	const loggedInFull = 64
	if n := backgroundErrors.Add(1); n <= loggedInFull || bits.OnesCount64(n) == 1 {
		slog.Error("engine: "+fmt.Sprintf(format, args...), "number", n)
	}
}

// Fatalf implements pebble.Logger.
func (l logger) Fatalf(format string, args ...any) {
	for _, arg := range args {
		err, _ := arg.(error)
		if _, isErrno := errors.AsType[syscall.Errno](err); isErrno && l.onFailure != nil {
			l.onFailure(&FailedError{Op: "update of the manifest", Cause: err})
		}
	}
	panic("engine: " + fmt.Sprintf(format, args...))
}
