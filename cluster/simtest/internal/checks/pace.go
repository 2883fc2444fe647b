package checks

import (
	"slices"

	"ordeal/cluster/simtest/internal/state"
	"ordeal/internal/event"
	"ordeal/internal/phrase"
	"ordeal/raft"
	"ordeal/world"
)

var checkPace = state.NewCheck("store reacts at an unbounded rate",
	"Unless a client or another node prompts them, the peers of a store wake, campaign and report to PD "+
		"at a bounded rate.")

const (
	// unpacedWakesMax is the number of wake-ups in one tick that may bypass the store's pacer, such as
	// those for the budget of the logs.
	unpacedWakesMax = 2
	// campaignElections is the number of election timeouts whose admissions by the pacer can result in
	// campaigns during a single one. An election timer runs for up to two of them.
	campaignElections = 3
)

// paceMeter counts the reactions of stores in a cluster whose regions neither split nor merge. It
// measures time in the ticks of each store, which an overload slows down.
type paceMeter struct {
	state.Script
	stores map[world.NodeID]*storePace
	// isStopped is set once the events are to be ignored.
	isStopped bool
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
}

// WatchPace checks the rates of the stores' reactions until stop is called.
func WatchPace(sc state.Script) (stop func()) {
	m := &paceMeter{Script: sc, stores: map[world.NodeID]*storePace{}}
	bus := sc.Observer.Stores
	event.On(&bus.Ticked, m.onTick)
	event.On(&bus.PacketReceived, m.onPacket)
	event.On(&bus.RequestStarted, func(e event.RequestStarted) { m.of(e.Store).isPrompted = true })
	event.On(&bus.Woke, func(e event.Hibernation) {
		if s := m.of(e.Store); !s.isPrompted {
			s.turnWakes++
		}
	})
	event.On(&bus.TurnEnded, m.onTurnEnd)

	// A campaign begins with requests for pre-votes, unless a transfer has prompted it.
	event.On(&bus.MessageSent, func(e event.PeerMessage) {
		if msg, _ := e.Raft.(*raft.Message); raft.IsPreVote(msg) {
			m.of(e.Store).preVotes++
		}
	})

	event.On(&bus.RegionReported, func(e event.RegionReported) { m.of(e.Store).reports++ })
	event.On(&bus.Elected, func(e event.Elected) { m.of(e.Store).reports-- })
	event.On(&bus.RegionChanged, func(e event.RegionChanged) { m.of(e.Store).reports-- })
	event.On(&bus.Hibernated, func(e event.Hibernation) {
		if e.Leader {
			m.of(e.Store).reports--
		}
	})
	return func() { m.isStopped = true }
}

// of returns the counts of a store.
func (m *paceMeter) of(store world.NodeID) *storePace {
	if m.stores[store] == nil {
		m.stores[store] = &storePace{}
	}
	return m.stores[store]
}

// onPacket records what a packet may prompt. A liveness message concerns no single region, and a
// command of PD may request a report.
func (m *paceMeter) onPacket(e event.PacketReceived) {
	s := m.of(e.Store)
	s.isPrompted = e.Packet.GetAlive() == nil || len(e.Packet.GetRaft()) > 0
	if e.Packet.GetPd().GetRegionHeartbeat() != nil {
		s.reports--
	}
}

// onTurnEnd counts the turn's wake-ups, unless a sync has completed in it. That prompts the peers whose
// writes it covers.
func (m *paceMeter) onTurnEnd(e event.TurnEnded) {
	s := m.of(e.Store)
	if !slices.ContainsFunc(e.Input, func(in world.Event) bool { return in.Kind == world.EventSynced }) {
		s.wakes += s.turnWakes
	}
	s.turnWakes = 0
}

// onTick checks the counts of the tick that has ended, and of the window if that ends too.
func (m *paceMeter) onTick(e event.Ticked) {
	if m.isStopped {
		return
	}
	s, cfg := m.of(e.Store), &m.Knobs.Store
	m.verify(e.Store, s.wakes, cfg.WakesPerTick+unpacedWakesMax, "woke %d peers in one tick")
	s.wakes = 0
	s.isPrompted = false

	s.ticks++
	if s.ticks < cfg.ElectionTicks {
		return
	}
	paced := s.ticks * cfg.WakesPerTick
	// A region has one voter more while a replica moves.
	preVotes := campaignElections * paced * m.Config.Replicas
	m.verify(e.Store, s.preVotes, preVotes, "requested %d pre-votes in one election timeout")

	// Each leader reports once per interval. The window may include both ends of one, and reports
	// that were delayed by as much as the window lasts.
	regions := len(m.Cluster.PD().Regions())
	awake := regions * (s.ticks/cfg.RegionHeartbeatTicks + 1)
	hibernating := regions * 2 * s.ticks / cfg.HibernateReportTicks
	m.verify(e.Store, s.reports, paced+awake+hibernating, "sent %d reports to PD in one election timeout")
	*s = storePace{}
}

// verify reports a violation if count exceeds bound. format describes the count, as a predicate.
func (m *paceMeter) verify(store world.NodeID, count, bound int, format string) {
	m.CountChecks(checkPace, 1)
	if count > bound && !m.isStopped {
		m.isStopped = true
		m.Violate(checkPace, "unprompted, %s %s; the bound is %d",
			phrase.Store(store), phrase.Format(format, count), bound)
	}
}
