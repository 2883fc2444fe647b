package store

import (
	"errors"

	"ordeal/internal/engine"
	"ordeal/internal/event"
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

// claimUnread claims the keys that an inert store owns without having read them: the data, and the logs
// of quarantined peers.
func (s *Store) claimUnread() {
	for _, r := range s.ranges.allOverlapping(0, nil, nil) {
		s.eng.Claim(engine.DataRange(r.GetStartKey(), r.GetEndKey()))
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

// ignoreCorruption clears the results of a function that has failed or panicked at a corrupt block. It
// must be deferred.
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
