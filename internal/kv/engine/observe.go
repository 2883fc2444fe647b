package engine

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"path"
	"runtime"
	"slices"
	"strings"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/batchrepr"
)

// Inert returns a handle to e for observers that discards all commits. The handle claims each key
// that Get or Read reads, and each range that Scan reads to its end.
func (e *Engine) Inert() *Engine {
	inert := *e
	inert.claimed = new([]keyRange)
	return &inert
}

// isInert reports whether e is a result of Inert.
func (e *Engine) isInert() bool { return e.claimed != nil }

// Claim records that the keys in [start, end) have an owner. The engine must be inert.
func (e *Engine) Claim(start, end []byte) {
	*e.claimed = append(*e.claimed, keyRange{start: start, end: end})
}

// FirstUnclaimed returns the first key that is neither claimed nor exempt, or nil. It misses keys
// in and after corrupt blocks. The engine must be inert.
func (e *Engine) FirstUnclaimed(exempt func(key []byte) bool) (first []byte) {
	// Search the gaps between the claimed ranges, which may overlap. An empty range at keysEnd
	// closes the last gap.
	slices.SortFunc(*e.claimed, func(a, b keyRange) int { return bytes.Compare(a.start, b.start) })
	from := firstKey
	for _, r := range append(*e.claimed, keyRange{start: keysEnd, end: keysEnd}) {
		if first == nil && bytes.Compare(from, r.start) < 0 {
			// A corrupt block only ends the search of this gap. Other checks report corruption.
			_ = e.ReadRange(from, r.start, func(key, _ []byte) bool {
				if !exempt(key) {
					first = bytes.Clone(key)
				}
				return first == nil
			})
		}
		if bytes.Compare(from, r.end) < 0 {
			from = r.end
		}
	}
	return first
}

// Footprint describes the part of a node's state that a batch changes.
type Footprint struct {
	// Regions lists the regions whose log, hard state, apply state or region state changes, in
	// ascending order.
	Regions []uint64
	// Reshapes is set if a region state or PD's list of members changes. The owner of some user data may
	// then change too.
	Reshapes bool
	// ChangesNode is set if a record of the node itself changes, such as its identity. That excludes
	// its watermarks, which change all the time.
	ChangesNode bool
	// ChangesRecords is set if entries or other Raft state are removed, or if the watermarks or a record
	// of PD change.
	ChangesRecords bool
}

// BeforeCommit makes the engine call f before each commit, when the disk still has the state that a
// crash may leave instead of that commit. f may read through an inert handle, and must not retain or
// change the batch. It is for observers of a simulated disk.
func (e *Engine) BeforeCommit(f func(*Batch)) { e.beforeCommit = f }

// Measure replaces f with the footprint of b. It reuses the memory of f.Regions.
func (f *Footprint) Measure(b *Batch) {
	*f = Footprint{Regions: f.Regions[:0]}
	for reader := batchrepr.Read(b.batch.Repr()); len(reader) > 0; {
		kind, key, _ := nextPebbleOp(&reader)
		switch key[0] {
		case spaceData:
		case spaceRaft:
			f.addRegion(binary.BigEndian.Uint64(key[1:]))
			f.ChangesRecords = f.ChangesRecords || kind != pebble.InternalKeyKindSet
		case spaceRegionState:
			f.addRegion(binary.BigEndian.Uint64(key[1:]))
			f.Reshapes = true
		case spacePD:
			f.ChangesRecords = true
			f.Reshapes = f.Reshapes || kind == pebble.InternalKeyKindRangeDelete || string(key[1:]) == PDMembersName
		case spaceStore:
			isWatermarks := key[1] == storeWatermarks
			f.ChangesRecords = f.ChangesRecords || isWatermarks
			f.ChangesNode = f.ChangesNode || !isWatermarks
		default:
			f.ChangesNode = true
		}
	}
	for at := 0; at < len(b.entries); {
		var op entryOp
		op, at = nextOp(b.entries, at)
		f.addRegion(op.from.region)
		f.ChangesRecords = f.ChangesRecords || !op.put
	}
}

// addRegion adds a region to f.Regions, unless it is already there.
func (f *Footprint) addRegion(id uint64) {
	if i, found := slices.BinarySearch(f.Regions, id); !found {
		f.Regions = slices.Insert(f.Regions, i, id)
	}
}

// ClaimOtherMetadata claims all keys but the user data and the Raft state of some regions, which must be in
// ascending order. The engine must be inert.
func (e *Engine) ClaimOtherMetadata(regions []uint64) {
	from := firstKey
	for _, id := range regions {
		start, end := RegionRaftRange(id)
		e.Claim(from, start)
		from = end
	}
	dataStart, dataEnd := DataRange(nil, nil)
	e.Claim(from, dataStart)
	e.Claim(dataEnd, keysEnd)
}

// writerFrames is the number of stack frames that are recorded for each write.
const writerFrames = 4

// writers holds the innermost calls that last wrote each key since a simulated disk was opened. It
// omits user data and Raft entries, which are written too often and by few functions.
type writers map[string]*callStack

// callStack holds the innermost calls of a write. It is zero for a routine write; see record.
type callStack [writerFrames]uintptr

// record records the callers of Batch.Put. Unwinding the stack is expensive, so it omits them for a
// routine write, which is the update of an apply state after log entries were applied. It does
// nothing if w is nil.
func (w writers) record(key []byte, routine bool) {
	if w == nil || len(key) == 0 || key[0] == spaceData {
		return
	}
	calls := w[string(key)]
	if calls == nil {
		calls = &callStack{}
		w[string(key)] = calls
	}
	*calls = callStack{}
	if !routine {
		runtime.Callers(3, calls[:]) // skip Callers, record and Put
	}
}

// isRoutine reports whether key is the apply state of the region whose log entry b has applied last.
func (b *Batch) isRoutine(key []byte) bool {
	if len(b.sources) == 0 {
		return false
	}
	region, isRaftKey := DecodeRaftKey(key)
	return isRaftKey && key[raftKeyLen-1] == raftApplyState && region == b.sources[len(b.sources)-1].at.region
}

// LastWriter returns a phrase to append to a description of key, which names the function that
// last wrote the key, followed by its callers. It returns "" if the writer is unknown.
func (e *Engine) LastWriter(key []byte) string {
	calls, known := e.writers[string(key)]
	if !known {
		return ""
	}
	if *calls == (callStack{}) {
		return ", last written after the application of a log entry"
	}
	var names []string
	frames := runtime.CallersFrames(calls[:])
	for {
		frame, more := frames.Next()
		names = append(names, path.Base(frame.Function))
		if !more {
			break
		}
	}
	return ", last written by " + strings.Join(names, " from ")
}

// DescribeKey describes a key for a report.
func DescribeKey(key []byte) string {
	if region, ok := DecodeRaftKey(key); ok {
		kinds := map[byte]string{
			raftLog:        "an entry",
			raftHardState:  "the hard state",
			raftApplyState: "the apply state",
		}
		return fmt.Sprintf("%s of region %d (key %x)", kinds[key[raftKeyLen-1]], region, key)
	}
	if key[0] == spaceRegionState && len(key) == len(RegionStateKey(0)) {
		return fmt.Sprintf("the state of region %d", binary.BigEndian.Uint64(key[1:]))
	}
	kinds := map[byte]string{spaceStore: "node", spacePD: "PD", spaceSpool: "snapshot", spaceData: "user"}
	return fmt.Sprintf("the %s key %.60q", kinds[key[0]], key[1:])
}
