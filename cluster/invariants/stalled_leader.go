package invariants

import (
	"slices"
	"time"

	"ordeal/internal/event"
	"ordeal/internal/proto/metapb"
	"ordeal/world"
)

var checkStalledLeader = newCheck("leader with a stalled disk does not step down",
	"A leader whose disk is stalled steps down.")

// StalledLeaderMax is the number of election timeouts that a leader with a stalled disk may remain
// leader: four to wait for the disk, plus the time to elect another peer.
const StalledLeaderMax = LeaderlessMax + 4

func watchStalledLeaders(v *Observer) {
	type leadership struct {
		region, term uint64
		leader       world.NodeID
	}
	since := durationTracker[leadership]{}
	v.polled.On(func(c *pollState) {
		if !c.OnlyDisksFail() {
			return
		}
		isHealthy := func(p event.Peer, _ *metapb.Peer) bool {
			on := c.Machine(p.Store)
			return p.Initialized && !p.Hibernating && !on.Blocked && !on.DiskFails
		}
		up := time.Duration(c.at) // a store that has just started withholds its vote for a while
		for _, p := range c.peers {
			up = min(up, c.Machine(p.Store).Uptime)
		}
		for _, g := range c.groups {
			// Only consider leaders that are unable to apply some of their entries.
			top, led := g.leader()
			if !led || top.Hibernating || top.Applied == top.Last || !c.Machine(top.Store).DiskStalls {
				continue
			}
			i := slices.IndexFunc(g.peers, func(p event.Peer) bool {
				return p.Store != top.Store && c.wouldWin(p, g.peers, isHealthy)
			})
			if i < 0 {
				continue
			}
			v.countCheck(checkStalledLeader)
			elapsed := min(since.observe(c, leadership{g.region, top.Term, top.Store}), up)
			if elapsed > StalledLeaderMax*v.Limits.Election {
				v.fail(checkStalledLeader,
					eventAt(v.timeAgo(elapsed), "the disk of store %d, which leads region %d, stalled", top.Store, g.region),
					v.eventNow("the store is still leader but cannot write; store %d could be elected", g.peers[i].Store))
			}
		}
	})
}
