package invariants

import (
	"ordeal/internal/event"
	"ordeal/internal/proto/metapb"
	"ordeal/internal/proto/region"
	"ordeal/world"
)

var checkQuorum = property("membership change without a quorum",
	"A membership change leaves a majority of voters that answer.")

// silenceMax is how many election timeouts of silence make a peer count as unreachable: a leader may have checked just
// before the first of them was over.
const silenceMax = 2

// Without a majority that answers nothing can be committed any more, not even the change back.

func watchConfChangeQuorum(v *Observer) {
	v.ConfChangeProposed.On(func(e event.ConfChangeProposed) {
		if v.View == nil || v.mayLeaveQuorum(e.Before, e.After) {
			return
		}
		halves := []*metapb.Region{e.After}
		if region.Joint(e.After) {
			halves = append(halves, e.Before) // it takes a majority of both
		}
		for _, r := range halves {
			silent, voters := 0, region.Voters(r)
			for _, m := range r.GetPeers() {
				if world.NodeID(m.GetStoreId()) != e.Store && region.Votes(m) &&
					v.View.Silence(e.Store, r.GetId(), m.GetId()) >= silenceMax {
					silent++
				}
			}
			v.countCheck(checkQuorum)
			if voters-silent <= voters/2 {
				v.fail(checkQuorum, earlier("%d voters of region %d had been silent for long", silent, r.GetId()),
					v.eventNow("its leader on store %d proposed a change that leaves %d voters, those included", e.Store, voters))
			}
		}
	})
}

// mayLeaveQuorum says whether a change is allowed however few voters answer. Leaving a joint configuration is, and so is
// the second voter of a region that had one, which is never there yet. PD's new members have no vote, and may join.
func (v *Observer) mayLeaveQuorum(before, after *metapb.Region) bool {
	if v.parent != nil {
		return len(before.GetPeers()) < len(after.GetPeers())
	}
	return region.Joint(before) || region.Voters(before) == 1 && !region.Joint(after)
}
