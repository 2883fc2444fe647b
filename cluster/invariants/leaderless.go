package invariants

import (
	"slices"
	"time"

	"ordeal/internal/event"
	"ordeal/internal/phrase"
	"ordeal/world"
)

var checkLeaderless = newCheck("region without a leader",
	"A region elects a leader promptly whenever a majority of its voters is available.")

// LeaderlessMax is the number of election timeouts that a region may remain without a leader. A
// peer waits up to two timeouts before it campaigns, and may need several campaigns. The count
// starts after Limits.Late.
const LeaderlessMax = 10

func init() { register(watchLeaderless) }

// watchLeaderless checks that a region does not stay without a leader while the cluster is healthy
// and one of its peers would win an election.
func watchLeaderless(ob *Observer) {
	since := durationTracker[uint64]{}
	ob.polled.On(func(ps *pollState) {
		if !ps.Healthy() {
			return
		}
		for _, g := range ps.groups {
			if slices.ContainsFunc(g.peers, func(p event.Peer) bool { return p.Leader }) {
				continue
			}
			// A restart resets a peer's election timer, so the candidate with the longest uptime
			// counts.
			var candidate world.NodeID
			var up time.Duration
			for _, p := range g.peers {
				if d := ps.Machine(p.Store).Uptime; d > up && ps.wouldWin(p, g.peers, ps.mayVote) {
					candidate = p.Store
					up = d
				}
			}
			if candidate == 0 {
				continue
			}
			ob.countCheck(checkLeaderless)
			leaderless := since.observe(ps, g.region)
			elapsed := min(leaderless, up)
			if elapsed > ob.Limits.Late+LeaderlessMax*ob.Limits.Election {
				ob.fail(checkLeaderless,
					eventAt(ob.timeAgo(elapsed), "%s lost its leader, although a majority could elect another",
						phrase.Region(g.region)),
					ob.eventNow("the region still has no leader after %v; %s could be elected",
						elapsed, phrase.Store(candidate)))
			}
		}
	})
}
