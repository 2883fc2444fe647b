package engine

import (
	"fmt"
	"math"
	"math/rand/v2"

	"ordeal/internal/xrand"
)

// FileOp is an operation on a file or a directory.
type FileOp string

// The file operations at which a simulated disk can crash.
const (
	opCreateFile FileOp = "creation"
	opWriteFile  FileOp = "write"
	opLinkFile   FileOp = "link"
	opRemoveFile FileOp = "removal"
	OpSyncFile   FileOp = "sync"
	OpRenameFile FileOp = "rename"
)

// The file operations that change nothing. They can only fail.
const (
	opOpenFile  FileOp = "opening"
	opReadFile  FileOp = "read"
	opStatFile  FileOp = "stat"
	opCloseFile FileOp = "closing"
)

// moment is the position of a crash relative to a file operation.
type moment string

const (
	beforeOp moment = "before"
	// duringOp applies only to a write, of which a prefix has reached the page cache.
	duringOp moment = "during"
	afterOp  moment = "after"
)

// crashPoint is a place in the work of a disk at which it can crash.
type crashPoint struct {
	activity activity
	file     fileKind
	op       FileOp
	moment   moment
}

// situation returns the name under which crashes at p are counted, whatever their moment.
func (p crashPoint) situation() string { return fmt.Sprintf("%s, %s of %s", p.activity, p.op, p.file) }

// String describes the point, as in "before the sync of the manifest (flush)".
func (p crashPoint) String() string {
	return fmt.Sprintf("%s the %s of the %s (%s)", p.moment, p.op, p.file, p.activity)
}

// The weights of crash points, relative to those at the files of Pebble.
const (
	// ownFileWeight applies to the files that the engine writes itself.
	ownFileWeight = 2
	// unsyncedWriteWeight applies to a process kill between a write and its sync. At most other
	// points, a power loss can leave the same state.
	unsyncedWriteWeight = 20
)

// crashPicker picks one of the crash points of an activity at random, and saves the disk's state at
// that point. It does not know the later points yet, so each point may replace the earlier choice
// (weighted reservoir sampling). It is guarded by the mutex of the file system.
type crashPicker struct {
	disk     *SimDisk
	rng      *rand.Rand
	activity activity
	// powerLoss is false if only the process is killed.
	powerLoss bool
	// durable is the number of commits that were durable when the activity began.
	durable uint64

	// visits counts how often the activity has reached each point.
	visits map[crashPoint]int
	// totalWeight is the sum of the weights of these visits.
	totalWeight float64
	// point is the current choice.
	point crashPoint
	// image is the disk's state at that point. It is nil until a point has been chosen.
	image *crashImage
}

// visit offers the current state of the disk as a crash point. It does nothing if p is nil.
func (p *crashPicker) visit(file fileKind, op FileOp, m moment) {
	if p == nil {
		return
	}
	if only := p.disk.crashes.Op; only != "" && only != op {
		return
	}
	point := crashPoint{activity: p.activity, file: file, op: op, moment: m}
	p.visits[point]++
	weight := p.weight(point)
	p.totalWeight += weight
	if p.rng.Float64()*p.totalWeight >= weight {
		return
	}
	if p.image != nil {
		p.image.files.release()
	}
	p.point = point
	p.image = p.disk.captureImage(p.durable, p.powerLoss)
}

// weight returns the relative probability of a point. It prefers situations in which the run has not
// crashed yet, and keeps an operation that the activity repeats from crowding out the others.
func (p *crashPicker) weight(point crashPoint) float64 {
	weight := 1 / float64(1+p.disk.crashes.Hits[point.situation()])
	awaitsSync := point.op == opWriteFile && point.moment == afterOp && point.file != markFile
	switch {
	case awaitsSync && !p.powerLoss:
		return weight * unsyncedWriteWeight
	case point.file == segmentFile || point.file == stagedFile:
		weight *= ownFileWeight
	}
	return weight / math.Sqrt(float64(p.visits[point]))
}

// tearAt returns the number of bytes after which a crash interrupts a write of n bytes. The number is
// often 1 or n-1, and otherwise log-uniform, because headers are short and come first.
func (p *crashPicker) tearAt(n int) int { return xrand.LogBetween(p.rng, 1, n-1) }
