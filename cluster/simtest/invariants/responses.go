package invariants

import (
	"maps"
	"slices"

	"ordeal/internal/kv/event"
	"ordeal/internal/phrase"
	"ordeal/world"
)

var checkResponse = newCheck("request without a response",
	"A running store responds to each request once, at the latest when the request times out.")

// responseSlackElections is the time by which a timeout may be late, in election timeouts.
const responseSlackElections = 2

// callKey identifies a client's call.
type callKey struct {
	from world.Addr
	call world.CallID
}

// openCalls tracks the requests that a store has received since its last start.
type openCalls struct {
	event.Configured
	// ticks is the store's logical clock.
	ticks uint64
	// count is the number of requests minus the number of responses.
	count int
	// received holds the tick at which each request without a response arrived.
	received map[callKey]uint64
}

func init() { register(watchResponses) }

// watchResponses matches the stores' responses with their requests. Clients would not notice a
// missing response, because the network may lose any.
func watchResponses(ob *Observer) {
	stores := map[world.NodeID]*openCalls{}
	event.On(&ob.Configured, func(e event.Configured) {
		stores[e.Store] = &openCalls{Configured: e, received: map[callKey]uint64{}}
	})
	event.On(&ob.TurnEnded, func(e event.TurnEnded) {
		s := stores[e.Store]
		s.record(e)
		ob.countCheck(checkResponse)
		if s.count != e.Pending {
			ob.fail(checkResponse,
				untimedEvent("%s received %d more requests than it sent responses", phrase.Store(e.Store), s.count),
				ob.eventNow("the store has %d pending requests", e.Pending))
			s.count = e.Pending
		}
	})
	event.On(&ob.Ticked, func(e event.Ticked) {
		s := stores[e.Store]
		s.ticks++
		if s.ticks%s.ElectionTicks != 0 {
			return
		}
		if age := s.longestWait(); age > s.RequestTicksMax+responseSlackElections*s.ElectionTicks {
			ob.fail(checkResponse,
				untimedEvent("%s received a request, which times out within %d ticks",
					phrase.Store(e.Store), s.RequestTicksMax),
				ob.eventNow("the store has not responded after %d ticks", age))
		}
	})
}

// record records the requests and responses of a turn.
func (s *openCalls) record(e event.TurnEnded) {
	for i := range e.Input {
		if in := &e.Input[i]; in.Kind == world.EventRequest {
			s.count++
			s.received[callKey{from: in.From, call: in.Call}] = s.ticks
		}
	}
	for _, reply := range e.Replies {
		s.count--
		delete(s.received, callKey{from: reply.To, call: reply.Call})
	}
}

// longestWait returns the age of the oldest request without a response, in ticks.
func (s *openCalls) longestWait() uint64 {
	if len(s.received) == 0 {
		return 0
	}
	return s.ticks - slices.Sorted(maps.Values(s.received))[0]
}
