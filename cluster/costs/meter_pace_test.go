package costs_test

import (
	"slices"

	"ordeal/internal/kv/event"
	"ordeal/raft"
	"ordeal/world"
)

// paceMeter measures the peak rates at which stores act without a prompt from a client or another
// node. It counts time in the ticks of each store, which an overload slows down. Splits and merges
// would distort its counts.
type paceMeter struct {
	*script
	stores map[world.NodeID]*storePace
	// peak holds the highest values of any store.
	peak struct{ wakes, preVotes, reports, lookupTicks reading }
}

// storePace holds the counts of one store.
type storePace struct {
	// isPrompted is set while the store handles a request, or a packet that may concern a region.
	isPrompted bool
	// wakes counts the peers that have woken since the last tick, while isPrompted was unset.
	wakes int
	// turnWakes counts those of the current turn, which are not yet part of wakes.
	turnWakes int
	// ticks counts the ticks of the current window, which lasts one election timeout.
	ticks int
	// preVotes counts the requests for pre-votes in the window.
	preVotes int
	// reports counts its region heartbeats, less one for each event that prompts one.
	reports int
	// lookups holds, for each region that the store has looked up in this tick, the number of
	// consecutive ticks with a lookup. lastLookups is the same for the previous tick.
	lookups, lastLookups map[uint64]int
}

func newPaceMeter(s *script) *paceMeter {
	m := &paceMeter{script: s, stores: map[world.NodeID]*storePace{}}
	bus := s.cfg.Store.Events
	event.On(&bus.Ticked, m.onTick)
	event.On(&bus.TurnEnded, m.onTurnEnd)
	event.On(&bus.PacketReceived, m.onPacket)
	event.On(&bus.PDRequestSent, m.onPDRequest)
	event.On(&bus.RequestStarted, func(e event.RequestStarted) { m.of(e.Store).isPrompted = true })
	event.On(&bus.Woke, func(e event.Hibernation) {
		if store := m.of(e.Store); !store.isPrompted {
			store.turnWakes++
		}
	})

	// A campaign begins with requests for pre-votes, unless a transfer has prompted it.
	event.On(&bus.MessageSent, func(e event.PeerMessage) {
		if msg, _ := e.Raft.(*raft.Message); raft.IsPreVote(msg) {
			m.of(e.Store).preVotes++
		}
	})

	event.On(&s.cfg.PD.Events.RegionHeartbeat, func(e event.RegionReported) { m.of(e.Store).reports++ })
	event.On(&bus.Elected, func(e event.Elected) { m.of(e.Store).reports-- })
	event.On(&bus.RegionChanged, func(e event.RegionChanged) { m.of(e.Store).reports-- })
	event.On(&bus.Hibernated, func(e event.Hibernation) {
		if e.Leader {
			m.of(e.Store).reports--
		}
	})
	return m
}

func (m *paceMeter) reset() {
	*m = paceMeter{script: m.script, stores: map[world.NodeID]*storePace{}}
}

func (m *paceMeter) metrics() map[string]metric {
	return map[string]metric{
		"wakes-per-tick":         func() reading { return m.peak.wakes },
		"pre-votes-per-election": func() reading { return m.peak.preVotes },
		"reports-per-election":   func() reading { return m.peak.reports },
		// The consecutive ticks in which a store has looked up the same region at PD.
		"lookup-ticks": func() reading { return m.peak.lookupTicks },
	}
}

// of returns the counts of a store.
func (m *paceMeter) of(store world.NodeID) *storePace {
	if m.stores[store] == nil {
		m.stores[store] = &storePace{lookups: map[uint64]int{}}
	}
	return m.stores[store]
}

// onPacket records what a packet may prompt. A liveness message concerns no single region, and a
// command of PD may request a report.
func (m *paceMeter) onPacket(e event.PacketReceived) {
	store := m.of(e.Store)
	store.isPrompted = e.Packet.GetAlive() == nil || len(e.Packet.GetRaft()) > 0
	if e.Packet.GetPd().GetRegionHeartbeat() != nil {
		store.reports--
	}
}

// onPDRequest counts a lookup of a region.
func (m *paceMeter) onPDRequest(e event.PDRequestSent) {
	if region := e.Request.GetGetRegionById().GetRegionId(); region != 0 {
		store := m.of(e.Store)
		store.lookups[region] = store.lastLookups[region] + 1
		m.peak.lookupTicks.raise(float64(store.lookups[region]), "region %d on s%d", region, e.Store)
	}
}

// onTurnEnd counts the turn's wake-ups, unless a sync has completed in it. A sync prompts the peers
// whose writes it covers.
func (m *paceMeter) onTurnEnd(e event.TurnEnded) {
	store := m.of(e.Store)
	if !slices.ContainsFunc(e.Input, func(in world.Event) bool { return in.Kind == world.EventSynced }) {
		store.wakes += store.turnWakes
	}
	store.turnWakes = 0
}

// onTick records the counts of the tick that has ended, and of the window if that ends too.
func (m *paceMeter) onTick(e event.Ticked) {
	store := m.of(e.Store)
	m.peak.wakes.raise(float64(store.wakes), "on s%d", e.Store)
	store.wakes, store.isPrompted = 0, false
	store.lastLookups, store.lookups = store.lookups, map[uint64]int{}

	if store.ticks++; store.ticks == m.cfg.Store.ElectionTicks {
		m.peak.preVotes.raise(float64(store.preVotes), "on s%d", e.Store)
		m.peak.reports.raise(float64(store.reports), "on s%d", e.Store)
		store.ticks, store.preVotes, store.reports = 0, 0, 0
	}
}
