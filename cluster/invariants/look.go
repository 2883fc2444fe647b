package invariants

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"ordeal/internal/event"
	"ordeal/internal/proto/metapb"
	"ordeal/internal/proto/region"
	"ordeal/world"
)

// Some failures are that nothing happens, so no event tells of them: a region stays frozen, or without a leader. For those
// the whole cluster is looked at, every 100 ms of a run.

// Limits say how long a cluster may take for what it has to do, as it is configured.
type Limits struct {
	// Election is an election timeout.
	Election time.Duration
	// Isolated is for how many ticks a leader may go on without a majority.
	Isolated uint64
	// WakeUp is how long a peer may hibernate that relies on a store that is down.
	WakeUp time.Duration
	// PDView is how long PD may go by a region that has ended, StalePeer how long a store may keep a peer of one.
	PDView, StalePeer time.Duration
	// LogEntries is how many entries a log may have.
	LogEntries uint64
}

// sight is the cluster at one look. before is when the last one was.
type sight struct {
	event.View
	at, before world.Time
	peers      []event.Peer
	groups     []group
}

// group is the peers that a region has on stores that are up.
type group struct {
	region uint64
	peers  []event.Peer
}

// Look looks at the cluster as it is now. If it has many regions, that would take most of the time of a run, so only a few
// invariants do.
func (v *Observer) Look(many bool) {
	c := &v.sight
	c.View, c.before, c.at = v.View, c.at, v.clock()
	v.anyLook.Tell(c)
	if !many {
		c.peers = c.Peers(c.peers[:0])
		c.groups = groupsOf(c.peers, c.groups)
		v.look.Tell(c)
	}
}

// groupsOf lists regions by id, without those that are known to be part of others. It reuses the memory of an earlier
// list.
func groupsOf(peers []event.Peer, earlier []group) []group {
	all, merged := earlier[:0], map[uint64]bool{}
	for i := range peers {
		for _, id := range peers[i].Merged {
			merged[id] = true
		}
	}
	for _, p := range peers {
		id := p.Region.GetId()
		if merged[id] {
			continue
		}
		i, known := slices.BinarySearchFunc(all, id, func(g group, id uint64) int { return cmp.Compare(g.region, id) })
		if !known {
			spare := slices.Grow(all, 1)[:len(all)+1][len(all)].peers[:0]
			all = slices.Insert(all, i, group{region: id, peers: spare})
		}
		all[i].peers = append(all[i].peers, p)
	}
	return all
}

// lasting has each thing that was seen at the last look, from the first of the looks in a row at which it was.
type lasting[K comparable] map[K]seen

type seen struct{ first, last world.Time }

// see says for how long a thing has been seen that is there now.
func (l lasting[K]) see(c *sight, k K) time.Duration {
	s, known := l[k]
	if !known || s.last < c.before {
		maps.DeleteFunc(l, func(_ K, s seen) bool { return s.last < c.before })
		s.first = c.at
	}
	s.last = c.at
	l[k] = s
	return c.at.Sub(s.first)
}

// leader is the peer that leads, as far as is known: one that was deposed may not have heard of it.
func (g *group) leader() (top event.Peer, ok bool) {
	for _, p := range g.peers {
		if p.Leader && p.Term > top.Term {
			top = p
		}
	}
	return top, top.Leader
}

// roundTrip reports whether a message about a region can get from one node to another, and the
// response back.
func (c *sight) roundTrip(from, to world.NodeID, region uint64, kind event.MessageKind) bool {
	return c.Delivers(from, to, event.Message{Region: region, Kind: kind}) &&
		c.Delivers(to, from, event.Message{Region: region})
}

// working returns the peer that leads a region, if it reaches a majority of the voters, who hear it and need no snapshot.
func (c *sight) working(g group) (leader event.Peer, ok bool) {
	if leader, ok = g.leader(); !ok || region.Joint(leader.Region) {
		return leader, false
	}
	there := 0
	for _, p := range g.peers {
		m := region.FindPeerByID(leader.Region, p.Peer)
		if m == nil || !region.Votes(m) || !p.Initialised || p.Last < leader.Truncated {
			continue
		}
		on := c.Machine(p.Store)
		if on.Healthy && !on.Deaf && c.roundTrip(leader.Store, p.Store, g.region, event.MessageLog) {
			there++
		}
	}
	return leader, there > region.Voters(leader.Region)/2
}

// wouldWin says whether a majority of the voters that p knows of would vote for it: they may, reach it, and their logs
// end with nothing that p's has not.
func (c *sight) wouldWin(p event.Peer, all []event.Peer, may func(event.Peer, *metapb.Peer) bool) bool {
	self := region.FindPeerByID(p.Region, p.Peer)
	if self == nil || !region.Votes(self) || region.Joint(p.Region) || !may(p, self) {
		return false
	}
	votes := 0
	for _, q := range all {
		m := region.FindPeerByID(p.Region, q.Peer)
		if m != nil && region.Votes(m) && may(q, m) && c.roundTrip(p.Store, q.Store, p.Region.GetId(), event.MessageVote) &&
			cmp.Or(cmp.Compare(q.LastTerm, p.LastTerm), cmp.Compare(q.Last, p.Last)) <= 0 {
			votes++
		}
	}
	return votes > region.Voters(p.Region)/2
}

// mayVote says whether a peer, m, is awake and has promised nothing to another leader.
func (c *sight) mayVote(p event.Peer, m *metapb.Peer) bool {
	return p.Initialised && !p.Hibernating && !c.Machine(p.Store).Deaf && c.MayElect(p.Region.GetId(), m)
}
