package engine

import (
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/batchrepr"
)

// Footprint describes the part of a node's state that a batch changes.
type Footprint struct {
	// Regions lists the regions whose log, hard state, apply state or region state changes, in
	// ascending order.
	Regions []uint64
	// Reshapes is set if a region state or PD's list of members changes. The owner of some user data may
	// then change too.
	Reshapes bool
	// ChangesNode is set if a record of the node itself changes, such as its identity.
	ChangesNode bool
	// ChangesRecords is set if entries or other Raft state are removed, or if a record of PD changes.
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
		kind, key, _, _, err := reader.Next()
		if err != nil {
			panic(fmt.Sprintf("engine: read batch: %v", err))
		}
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
