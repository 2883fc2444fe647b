package store

import (
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/version"
	"ordeal/raft/watermark"
)

// rejoin holds a restarted store back until its disk is known to be the latest; see
// [watermark.Rejoin]. Its peers are the stores with which it shares a region, and its other witness is
// PD. A whole cluster can thus restart without PD, and a majority of the stores with it.
type rejoin struct {
	*shared
	wait watermark.Rejoin `restart:"volatile"`
}

// load starts the wait of a store that has loaded its peers.
func (s *rejoin) load() {
	// Older cluster versions have no watermarks.
	if !s.store().isAdmitted() || s.store().ClusterVersion() < version.V5 {
		return
	}
	var others []uint64
	isListed := map[uint64]bool{s.cfg.StoreID: true}
	for _, p := range s.sortedPeers {
		for _, m := range p.region.GetPeers() {
			if !isListed[m.GetStoreId()] {
				isListed[m.GetStoreId()] = true
				others = append(others, m.GetStoreId())
			}
		}
	}
	s.wait = watermark.NewRejoin(others, s.cfg.RunsOnCopy, s.cfg.ElectionTicks)
}

// IsRejoining reports whether the store has restarted, and still waits for the confirmation that its
// disk is no older copy.
func (s *Store) IsRejoining() bool { return s.rejoin.wait.IsWaiting() }

// AwaitedPeers returns the IDs of the stores whose responses a rejoining store lacks.
func (s *Store) AwaitedPeers() []uint64 { return s.rejoin.wait.Awaited() }

// queryPeers asks the awaited stores for a response. It is called at the start, and at every tick.
func (s *rejoin) queryPeers() {
	for _, id := range s.wait.Awaited() {
		s.hibernator.sendAlive(id, false /* answer */)
	}
}

// tick advances the wait.
func (s *rejoin) tick() {
	s.resumeIf(s.wait.Tick())
	s.queryPeers()
}

// onAlive handles a liveness message, whose packet has passed the check of the watermark. An echo shows
// that the packet was not delayed since before the restart.
func (s *rejoin) onAlive(a *ordealpb.StoreAlive) {
	if a.GetEchoNonce() == s.env.Nonce {
		s.resumeIf(s.wait.OnPeer(a.GetStoreId()))
	}
}

// onRegistered handles PD's acceptance of the store, whose packet has passed the same check.
func (s *rejoin) onRegistered() { s.resumeIf(s.wait.OnWitness()) }

// onTombstone ends the wait of a removed store. No region counts on it, and it must remove the peers that
// are left.
func (s *rejoin) onTombstone() { s.resumeIf(s.wait.End()) }

// resumeIf lets the store take part in Raft if its wait has just ended. The watermark rises at once, and
// PD learns of that, so that any copy from before this start is known to be older even if the store
// stops again soon.
func (s *rejoin) resumeIf(ended bool) {
	if !ended {
		return
	}
	for _, p := range s.sortedPeers {
		if p.group.HasOutput() {
			s.store().markReady(p)
		}
	}
	s.watermarks.OnStarted(s.env.Nonce)
	s.store().saveWatermarks()
	s.turn.whenDurable(s.pd.heartbeatSoon)
}
