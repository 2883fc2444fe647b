package invariants

import "ordeal/internal/event"

var checkMergeEnds = property("merge is stuck",
	"A region that is frozen for a merge is promptly merged or unfrozen.")

// MergeMax is the number of election timeouts that a merge may take. The target's leader may be
// transferring leadership or searching for the source's leader, and a target that cannot commit the
// merge needs two timeouts to report that.
const MergeMax = 15

func watchMergeEnds(v *Observer) {
	type merge struct{ region, version, into uint64 } // the version distinguishes a region's merges
	since := durationTracker[merge]{}
	v.polled.On(func(c *pollState) {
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
					eventAt(v.before(lasts), "region %d was frozen for a merge into region %d", g.region, source.Into),
					v.eventNow("it is still frozen, although both regions have a leader and a quorum; its leader is on store %d", source.Store))
			}
		}
	})
}
