package invariants

import (
	"ordeal/internal/kv/event"
	"ordeal/internal/phrase"
	"ordeal/world"
)

var checkIsolatedLeader = newCheck("leader without a quorum does not step down",
	"A leader that loses contact with a majority steps down.")

// An isolated leader can neither commit entries nor confirm reads, yet clients keep contacting it
// and another leader may already exist. The leader must therefore step down, which etcd and TiKV
// call CheckQuorum. A region receives no messages while it hibernates, so this check measures a
// leader's silence from the poll that first observes the silence.

func init() { register(watchIsolatedLeaders) }

// watchIsolatedLeaders checks that no leader is without a majority for more than Limits.Isolated
// ticks. It counts the leader's own ticks, so that a paused store is not accused.
func watchIsolatedLeaders(ob *Observer) {
	// The key includes confVer because a membership change can form a new majority of previously
	// silent peers.
	type leadership struct {
		store   world.NodeID
		region  uint64
		confVer uint64
		term    uint64
	}
	// silence holds the first and the last observed value of TicksSinceQuorum.
	type silence struct {
		first uint64
		last  uint64
		// since is the time of the first observation.
		since world.Time
	}
	all := map[leadership]silence{}
	event.On(&ob.polled, func(ps *pollState) {
		next := map[leadership]silence{}
		for _, p := range ps.peers {
			if p.TicksSinceQuorum == 0 {
				continue
			}
			confVer := p.Region.GetRegionEpoch().GetConfVer()
			key := leadership{store: p.Store, region: p.Region.GetId(), confVer: confVer, term: p.Term}
			previous, known := all[key]
			// A lower count shows that the leader has had contact since the last poll.
			if !known || p.TicksSinceQuorum < previous.last {
				previous.first, previous.since = p.TicksSinceQuorum, ps.at
			}
			next[key] = silence{first: previous.first, last: p.TicksSinceQuorum, since: previous.since}
			ob.countCheck(checkIsolatedLeader)
			if ticks := p.TicksSinceQuorum - previous.first; ticks > ob.Limits.Isolated {
				ob.fail(checkIsolatedLeader,
					ob.onsetEvent(ps.at.Sub(previous.since), "%s, leader of %s in term %d, lost contact with its majority",
						phrase.Store(p.Store), phrase.Region(key.region), p.Term),
					ob.eventNow("the store is still leader after %d ticks; the limit is %d", ticks, ob.Limits.Isolated))
			}
		}
		all = next
	})
}
