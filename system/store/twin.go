package store

import (
	"errors"

	"ordeal/internal/engine"
	"ordeal/internal/proto/metapb"
	"ordeal/internal/proto/wire"
	"ordeal/internal/restart"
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
	defer func() {
		cause := corruptionFromPanic(recover())
		if cause == nil {
			cause = err
		}
		if _, corrupt := errors.AsType[*engine.CorruptError](cause); corrupt {
			t = nil
			err = nil
		}
	}()

	if err := s.snapshots.checkStaged(); err != nil {
		return nil, err
	}
	cfg := s.cfg
	eng := s.eng.Inert()
	cfg.Events = nil
	cfg.Failpoint = nil
	cfg.HoldsApply = nil
	loaded, err := New(cfg, world.Env{Addr: s.env.Addr}, eng)
	if err != nil {
		return nil, err
	}

	others := len(s.peers) * MaxNonMembers
	t = &restart.Twin{
		Live:   s,
		Loaded: loaded,
		Disk:   eng,
		Limits: map[string]int{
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

	// Record the owners of the data and of the logs of quarantined peers.
	for _, r := range loaded.ranges.allOverlapping(0, nil, nil) {
		t.Members += len(r.GetPeers())
		eng.Claim(engine.DataRange(r.GetStartKey(), r.GetEndKey()))
	}
	for _, id := range loaded.Quarantined() {
		eng.Claim(engine.RegionRaftRange(id))
	}
	return t, nil
}
