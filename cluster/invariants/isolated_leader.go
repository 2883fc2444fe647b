package invariants

import "ordeal/world"

var checkIsolatedLeader = property("leader without a quorum does not step down",
	"A leader that does not hear from a majority steps down.")

// It can commit nothing and confirm no read, while clients keep asking it and another leader may exist already (etcd and TiKV
// call this check quorum). A region that wakes up has heard nothing while it hibernated, so the silence counts from when it
// is first seen.

func watchIsolatedLeaders(v *Observer) {
	// A change of members, which raises confVer, may leave a majority of others, who were silent before.
	type leadership struct {
		store                 world.NodeID
		region, confVer, term uint64
	}
	type silence struct{ first, last uint64 } // in ticks, when it was seen first and last
	all := map[leadership]silence{}
	v.look.On(func(c *sight) {
		next := map[leadership]silence{}
		for _, p := range c.peers {
			if p.QuorumSilence == 0 {
				continue
			}
			who := leadership{p.Store, p.Region.GetId(), p.Region.GetRegionEpoch().GetConfVer(), p.Term}
			was, known := all[who]
			if !known || p.QuorumSilence < was.last {
				was.first = p.QuorumSilence
			}
			next[who] = silence{was.first, p.QuorumSilence}
			v.countCheck(checkIsolatedLeader)
			if ticks := p.QuorumSilence - was.first; ticks > v.Limits.Isolated {
				v.fail(checkIsolatedLeader,
					earlier("store %d, which led region %d in term %d, heard from a majority for the last time %d ticks ago",
						p.Store, who.region, p.Term, ticks),
					v.eventNow("it still leads; %d ticks are allowed", v.Limits.Isolated))
			}
		}
		all = next
	})
}
