package invariants

import (
	"ordeal/internal/event"
	"ordeal/internal/phrase"
)

var checkLeader = newCheck("two leaders in one term",
	"A region has at most one election per term: each voter votes once per term and persists its vote.")

// termsMax is the number of recent terms whose leaders are remembered per region.
const termsMax = 256

func init() { register(watchLeaders) }

// watchLeaders checks Raft's Election Safety property. It compares each election with the first one
// that it saw in the same term, among the region's last termsMax terms.
//
// A peer must not win a term twice either, since it could write different entries with the same
// index and term. That includes a sole voter, whose own vote counts only once it is durable.
func watchLeaders(ob *Observer) {
	ob.Elected.On(func(e event.Elected) {
		ob.countCheck(checkLeader)
		leaders := &ob.region(e.Region).leaders
		_, hadLeader := leaders.find(e.Term)
		first, since := leaders.put(e.Term, e.Store, termsMax, ob.clock())
		if hadLeader {
			ob.fail(checkLeader,
				eventAt(since, "%s was elected leader of %s in term %d",
					phrase.Store(first), phrase.Region(e.Region), e.Term),
				ob.eventNow("%s won a second election of %s in term %d",
					phrase.Store(e.Store), phrase.Region(e.Region), e.Term))
		}
	})
}
