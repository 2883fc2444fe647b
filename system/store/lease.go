package store

import (
	"time"

	"ordeal/raft"
)

// newLeases returns the lease state shared by a store's groups, or nil if leases are disabled. See
// raft.Leases for the derivation.
func newLeases(cfg Config) *raft.Leases {
	if !cfg.LeaseReads {
		return nil
	}
	promise := cfg.maxLeasePromise()
	if cfg.LeasePromise > 0 {
		promise = cfg.LeasePromise
	}
	// Shorten the lease so that it ends before the promise, even if the leader's clock is slow.
	length := time.Duration(float64(promise) / (1 + cfg.ClockDrift))
	if cfg.QuorumReads {
		length = 0
	}
	return &raft.Leases{Length: length, Promise: uint64(cfg.ElectionTicks)}
}

// maxLeasePromise returns the guaranteed time for which a peer withholds votes after responding to
// a heartbeat. It is one tick less than the election timeout, because the first tick may follow the
// heartbeat at once.
func (c Config) maxLeasePromise() time.Duration {
	return time.Duration(c.ElectionTicks-1) * c.TickInterval
}

// setClock passes the current turn's time to the groups. In the first turn, it also makes them
// withhold votes, because the store may have made promises before it restarted. A store that was never
// admitted has made none.
func (s *Store) setClock() {
	if s.leases == nil {
		return
	}
	s.leases.Now = s.now
	s.leases.Ticks = s.ticks
	if !s.started && s.isAdmitted() {
		s.leases.NoVotesUntil = s.leases.Promise - 1 // the first tick follows a full interval
	}
}
