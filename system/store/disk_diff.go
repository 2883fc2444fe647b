package store

import (
	"bytes"
	"fmt"

	"google.golang.org/protobuf/proto"

	"ordeal/internal/engine"
	"ordeal/internal/event"
	"ordeal/internal/proto/ordealpb"
	"ordeal/internal/proto/region"
	"ordeal/internal/proto/wire"
)

// A store works from its in-memory state and reads the persisted state only on restart. Observers
// use this file to check that the two agree.

// DiffWithDisk returns the first region whose in-memory state differs from its persisted state and
// a description of the difference, or 0 and "" if there is none. It must be called between turns.
// State in corrupt blocks is skipped.
func (s *Store) DiffWithDisk() (id uint64, diff string) {
	for _, p := range s.sortedPeers {
		if diff = s.diffPeerWithDisk(p); diff != "" {
			return p.region.GetId(), diff
		}
	}
	return 0, ""
}

func (s *Store) diffPeerWithDisk(p *peer) (diff string) {
	if !p.initialized() {
		return ""
	}
	defer func() {
		if corruptionFromPanic(recover()) != nil {
			diff = ""
		}
	}()
	id, inMemory, at := p.region.GetId(), p.localState(), p.applyState()
	state, _ := s.eng.Get(engine.RegionStateKey(id))
	applied, _ := s.eng.Get(engine.ApplyStateKey(id))
	if !bytes.Equal(state, wire.Marshal(inMemory)) {
		onDisk := &ordealpb.RegionLocalState{}
		if err := proto.Unmarshal(state, onDisk); err != nil {
			return fmt.Sprintf("decode region state: %v", err)
		}
		return regionStateDiff(inMemory, onDisk)
	}
	if !bytes.Equal(applied, wire.Marshal(at)) {
		onDisk := &ordealpb.ApplyState{}
		if err := proto.Unmarshal(applied, onDisk); err != nil {
			return fmt.Sprintf("decode apply state: %v", err)
		}
		if at.GetAppliedIndex() == onDisk.GetAppliedIndex() && at.GetTruncatedIndex() != onDisk.GetTruncatedIndex() {
			return event.DescribeMismatch("truncated index", at.GetTruncatedIndex(), onDisk.GetTruncatedIndex())
		}
		return event.DescribeMismatch("apply state", at, onDisk)
	}
	return ""
}

// regionStateDiff describes the first difference between a region's in-memory and persisted state.
func regionStateDiff(inMemory, onDisk *ordealpb.RegionLocalState) string {
	a, b := inMemory.GetRegion(), onDisk.GetRegion()
	switch {
	case inMemory.GetState() != onDisk.GetState() || !proto.Equal(inMemory.GetMerge(), onDisk.GetMerge()):
		return event.DescribeMismatch("merge state", inMemory.GetState(), onDisk.GetState())
	case a.GetRegionEpoch().GetVersion() != b.GetRegionEpoch().GetVersion():
		return event.DescribeMismatch("key range", region.Format(a), region.Format(b))
	case !proto.Equal(a, b):
		return event.DescribeMismatch("membership", region.Format(a), region.Format(b))
	}
	return event.DescribeMismatch("region state", inMemory, onDisk)
}
