package store

import (
	"slices"

	"ordeal/internal/proto/ordealpb"
	"ordeal/internal/version"
	"ordeal/internal/xslices"
)

// A store cannot tell by itself whether it has restarted on an older copy of its disk. On such a copy,
// it could elect, or follow, a leader that lacks a write which it had acknowledged. Only PD and the
// store's peers know how far the disk had come, and each of their packets says so; see package
// watermark. A restarted store therefore takes no part in Raft until PD has registered it, or all stores
// with which it shares a region have responded. A whole cluster can thus restart without PD, and a
// majority of the stores with it.

// rejoin holds a restarted store back until its disk is known to be the latest.
type rejoin struct {
	*shared
	// isWaiting is set until the disk is confirmed.
	isWaiting bool `restart:"volatile"`
	// awaited lists the stores that have yet to respond. If it is empty at first, only PD can confirm.
	awaited []uint64 `restart:"volatile"`
}

// load starts the wait of a store that has loaded its peers.
func (s *rejoin) load() {
	// Older cluster versions have no watermarks.
	s.isWaiting = s.store().isAdmitted() && s.store().ClusterVersion() >= version.V5
	others := map[uint64]bool{s.cfg.StoreID: true}
	for _, p := range s.sortedPeers {
		for _, m := range p.region.GetPeers() {
			if !others[m.GetStoreId()] {
				others[m.GetStoreId()] = true
				s.awaited = append(s.awaited, m.GetStoreId())
			}
		}
	}
}

// IsRejoining reports whether the store has restarted, and still waits for PD or its peers to confirm
// that its disk is no older copy.
func (s *Store) IsRejoining() bool { return s.rejoin.isWaiting }

// queryPeers asks the awaited stores for a response. It is called at the start, and at every tick.
func (s *rejoin) queryPeers() {
	if !s.isWaiting {
		return
	}
	for _, id := range s.awaited {
		s.hibernator.sendAlive(id, false /* answer */)
	}
}

// onAlive handles a liveness message, whose packet has passed the check of the watermark. An echo shows
// that the packet was not delayed since before the restart.
func (s *rejoin) onAlive(a *ordealpb.StoreAlive) {
	if !s.isWaiting || a.GetEchoNonce() != s.env.Nonce || !slices.Contains(s.awaited, a.GetStoreId()) {
		return
	}
	s.awaited = xslices.Without(s.awaited, a.GetStoreId())
	if len(s.awaited) == 0 {
		s.confirm()
	}
}

// confirm ends the wait. The watermark rises at once, and PD learns of that, so that any copy from
// before this start is known to be older even if the store stops again soon.
func (s *rejoin) confirm() {
	if !s.isWaiting {
		return
	}
	s.isWaiting = false
	s.awaited = nil
	for _, p := range s.sortedPeers {
		if p.group.HasOutput() {
			s.store().markReady(p)
		}
	}
	s.watermarks.OnStarted()
	s.store().saveWatermarks()
	s.turn.whenDurable(s.pd.heartbeatSoon)
}
