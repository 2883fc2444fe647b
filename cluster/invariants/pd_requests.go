package invariants

import (
	"slices"

	"ordeal/internal/event"
	"ordeal/internal/phrase"
	"ordeal/world"
)

// A delayed response may reach a store that has since restarted. The store must not mistake it for
// the response to a new request, so request IDs must be unique across restarts. Such a delayed
// response is rare, so this invariant checks the IDs directly.

var checkRequestID = newCheck("request ID reused after a restart",
	"A store never mistakes the response to a request from before its restart for the response to a new one.")

// incarnationsMax is the number of recent incarnations that are remembered per store.
const incarnationsMax = 64

// requestIDRange is the range of consecutive request IDs that one incarnation of a store used.
// Both ends are inclusive.
type requestIDRange struct {
	first uint64
	last  uint64
}

func init() { register(watchPDRequests) }

// watchPDRequests checks that the first ID of each incarnation lies outside the ranges of the
// earlier ones.
func watchPDRequests(ob *Observer) {
	all := map[world.NodeID][]requestIDRange{} // one range per incarnation
	event.On(&ob.PDRequestSent, func(e event.PDRequestSent) {
		ob.countCheck(checkRequestID)
		ranges := all[e.Store]
		// An ID that does not follow the previous one starts the range of a new incarnation.
		if n := len(ranges); n > 0 && ranges[n-1].last+1 == e.ID {
			ranges[n-1].last = e.ID
			return
		}
		if slices.ContainsFunc(ranges, func(q requestIDRange) bool { return q.first <= e.ID && e.ID <= q.last }) {
			ob.fail(checkRequestID,
				untimedEvent("%s sent PD a request with ID %d and restarted", phrase.Store(e.Store), e.ID),
				ob.eventNow("the store reused the ID for a new request, "+
					"so it would accept a late response to the old request"))
		}
		all[e.Store] = appendBounded(ranges, requestIDRange{first: e.ID, last: e.ID}, incarnationsMax)
	})
}

var checkPDPolling = newCheck("store polls PD on every tick",
	"A store spaces out its lookups of a region, so that an outage of many regions does not overload PD.")

// pollingTicksMax is the number of consecutive ticks in which a store may look up one region. Each
// reason for a lookup recurs only after many ticks, but different reasons may follow each other.
const pollingTicksMax = 8

func init() { register(watchPDPolling) }

// watchPDPolling checks that no store looks up the same region in every tick.
func watchPDPolling(ob *Observer) {
	// streaks holds the lookups of a store's latest two ticks. Its maps give, for each region, the
	// number of consecutive ticks with a lookup.
	type streaks struct {
		tick     uint64
		current  map[uint64]int
		previous map[uint64]int
	}
	all := map[world.NodeID]streaks{}
	event.On(&ob.PDRequestSent, func(e event.PDRequestSent) {
		if e.Lookup == 0 {
			return
		}
		ob.countCheck(checkPDPolling)
		s, known := all[e.Store]
		if !known || e.Tick != s.tick {
			next := streaks{tick: e.Tick, current: map[uint64]int{}}
			if e.Tick == s.tick+1 {
				next.previous = s.current
			}
			s = next
			all[e.Store] = s
		}
		s.current[e.Lookup] = s.previous[e.Lookup] + 1
		if s.current[e.Lookup] > pollingTicksMax {
			ob.fail(checkPDPolling,
				untimedEvent("%s looked up %s in each of %d ticks",
					phrase.Store(e.Store), phrase.Region(e.Lookup), pollingTicksMax),
				ob.eventNow("the store repeated the lookup in the next tick"))
		}
	})
}
