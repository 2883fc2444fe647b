package invariants

import (
	"ordeal/internal/event"
)

var checkLeader = property("two leaders in one term",
	"A region has at most one leader in a term: each voter votes once a term, and does not forget it.")

// termsMax is the number of recent terms whose leaders are remembered per region.
const termsMax = 256

func watchLeaders(v *Observer) {
	v.Elected.On(func(e event.Elected) {
		v.countCheck(checkLeader)
		if first, since := v.region(e.Region).leaders.put(e.Term, e.Store, termsMax, v.clock()); first != e.Store {
			v.fail(checkLeader,
				eventAt(since, "store %d was elected leader of region %d in term %d", first, e.Region, e.Term),
				v.eventNow("store %d was elected leader of region %d in term %d as well", e.Store, e.Region, e.Term))
		}
	})
}
