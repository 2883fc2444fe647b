package invariants

import (
	"slices"

	"ordeal/internal/event"
)

// An answer that was under way for long may reach a store that was restarted meanwhile. It must not pass for the answer to
// a new question, so no two questions have one id. Whether an old answer ever comes is luck.

var checkAsked = property("request id reused after a restart",
	"A store takes an answer only for that to its own question, whatever it asked before it was restarted.")

// livesMax is how many of its latest lives a shard of a store is remembered for.
const livesMax = 64

// asker is a shard of a store, questions are the ids that it gave in one life, which follow each other.
type (
	asker     struct{ store, shard uint64 }
	questions struct{ first, last uint64 }
)

func watchPDRequests(v *Observer) {
	all := map[asker][]questions{} // by lives
	v.PDRequestSent.On(func(e event.PDRequestSent) {
		v.countCheck(checkAsked)
		who := asker{uint64(e.Store), uint64(e.Shard)}
		lives := all[who]
		if n := len(lives); n > 0 && lives[n-1].last+1 == e.ID {
			lives[n-1].last = e.ID
			return
		}
		if slices.ContainsFunc(lives, func(q questions) bool { return q.first <= e.ID && e.ID <= q.last }) {
			v.fail(checkAsked,
				earlier("store %d sent PD a request with id %d, and restarted", e.Store, e.ID),
				v.eventNow("it used the same id for a new request, so it would accept a late response to the old one"))
		}
		all[who] = append(lives[max(0, len(lives)+1-livesMax):], questions{e.ID, e.ID})
	})
}
