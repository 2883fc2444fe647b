package engine

import "time"

// Backend lists all work of an open engine that differs between a real and a simulated disk. A real
// disk leaves flushes and compactions to Pebble's goroutines. A simulated disk performs them inside
// these calls, and injects faults. Apart from this, the two differ in their sizes (options.go) and
// their file systems.
type Backend interface {
	// Check returns the error with which an injected fault refuses an access, or nil.
	Check(a Access) error
	// Begin marks the start of an activity. The caller must defer end, which panics if the disk
	// has crashed the node during the activity.
	Begin(a Activity) (end func())
	// ForcesFallback reports whether the engine must take a path that is otherwise only for a
	// damaged disk. A simulated disk forces that path at random, because real damage is too rare to
	// test it under crashes.
	ForcesFallback() bool

	// BeforeCommit is called before a batch is appended to the log.
	BeforeCommit(b *Batch)
	// AfterCommit is called once the batch is visible and has been counted.
	AfterCommit(size BatchSize)
	// MakeDurable makes all commits durable, and prepares Pebble for a change of its tables that
	// bypasses the log. The change is IngestionActivity or ExcisionActivity.
	MakeDurable(change Activity) error
	// Settle completes the change that MakeDurable has prepared, which has added tables of the
	// given size.
	Settle(change Activity, addedBytes uint64) error
	// Reclaim starts the pass of [Engine.Reclaim]. quiet is set if there were few commits since
	// the last call.
	Reclaim(d Demand, quiet bool)

	Meter
}

// Meter measures a disk. The results of a simulated disk depend only on its commits and its faults.
type Meter interface {
	// UsedBytes returns the approximate disk usage in bytes, excluding the log.
	UsedBytes() uint64
	// FreeBytes returns the space in bytes that the engine can still use, or math.MaxUint64 if it
	// is unknown. It includes the reserve file, and excludes the space of pending flushes.
	FreeBytes() uint64
	// ScanCost returns the number of bytes that [Engine.ReadSizes] reports as read for a value,
	// of which inlineBytes are stored with its key.
	ScanCost(valueBytes, inlineBytes int) int
	// TakeLongestRead returns the duration of the longest read of a table or a blob file that has
	// ended since the last call, or 0.
	TakeLongestRead() time.Duration
	// ProbeRead starts to read a random block in the background, for TakeLongestRead. It does
	// nothing while the last probe is running.
	ProbeRead()
}

// Access is a use of a disk that an injected fault may refuse before any file operation.
type Access int

const (
	// CommitAccess is a commit.
	CommitAccess Access = iota
	// NewFileAccess is any work that needs new files. It is refused up front, because Pebble would
	// retry a failed creation forever.
	NewFileAccess
	// OldEntryAccess is a read of a Raft entry that an earlier incarnation has written.
	OldEntryAccess
)

// Activity is a piece of a disk's work that consists of file operations.
type Activity string

// The activities that the engine starts. A simulated disk has more of its own.
const (
	StagingActivity   Activity = "staging"
	IngestionActivity Activity = "ingestion"
	ExcisionActivity  Activity = "excision"
	FormatActivity    Activity = "format change"
)

// dirBackend is the Backend of a real disk.
type dirBackend struct {
	*readTimer
	db        database
	log       *engineLog
	space     *diskSpace
	reclaimer *reclaimer
}

func (*dirBackend) Check(Access) error              { return nil }
func (*dirBackend) Begin(Activity) (end func())     { return func() {} }
func (*dirBackend) ForcesFallback() bool            { return false }
func (*dirBackend) BeforeCommit(*Batch)             {}
func (*dirBackend) ScanCost(_, inlineBytes int) int { return inlineBytes }

func (d *dirBackend) AfterCommit(size BatchSize) { d.space.appliedBytes.Add(uint64(size.encodedBytes)) }

func (d *dirBackend) MakeDurable(change Activity) error {
	if change == ExcisionActivity {
		return d.db.Flush()
	}
	return d.log.log.Sync()
}

func (d *dirBackend) Settle(change Activity, _ uint64) error {
	if change == ExcisionActivity {
		// Concurrent commits may have made Pebble queue the excision in memory, and Pebble's WAL is
		// disabled.
		return d.db.Flush()
	}
	return nil
}

func (d *dirBackend) Reclaim(demand Demand, quiet bool) {
	d.reclaimer.request(pass{
		busy:     !quiet && !demand.LowSpace,
		lowSpace: demand.LowSpace,
		memory:   quiet && demand.FewReads,
	})
}

func (d *dirBackend) UsedBytes() uint64 {
	// Pebble's estimate is good only for whole tables. For a range of keys, use ReadSizes.
	n, err := d.db.EstimateDiskUsage([]byte{0}, keysEnd)
	PanicIfFailed(err, "estimate disk usage")
	return n
}

func (d *dirBackend) FreeBytes() uint64 { return d.space.freeBytes() }
