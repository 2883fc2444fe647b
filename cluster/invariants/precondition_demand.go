package invariants

import (
	"ordeal/internal/event"
	"ordeal/internal/phrase"
	"ordeal/internal/proto/ordealpb"
)

// Stores repeat their requests, and most facts reach a store in several ways. A store that ignores one
// kind of message is therefore only slow, until a fault closes the other ways. But a store acts on a
// message in the turn in which it arrives. The model notes what each message demands, given the state in
// which it finds the store, and checks that at the end of the turn. Faults of the network cannot excuse
// the store, since neither the arrival nor the result depends on them.

// turnLog holds the demands and the output of one turn of a store.
type turnLog struct {
	demands []demand
	// dropped is true if a Raft group or a failpoint has refused an operation.
	dropped bool
	// mayBeBusy is true if the offer of a snapshot has found other snapshots in its way.
	mayBeBusy bool
	// busyUntil is the value of streams.busyUntil that the turn's requests justify, or 0.
	busyUntil uint64

	// The remaining fields hold the messages that the turn has sent, once it has ended.
	notices []*ordealpb.RaftMessage
	queries []*ordealpb.MergeQuery
	answers []*ordealpb.MergeAnswer
	acks    []*ordealpb.SnapshotAck
}

// demand is a condition that must hold at the end of a turn.
type demand struct {
	check  *check
	region uint64
	// cause completes the sentence "the store ...".
	cause string
	// objection returns the way in which the store has missed the demand, or "".
	objection func() string
}

// demand adds a demand to the current turn.
func (s *storeModel) demand(c *check, region uint64, cause string, objection func() string) {
	s.current.demands = append(s.current.demands, demand{check: c, region: region, cause: cause, objection: objection})
}

// when returns text if a condition holds, and "" otherwise.
func when(condition bool, text string) string {
	if condition {
		return text
	}
	return ""
}

// unless returns text if a condition does not hold, and "" otherwise.
func unless(condition bool, text string) string { return when(!condition, text) }

// watchDemands collects the output of each turn, and checks its demands.
func (pc *preconditions) watchDemands() {
	event.On(&pc.OperationDropped, func(e event.OperationDropped) { pc.stores[e.Store].current.dropped = true })
	event.On(&pc.PacketSent, func(e event.PacketSent) {
		t := &pc.stores[e.Store].current
		for _, m := range e.Packet.GetRaft() {
			if m.GetIsTombstone() {
				t.notices = append(t.notices, m)
			}
		}
		t.queries = append(t.queries, e.Packet.GetMergeQueries()...)
		t.answers = append(t.answers, e.Packet.GetMergeAnswers()...)
		t.acks = append(t.acks, e.Packet.GetSnapshotAcks()...)
	})
	event.On(&pc.Load, func(e event.Load) {
		s := pc.stores[e.Store]
		if s == nil {
			return
		}
		pc.demandMergeSteps(s)
		for _, d := range s.current.demands {
			pc.countCheck(d.check)
			// A store whose disk is stalled holds back the messages that need a sync.
			if objection := d.objection(); objection != "" && !e.DiskStalled {
				pc.fail(d.check,
					untimedEvent("in %s, %s %s", phrase.Region(d.region), phrase.Store(e.Store), d.cause),
					pc.eventNow("at the end of that turn, %s", objection))
			}
		}
		s.streams.busyUntil = max(s.streams.busyUntil, s.current.busyUntil)
		s.current = turnLog{}
	})
}
