package harness

import (
	"fmt"
	"slices"
	"time"

	"ordeal/checker/health"
	"ordeal/internal/xslices"
	"ordeal/nemesis/target"
	"ordeal/world"
)

// The quorums are sampled, because one that lasts for only a moment cannot explain a long outage. A
// sample costs time in proportion to the regions, so their number prolongs the interval.
const (
	quorumInterval          = 500 * time.Millisecond
	quorumIntervalPerRegion = time.Millisecond
)

// quorumLog records the nodes of a system, and the quorums that its requests need, over time.
// Between two samples that differ, the requests need the quorums of both.
type quorumLog struct {
	// nodes lists all servers that the system has had.
	nodes []health.Node
	// all holds the groups in the order of their appearance.
	all []health.Group
	// current lists the indexes in all of the groups of the latest sample, and indexes finds them.
	current []int
	indexes map[quorumID]int
	// sampledAt is the time of the latest sample, and nextAt the earliest time of the next one.
	sampledAt, nextAt world.Time
}

// quorum is a set of nodes of which some requests need a majority now.
type quorum struct {
	// region holds the keys of the requests. It is nil for all keys.
	region *target.Region
	// source is the ID of the region that has these voters, or 0.
	source    uint64
	voters    []world.NodeID
	isService bool
	// leader is 0 if it is unknown.
	leader world.NodeID
	// child is as in health.Group.
	child *health.Child
}

// quorumID is equal for the samples of a quorum whose keys and voters have not changed.
type quorumID struct {
	region, version    uint64
	start, end, voters string
	source             uint64
}

// id returns the identity of q.
func (q quorum) id() quorumID {
	id := quorumID{voters: fmt.Sprint(q.voters), source: q.source}
	if q.child != nil {
		id.voters += fmt.Sprint(*q.child)
	}
	if r := q.region; r != nil {
		id.region, id.version, id.start, id.end = r.ID, r.Version, string(r.Start), string(r.End)
	}
	return id
}

// poll notes new nodes, and takes a sample if one is due. t is nil until the system has started.
func (l *quorumLog) poll(t target.Target, now world.Time) {
	if t == nil {
		return
	}
	l.addNodes(t)
	if now >= l.nextAt {
		l.sample(t, now)
		l.sampledAt = now
		l.nextAt = now.Add(quorumInterval + time.Duration(len(l.current))*quorumIntervalPerRegion)
	}
}

// addNodes adds the servers that are new.
func (l *quorumLog) addNodes(t target.Target) {
	for _, n := range t.Nodes() {
		isKnown := slices.ContainsFunc(l.nodes, func(known health.Node) bool { return known.ID == n.ID })
		if !isKnown && n.Role != target.RoleClient {
			l.nodes = append(l.nodes, health.Node{
				ID: n.ID, Name: target.NameOf(t, n.ID), Service: n.Role == target.RolePD, NonVoter: n.NonVoter,
			})
		}
	}
}

// sample ends the groups that have disappeared, and begins the new ones at the previous sample.
func (l *quorumLog) sample(t target.Target, now world.Time) {
	for _, i := range l.current {
		l.all[i].To = now
	}
	previous := l.indexes
	l.current, l.indexes = nil, make(map[quorumID]int, len(previous))
	for _, q := range slices.Concat(storeQuorums(t), serviceQuorums(t)) {
		id := q.id()
		if _, isRepeated := l.indexes[id]; isRepeated || len(q.voters) == 0 {
			continue
		}
		i, existed := previous[id]
		if !existed {
			i = len(l.all)
			g := health.Group{Voters: q.voters, Service: q.isService, Child: q.child, From: l.sampledAt}
			if q.region != nil {
				g.Holds = keysOf(t, *q.region).Affects
			}
			l.all = append(l.all, g)
		}
		l.all[i].To = 0
		l.noteLeader(&l.all[i], q.leader, now)
		l.indexes[id] = i
		l.current = append(l.current, i)
	}
}

// noteLeader records the leader of a group in a sample. A leader is known only between samples
// that agree, and after the latest one.
func (l *quorumLog) noteLeader(g *health.Group, leader world.NodeID, now world.Time) {
	if n := len(g.Leaders); n > 0 && g.Leaders[n-1].To == 0 {
		switch last := &g.Leaders[n-1]; {
		case last.Node == leader:
			return
		case last.From == l.sampledAt:
			g.Leaders = g.Leaders[:n-1]
		default:
			last.To = l.sampledAt
		}
	}
	if leader != 0 {
		g.Leaders = append(g.Leaders, health.Leadership{Node: leader, From: now})
	}
}

// knownLeader returns the result of target.Traits.KnownLeader, or 0 if the target lacks it.
func knownLeader(t target.Target, role target.Role) world.NodeID {
	if known := target.TraitsOf(t).KnownLeader; known != nil {
		return known(role)
	}
	return 0
}

// storeQuorums returns the quorums of the regions, or of all voters if the system has no regions.
func storeQuorums(t target.Target) (all []quorum) {
	sharded, ok := target.As[target.RegionMap](t)
	if !ok {
		return []quorum{{voters: target.VotersOf(t), leader: knownLeader(t, target.RoleStore)}}
	}
	regions := sharded.Regions()
	if target.TraitsOf(t).LeadersVote {
		leaders := xslices.Map(regions, func(r target.Region) world.NodeID { return r.Leader })
		all = append(all, quorum{voters: xslices.Without(xslices.SortedSet(leaders), 0)})
	}
	for i := range regions {
		needed := regions[i : i+1]
		if regions[i].Merging { // it stays frozen until one of its neighbors has decided
			needed = regions[max(0, i-1):min(len(regions), i+2)]
		}
		for _, r := range needed {
			all = append(all, quorumsOf(r, &regions[i], nil /* child */)...)
		}
		if len(regions[i].Awaits) > 0 {
			all = append(all, parentQuorums(&regions[i], regions)...)
		}
	}
	return all
}

// quorumsOf returns the quorums of the region source, for the keys of the region r.
func quorumsOf(source target.Region, r *target.Region, child *health.Child) []quorum {
	return xslices.Map(source.VoterSets(), func(voters []world.NodeID) quorum {
		return quorum{region: r, source: source.ID, voters: voters, leader: source.Leader, child: child}
	})
}

// parentQuorums returns the quorums of the regions whose splits some voters of r await. Only their
// leaders can send those splits, which matters if r has no majority without these voters.
func parentQuorums(r *target.Region, regions []target.Region) (all []quorum) {
	isAwaited := func(parent target.Region) bool { return slices.Contains(r.Awaits, parent.ID) }
	for _, parent := range xslices.Filter(regions, isAwaited) {
		for _, voters := range r.VoterSets() {
			all = append(all, quorumsOf(parent, r, &health.Child{Voters: voters, Waiting: r.Waiting})...)
		}
	}
	return all
}

// serviceQuorums returns a quorum for each service, such as PD.
func serviceQuorums(t target.Target) []quorum {
	members := xslices.Filter(t.Nodes(), func(n target.Node) bool { return n.Role == target.RolePD })
	names := xslices.SortedSet(xslices.Map(members, func(n target.Node) string { return n.Service }))
	leader := knownLeader(t, target.RolePD)
	return xslices.Map(names, func(name string) quorum {
		isMember := func(n target.Node) bool { return n.Service == name }
		voters := xslices.Select(members, isMember, func(n target.Node) world.NodeID { return n.ID })
		q := quorum{voters: voters, isService: true}
		if slices.Contains(voters, leader) {
			q.leader = leader
		}
		return q
	})
}
