package invariants

import (
	"ordeal/internal/event"
	"ordeal/world/phrase"
)

var checkMergeEnds = newCheck("merge is stuck",
	"A region that is frozen for a merge is promptly merged or unfrozen.")

// MergeMax is the number of election timeouts that a merge may take. The target's leader may be
// transferring leadership or searching for the source's leader, and a target that cannot commit the
// merge needs two timeouts to report that.
const MergeMax = 15

// watchMergeEnds checks that a region does not stay frozen while the cluster is healthy and the
// leaders of the source and the target are available and can reach each other.
func watchMergeEnds(v *Observer) {
	type merge struct{ region, version, into uint64 } // the version distinguishes a region's merges
	since := durationTracker[merge]{}
	v.polled.On(func(c *pollState) {
		if !c.Healthy() {
			return
		}
		leaders := c.availableLeaders()
		for _, g := range c.groups {
			source, ok := leaders[g.region]
			target, there := leaders[source.MergeTarget]
			if !ok || !source.Merging || !there {
				continue
			}
			connected := c.canRoundTrip(source.Store, target.Store, source.MergeTarget, event.MessageOther) &&
				c.canRoundTrip(target.Store, source.Store, g.region, event.MessageOther)
			if !connected {
				continue
			}
			v.countCheck(checkMergeEnds)
			version := source.Region.GetRegionEpoch().GetVersion()
			elapsed := since.observe(c, merge{region: g.region, version: version, into: source.MergeTarget})
			if elapsed > MergeMax*v.Limits.Election {
				v.fail(checkMergeEnds,
					eventAt(v.timeAgo(elapsed), "%s was frozen for a merge into %s",
						phrase.Region(g.region), phrase.Region(source.MergeTarget)),
					v.eventNow("the region is still frozen, although both regions have a leader and a quorum; "+
						"its leader is on %s", phrase.Store(source.Store)))
			}
		}
	})
}
