package state

import (
	"ordeal/internal/kv/event"
	"ordeal/internal/kv/proto/wire"
	"ordeal/pd"
	"ordeal/raft"
)

// eventCounts counts what the nodes do, for runs.Summary.Counts. A new topic, message or
// operator is counted without a change here.
type eventCounts struct {
	// counters is keyed by a group and a name, such as "store event Elected".
	counters map[kindOfEvent]*uint64
}

// kindOfEvent is the key of a counter. Its parts are not joined for each event.
type kindOfEvent struct{ group, name string }

// countEvents starts to count the events on the buses of the stores and of PD.
func countEvents(stores *event.Bus, pds *pd.Events) *eventCounts {
	c := &eventCounts{counters: map[kindOfEvent]*uint64{}}
	event.CountAll(stores, func(name string) *uint64 { return c.counter("store event", name) })
	event.CountAll(pds, func(name string) *uint64 { return c.counter("PD event", name) })

	event.On(&stores.MessageSent, func(e event.PeerMessage) {
		if m, ok := e.Raft.(*raft.Message); ok && m != nil {
			*c.counter(groupOf(m), m.GetType().String())++
		}
	})
	event.On(&stores.PDRequestSent, func(e event.PDRequestSent) {
		*c.counter("request to PD", wire.BodyName(e.Request))++
	})
	event.On(&pds.OperatorStarted, func(e pd.OperatorStarted) { *c.counter("PD operator", string(e.Operator.Kind))++ })
	return c
}

// groupOf returns the group of a Raft message. The heartbeats that confirm reads have a context,
// and would otherwise hide the periodic ones.
func groupOf(m *raft.Message) string {
	if len(m.GetContext()) > 0 {
		return "store message with a context"
	}
	return "store message"
}

// counter returns the counter of a kind of event.
func (c *eventCounts) counter(group, name string) *uint64 {
	kind := kindOfEvent{group: group, name: name}
	n := c.counters[kind]
	if n == nil {
		n = new(uint64)
		c.counters[kind] = n
	}
	return n
}

// Counts returns the number of events and messages of each kind. It includes the topics without an
// event.
func (ob *Observer) Counts() map[string]uint64 {
	counts := map[string]uint64{}
	//tidy:maporder the result is a map
	for kind, n := range ob.counts.counters {
		counts[kind.group+" "+kind.name] = *n
	}
	return counts
}
