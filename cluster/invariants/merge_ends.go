package invariants

import "ordeal/internal/event"

var checkMergeEnds = property("merge does not end",
	"A region that is frozen for a merge is merged or thawed soon.")

// MergeMax is how many election timeouts a merge may take: the target's leader may be transferring leadership, or have to find
// the source's leader, and a target that can't commit the merge needs two to say so.
const MergeMax = 15

func watchMergeEnds(v *Observer) {
	type merge struct{ region, version, into uint64 } // each merge that a region is in has another version
	since := lasting[merge]{}
	v.look.On(func(c *sight) {
		if !c.Healthy() {
			return
		}
		works := map[uint64]event.Peer{}
		for _, g := range c.groups {
			if p, ok := c.working(g); ok {
				works[g.region] = p
			}
		}
		for _, g := range c.groups {
			source, ok := works[g.region]
			target, there := works[source.Into]
			if !ok || !source.Merging || !there || !c.roundTrip(source.Store, target.Store, source.Into, event.MessageOther) ||
				!c.roundTrip(target.Store, source.Store, g.region, event.MessageOther) {
				continue
			}
			v.countCheck(checkMergeEnds)
			lasts := since.see(c, merge{g.region, source.Region.GetRegionEpoch().GetVersion(), source.Into})
			if lasts > MergeMax*v.Limits.Election {
				v.fail(checkMergeEnds,
					eventAt(v.before(lasts), "region %d was frozen to become part of region %d", g.region, source.Into),
					v.eventNow("it is still frozen, though both regions have a leader and a quorum; store %d leads it", source.Store))
			}
		}
	})
}
