package invariants

import (
	"ordeal/internal/event"
	"ordeal/internal/phrase"
)

var checkMergeEnds = newCheck("merge is stuck",
	"A region that is frozen for a merge is promptly merged or unfrozen.")

// MergeMax is the number of election timeouts that a merge may take. The target's leader may be
// transferring leadership or searching for the source's leader, and a target that cannot commit the
// merge needs two timeouts to report that.
const MergeMax = 15

func init() { register(watchMergeEnds) }

// watchMergeEnds checks that a region does not stay frozen while the cluster is healthy and the
// leaders of the source and the target are available and can reach each other.
func watchMergeEnds(ob *Observer) {
	type merge struct {
		region uint64
		// version distinguishes the merges of a region.
		version uint64
		target  uint64
	}
	since := durationTracker[merge]{}
	ob.polled.On(func(ps *pollState) {
		if !ps.Healthy() {
			return
		}
		for _, g := range ps.groups {
			if leader, _ := g.leader(); !leader.Merging {
				continue
			}
			source, sourceAvailable := ps.availableLeader(g)
			target, targetAvailable := ps.availableLeader(ps.group(source.MergeTarget))
			if !sourceAvailable || !targetAvailable {
				continue
			}
			connected := ps.canRoundTrip(source.Store, target.Store, source.MergeTarget, event.MessageOther) &&
				ps.canRoundTrip(target.Store, source.Store, g.region, event.MessageOther)
			if !connected {
				continue
			}
			ob.countCheck(checkMergeEnds)
			version := source.Region.GetRegionEpoch().GetVersion()
			elapsed := since.observe(ps, merge{region: g.region, version: version, target: source.MergeTarget})
			if elapsed > MergeMax*ob.Limits.Election {
				ob.fail(checkMergeEnds,
					eventAt(ob.timeAgo(elapsed), "%s was frozen for a merge into %s",
						phrase.Region(g.region), phrase.Region(source.MergeTarget)),
					ob.eventNow("the region is still frozen, although both regions have a leader and a quorum; "+
						"its leader is on %s", phrase.Store(source.Store)))
			}
		}
	})
}
