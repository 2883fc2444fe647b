package store

import (
	"time"

	"ordeal/raft"
)

// newLeases is what the groups of a store know of its clock, or nil if there are no leases. The numbers are explained
// at raft.Leases.
func newLeases(cfg Config) *raft.Leases {
	if !cfg.LeaseReads {
		return nil
	}
	promise := cfg.promise()
	if cfg.LeasePromise > 0 {
		promise = cfg.LeasePromise
	}
	length := time.Duration(float64(promise) / (1 + cfg.ClockDrift))
	if cfg.QuorumReads {
		length = 0
	}
	return &raft.Leases{Length: length, Promise: uint64(cfg.ElectionTicks)}
}

// promise is for how long a peer certainly gives no votes after it has answered a heartbeat.
func (c Config) promise() time.Duration { return time.Duration(c.ElectionTicks-1) * c.TickInterval }

// setClock tells the groups the time of the turn.
func (s *Store) setClock() {
	if s.leases == nil {
		return
	}
	s.leases.Now, s.leases.Ticks = s.now, s.ticks
	if !s.booted {
		s.leases.NoVotesUntil = s.leases.Promise - 1 // the first tick comes after a whole interval
	}
}
