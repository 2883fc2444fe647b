package store

import (
	"bytes"
	"errors"
	"fmt"

	"ordeal/internal/engine"
	"ordeal/internal/proto/metapb"
	"ordeal/internal/proto/ordealpb"
	"ordeal/internal/proto/wire"
	"ordeal/internal/restart"
	"ordeal/raft"
	"ordeal/world"
)

// ChangeLoader loads the parts of a store that its commits change, as a restart would. It is for
// observers, and costs much less than [Store.Twin].
type ChangeLoader struct {
	cfg  Config
	addr world.Addr
	disk *engine.Engine
	// ranges holds the ranges of all regions as of the last load. It is nil unless that load has succeeded.
	ranges *ranges
}

// NewChangeLoader returns a loader for one incarnation of a store.
func NewChangeLoader(cfg Config, addr world.Addr, disk *engine.Engine) *ChangeLoader {
	return &ChangeLoader{cfg: cfg.withoutHooks(), addr: addr, disk: disk}
}

// Load loads an inert copy of the part of the store that its last commit has changed. It may be called
// within a turn, and must be called for each commit that changes a region state.
//
// The result has no live store. It is nil, without an error, in the same cases as that of [Store.Twin].
// Like a restart, Load may panic if the state is invalid.
func (l *ChangeLoader) Load(changed engine.Footprint) (t *restart.Twin, err error) {
	defer ignoreCorruption(&t, &err)
	defer wire.Recover(&err)
	known := l.ranges
	l.ranges = nil
	eng := l.disk.Inert()
	loaded := newStore(l.cfg, world.Env{Addr: l.addr}, eng)
	if changed.ChangesNode {
		err = loaded.loadOwnRecords()
	}
	if errors.Is(err, ErrRemoved) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}

	if known == nil {
		loaded.loadRanges()
	} else {
		loaded.ranges = known
	}
	if moved := loaded.loadRegions(changed.Regions); known != nil && !moved {
		eng.Claim(engine.DataRange(nil, nil)) // no data can have lost its owner
	}
	for _, p := range loaded.sortedPeers {
		if p.applied.Index < raft.InitialIndex {
			return nil, fmt.Errorf("region %d has a descriptor, but no apply state", p.region.GetId())
		}
	}
	loaded.claimUnread()
	eng.ClaimOtherMetadata(changed.Regions)
	l.ranges = loaded.ranges
	return &restart.Twin{Loaded: loaded, Disk: eng}, nil
}

// loadRanges loads the ranges of all regions, but not their peers.
func (s *Store) loadRanges() {
	for _, st := range s.readRegionStates() {
		if st.GetState() != ordealpb.PeerState_TOMBSTONE {
			s.ranges.set(st.GetRegion())
		}
	}
}

// loadRegions is like loadPeers for some regions, whose former ranges it replaces. It reports whether
// one of those ranges has changed or disappeared.
func (s *Store) loadRegions(ids []uint64) (moved bool) {
	var former []*metapb.Region
	for _, id := range ids {
		if r := s.ranges.byRegion[id]; r != nil {
			former = append(former, r)
			s.ranges.drop(id)
		}
	}
	for _, id := range ids {
		if raw, exists := s.eng.Get(engine.RegionStateKey(id)); exists {
			s.loadPeer(wire.MustDecode[ordealpb.RegionLocalState](raw))
		}
	}
	for _, old := range former {
		r := s.ranges.byRegion[old.GetId()]
		if r == nil || !bytes.Equal(r.GetStartKey(), old.GetStartKey()) || !bytes.Equal(r.GetEndKey(), old.GetEndKey()) {
			return true
		}
	}
	return false
}
