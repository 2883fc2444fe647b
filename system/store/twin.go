package store

import (
	"bytes"
	"errors"
	"fmt"

	"ordeal/internal/kv/engine"
	"ordeal/internal/kv/event"
	"ordeal/internal/kv/proto/metapb"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/wire"
	"ordeal/internal/kv/restart"
	"ordeal/raft"
	"ordeal/world"
)

// Twin loads an inert copy of the store from its disk, as a restart would. Observers may call it
// between turns. It returns nil and no error if the state on the disk is in a corrupt block, or if
// the store was removed.
func (s *Store) Twin() (t *restart.Twin, err error) {
	if s.Removed() {
		return nil, nil
	}
	defer wire.Recover(&err)
	defer ignoreCorruption(&t, &err)

	if err := s.snapshots.checkStaged(); err != nil {
		return nil, err
	}
	eng := s.eng.Inert()
	loaded, err := New(s.cfg.withoutHooks(), world.Env{Addr: s.env.Addr}, eng)
	if err != nil {
		return nil, err
	}

	others := len(s.peers) * MaxNonMembers
	t = &restart.Twin{
		Live:   s,
		Loaded: loaded,
		Disk:   eng,
		Limits: map[string]int{
			"outbox.spare":     2 * sparePacketsMax, // in sendNow and sendDurable
			"splits.votes":     s.cfg.PendingVotesMax,
			"peer.nonMembers":  others,
			"peer.lastContact": others,
		},
	}
	for _, p := range s.sortedPeers {
		id := p.region.GetId()
		if !p.initialized() && loaded.peers[id] == nil {
			// The next message would recreate the peer, which must then remember its vote.
			loaded.addPeer(loaded.openPeer(&metapb.Region{Id: id}, p.meta))
		} else if old := s.tombstones[id]; old != 0 && old < p.meta.GetId() {
			loaded.tombstones[id] = old // the state of the newer peer has replaced it on disk
		}
	}
	for _, p := range loaded.sortedPeers {
		p.group.ReleaseCache() // as an idle peer does
	}
	for _, r := range loaded.ranges.allOverlapping(0, nil, nil) {
		t.Members += len(r.GetPeers())
	}
	loaded.claimUnread()
	return t, nil
}

// claimUnread claims the keys that an inert store owns without having read them: the data, and the
// logs of quarantined peers.
func (s *Store) claimUnread() {
	for _, r := range s.ranges.allOverlapping(0, nil, nil) {
		s.eng.Claim(dataRange(r))
	}
	for _, id := range s.Quarantined() {
		s.eng.Claim(engine.RegionRaftRange(id))
	}
}

// silentBus is the bus of all inert copies. It never has a subscriber.
var silentBus event.Bus

// withoutHooks returns the configuration of an inert copy, which must not affect the run.
func (c Config) withoutHooks() Config {
	c.Events = &silentBus
	c.Failpoint = nil
	c.HoldsApply = nil
	return c
}

// ignoreCorruption clears the results of a function that has failed or panicked at a corrupt block.
// It must be deferred.
func ignoreCorruption(t **restart.Twin, err *error) {
	cause := corruptionFromPanic(recover())
	if cause == nil {
		cause = *err
	}
	if _, corrupt := errors.AsType[*engine.CorruptError](cause); corrupt {
		*t = nil
		*err = nil
	}
}

// ChangeLoader loads the parts of a store that its commits change, as a restart would. It is for
// observers, and costs much less than [Store.Twin].
type ChangeLoader struct {
	cfg  Config
	addr world.Addr
	disk *engine.Engine
	// ranges holds the ranges of all regions as of the last load. It is nil unless that load has
	// succeeded.
	ranges *ranges
}

// NewChangeLoader returns a loader for one incarnation of a store.
func NewChangeLoader(cfg Config, addr world.Addr, disk *engine.Engine) *ChangeLoader {
	return &ChangeLoader{cfg: cfg.withoutHooks(), addr: addr, disk: disk}
}

// Load loads an inert copy of the part of the store that its last commit has changed. It may be
// called within a turn, and must be called for each commit that changes a region state.
//
// The result has no live store. It is nil, without an error, in the same cases as that of
// [Store.Twin]. Like a restart, Load may panic if the state is invalid.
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

// loadRegions is like loadPeers for some regions, whose former ranges it replaces. It reports
// whether one of those ranges has changed or disappeared.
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
		sameRange := bytes.Equal(r.GetStartKey(), old.GetStartKey()) && bytes.Equal(r.GetEndKey(), old.GetEndKey())
		if r == nil || !sameRange {
			return true
		}
	}
	return false
}
