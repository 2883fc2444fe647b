package invariants

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"ordeal/internal/event"
	"ordeal/internal/proto/metapb"
	"ordeal/world"
)

var checkUnserved = property("region takes no writes",
	"Whenever a majority of a region's voters can reach each other, it soon takes writes.")

const (
	// stalledWritesMax is how many election timeouts a region may take no writes for that clients ask for. It may need as many
	// as LeaderlessMax to elect a leader; that one may then try to hand over, which takes up to one, twice as a rule.
	stalledWritesMax = LeaderlessMax + 4
	// askedWithin is how long after a refusal a client is taken to want the same still: it waits for less than that.
	askedWithin = 500 * time.Millisecond
)

// A region may have a leader that is of no use to clients: it refuses their writes, or lets them wait.

func watchStalledWrites(v *Observer) {
	// wanted is since when clients want writes of a region that it does not take; refused is the last refusal, and why it
	// was given.
	type wanted struct {
		since, refused world.Time
		why            string
	}
	all := map[uint64]wanted{}
	v.WriteAnswered.On(func(e event.WriteAnswered) {
		if e.Refused == nil {
			delete(all, e.Region)
		} else if e.Refused.GetServerIsBusy() != nil { // else the client has asked the wrong store
			w, known := all[e.Region]
			if !known {
				w.since = v.clock()
			}
			w.refused, w.why = v.clock(), e.Refused.GetMessage()
			all[e.Region] = w
		}
	})
	v.look.On(func(c *sight) {
		next := map[uint64]wanted{}
		for _, g := range c.groups {
			leader, able := c.writable(g)
			w, known := all[g.region]
			if !able || leader.Waiting == 0 && (w.refused == 0 || c.at.Sub(w.refused) > askedWithin) {
				continue // or nobody wants anything
			}
			if !known {
				w.since = c.at
			}
			next[g.region] = w
			v.countCheck(checkUnserved)
			if lasts := c.at.Sub(w.since); lasts > stalledWritesMax*v.Limits.Election {
				v.fail(checkUnserved, eventAt(v.before(lasts), "region %d had pending writes and a connected majority", g.region),
					v.eventNow("it has committed none since: %s", whyStalled(leader, w.why)))
			}
		}
		all = next
	})
}

func whyStalled(leader event.Peer, refusal string) string {
	now := "it has no leader"
	if leader.Leader {
		now = fmt.Sprintf("store %d leads it", leader.Store)
	}
	return now + "; " + cmp.Or(refusal, "writes wait there")
}

// writable says whether a region could take writes, and who leads it, if anyone: a majority of its voters is well, and
// follows its leader or would elect one. Where messages get lost, no region counts. Nor does one that is frozen for a merge,
// or whose leader's disk is nearly full: that one refuses what would take more room, and nobody takes over.
func (c *sight) writable(g group) (leader event.Peer, able bool) {
	if !c.LinksHealthy() || slices.ContainsFunc(g.peers, func(p event.Peer) bool { return p.Merging }) {
		return leader, false
	}
	if leader, able = c.working(g); able {
		return leader, !c.Machine(leader.Store).DiskLow
	}
	return event.Peer{}, slices.ContainsFunc(g.peers, func(p event.Peer) bool {
		return c.wouldWin(p, g.peers, func(q event.Peer, m *metapb.Peer) bool {
			// Who needs a snapshot may vote, but acknowledges no entries before it has got that.
			return c.Machine(q.Store).Healthy && c.mayVote(q, m) && q.Last >= p.Truncated &&
				c.roundTrip(p.Store, q.Store, g.region, event.MessageLog)
		})
	})
}
