package store

import "ordeal/internal/kv/engine"

const (
	// reclaimDivisor makes a store nearly full if less than 1/reclaimDivisor of its capacity
	// is available. The store thus reclaims space while a compaction of its largest tables still
	// fits.
	reclaimDivisor = 100
	// fewRequestsPerTick is the average number of requests up to which a store needs no caches.
	fewRequestsPerTick = 5
)

// reclaim periodically lets the engine free space and memory. It is called on every tick.
func (s *operations) reclaim() {
	period := uint64(s.cfg.ReclaimTicks)
	due := s.ticks%period == 0
	if !due && s.ticks%uint64(s.cfg.StoreHeartbeatTicks) != 0 {
		return
	}

	// The store reclaims space well before it has to reject writes.
	wanted := max(s.cfg.ReserveBytes, s.cfg.CapacityBytes/reclaimDivisor)
	demand := engine.Demand{LowSpace: s.space.availableBytes() < wanted}
	if due {
		demand.FewReads = s.admitted <= fewRequestsPerTick*period
		s.admitted = 0
	}
	if due || demand.LowSpace {
		s.eng.Reclaim(demand)
	}
}
