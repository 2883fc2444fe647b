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
func (s *Store) DiffWithDisk() (id uint64, how string) {
	for _, p := range s.sortedPeers {
		if how = s.diffPeerWithDisk(p); how != "" {
			return p.region.GetId(), how
		}
	}
	return 0, ""
}

func (s *Store) diffPeerWithDisk(p *peer) (how string) {
	if !p.initialized() {
		return ""
	}
	defer func() {
		if corruption(recover()) != nil {
			how = ""
		}
	}()
	id, is, at := p.region.GetId(), p.localState(), p.applyState()
	state, _ := s.eng.Get(engine.RegionStateKey(id))
	applied, _ := s.eng.Get(engine.ApplyStateKey(id))
	if !bytes.Equal(state, wire.Marshal(is)) {
		was := &ordealpb.RegionLocalState{}
		if err := proto.Unmarshal(state, was); err != nil {
			return fmt.Sprintf("decode region state: %v", err)
		}
		return regionStateDiff(is, was)
	}
	if !bytes.Equal(applied, wire.Marshal(at)) {
		was := &ordealpb.ApplyState{}
		if err := proto.Unmarshal(applied, was); err != nil {
			return fmt.Sprintf("decode apply state: %v", err)
		}
		if at.GetAppliedIndex() == was.GetAppliedIndex() && at.GetTruncatedIndex() != was.GetTruncatedIndex() {
			return event.DescribeMismatch("truncated index", at.GetTruncatedIndex(), was.GetTruncatedIndex())
		}
		return event.DescribeMismatch("apply state", at, was)
	}
	return ""
}

// regionStateDiff describes the first difference between a region's in-memory and persisted state.
func regionStateDiff(is, was *ordealpb.RegionLocalState) string {
	a, b := is.GetRegion(), was.GetRegion()
	switch {
	case is.GetState() != was.GetState() || !proto.Equal(is.GetMerge(), was.GetMerge()):
		return event.DescribeMismatch("merge state", is.GetState(), was.GetState())
	case a.GetRegionEpoch().GetVersion() != b.GetRegionEpoch().GetVersion():
		return event.DescribeMismatch("key range", region.Format(a), region.Format(b))
	case !proto.Equal(a, b):
		return event.DescribeMismatch("membership", region.Format(a), region.Format(b))
	}
	return event.DescribeMismatch("region state", is, was)
}
