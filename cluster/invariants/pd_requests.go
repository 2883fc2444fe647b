package invariants

import (
	"slices"

	"ordeal/internal/event"
	"ordeal/world"
)

// An answer that was under way for long may reach a store that was restarted meanwhile. It must not pass for the answer to
// a new question, so no two questions have one id. Whether an old answer ever comes is luck.

var checkAsked = property("request id reused after a restart",
	"A store takes an answer only for that to its own question, whatever it asked before it was restarted.")

// livesMax is how many of its latest lives a store is remembered for.
const livesMax = 64

// questions are the consecutive request ids that a store used in one life.
type questions struct{ first, last uint64 }

func watchPDRequests(v *Observer) {
	all := map[world.NodeID][]questions{} // by lives
	v.PDRequestSent.On(func(e event.PDRequestSent) {
		v.countCheck(checkAsked)
		lives := all[e.Store]
		if n := len(lives); n > 0 && lives[n-1].last+1 == e.ID {
			lives[n-1].last = e.ID
			return
		}
		if slices.ContainsFunc(lives, func(q questions) bool { return q.first <= e.ID && e.ID <= q.last }) {
			v.fail(checkAsked,
				earlier("store %d sent PD a request with id %d, and restarted", e.Store, e.ID),
				v.eventNow("it used the same id for a new request, so it would accept a late response to the old one"))
		}
		all[e.Store] = append(lives[max(0, len(lives)+1-livesMax):], questions{e.ID, e.ID})
	})
}
