package harness

import (
	"fmt"
	"slices"
	"time"

	"ordeal/checker/availability"
	"ordeal/internal/xslices"
	"ordeal/nemesis"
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
	nodes []availability.Node
	// all holds the groups in the order of their appearance.
	all []availability.Group
	// current lists the indexes in all of the groups of the latest sample, and indexes finds them.
	current []int
	indexes map[quorumID]int
	// sampledAt is the time of the latest sample, and nextAt the earliest time of the next one.
	sampledAt, nextAt world.Time
}

// quorum is a set of nodes of which some requests need a majority now.
type quorum struct {
	// region holds the keys of the requests. It is nil for all keys.
	region    *target.Region
	voters    []world.NodeID
	isService bool
}

// quorumID is equal for the samples of a quorum whose keys and voters have not changed.
type quorumID struct {
	region, version    uint64
	start, end, voters string
}

// id returns the identity of q.
func (q quorum) id() quorumID {
	id := quorumID{voters: fmt.Sprint(q.voters)}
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
		isKnown := slices.ContainsFunc(l.nodes, func(known availability.Node) bool { return known.ID == n.ID })
		if !isKnown && n.Role != target.RoleClient {
			name := nemesis.NameOf(t, n.ID)
			l.nodes = append(l.nodes, availability.Node{ID: n.ID, Name: name, Service: n.Role == target.RolePD})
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
			g := availability.Group{Voters: q.voters, Service: q.isService, From: l.sampledAt}
			if q.region != nil {
				g.Holds = keysOf(t, *q.region).Affects
			}
			l.all = append(l.all, g)
		}
		l.all[i].To = 0
		l.indexes[id] = i
		l.current = append(l.current, i)
	}
}

// storeQuorums returns the quorums of the regions, or of all stores if the system has no regions.
func storeQuorums(t target.Target) (all []quorum) {
	sharded, ok := target.As[target.RegionMap](t)
	if !ok {
		return []quorum{{voters: target.NodesOf(t, target.RoleStore)}}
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
		if awaited := regions[i].Awaits; len(awaited) > 0 { // only their leaders can send the split
			isAwaited := func(r target.Region) bool { return slices.Contains(awaited, r.ID) }
			needed = slices.Concat(needed, xslices.Filter(regions, isAwaited))
		}
		for _, r := range needed {
			for _, voters := range r.VoterSets() {
				all = append(all, quorum{region: &regions[i], voters: voters})
			}
		}
	}
	return all
}

// serviceQuorums returns a quorum for each service, such as PD.
func serviceQuorums(t target.Target) []quorum {
	members := xslices.Filter(t.Nodes(), func(n target.Node) bool { return n.Role == target.RolePD })
	names := xslices.SortedSet(xslices.Map(members, func(n target.Node) string { return n.Service }))
	return xslices.Map(names, func(name string) quorum {
		isMember := func(n target.Node) bool { return n.Service == name }
		voters := xslices.Select(members, isMember, func(n target.Node) world.NodeID { return n.ID })
		return quorum{voters: voters, isService: true}
	})
}
