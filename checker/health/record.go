package health

import (
	"cmp"
	"slices"

	"ordeal/checker"
	"ordeal/internal/xslices"
	"ordeal/world"
)

// Record holds the facts from which a Model follows. All of its times are on one clock.
type Record struct {
	// Faults disturb the system by their impairments. An impairment whose Node is 0 affects all nodes.
	// A cut between a node and an ID that is not in Nodes separates that node from the clients. The
	// names of faults and steps never matter.
	Faults []world.FaultRecord
	// Nodes lists all nodes that the system has had. If it is empty, any impairment affects all.
	Nodes []Node
	// Groups lists the quorums that requests need. Without any group of stores, they need a
	// majority of the stores, and a service that is in no group is always needed. While no group
	// holds a key, its requests need all nodes.
	Groups []Group
	// Excuses lists the disturbances for which there is no fault.
	Excuses []Excuse
}

// Node is a node of the system.
type Node struct {
	ID   world.NodeID
	Name string
	// Service is set if the node serves other nodes rather than keys, as a member of PD does.
	Service bool
	// NonVoter is set if the node serves keys, but never votes or leads.
	NonVoter bool
}

// Group is a set of nodes, a majority of which is needed for some keys during a period. A joint
// configuration consists of two groups.
type Group struct {
	// Holds reports whether a key needs the group. It is nil if all keys do.
	Holds  func(key string) bool
	Voters []world.NodeID
	// Service is set if the voters are services.
	Service bool
	// From and To bound the period [From, To). To is 0 if the group still exists.
	From, To world.Time
	// Leaders lists the periods in which the group's leader is known. An impaired voter may lead
	// at any other time.
	Leaders []Leadership
	// Child, unless it is nil, limits the need for the group to the times at which the child has no
	// healthy majority without its waiting voters.
	Child *Child
}

// Leadership is a period in which no other node than Node can have led a group.
type Leadership struct {
	Node world.NodeID
	// From and To bound the period [From, To). To is 0 if the period has not ended.
	From, To world.Time
}

// Child is a group that a split of another group has created.
type Child struct {
	Voters []world.NodeID
	// Waiting lists the voters that cannot vote until the parent has sent them that split.
	Waiting []world.NodeID
}

// Excuse is a disturbance that no fault has caused. Unless it is mild, it must rest on a measurement of
// the test's machine or on a declaration, and never on anything that the tested code can produce.
type Excuse struct {
	// Reason is a short noun phrase without numbers, by which summaries count.
	Reason string
	// Node, unless it is 0, limits the excuse to the requests that may depend on that node.
	Node world.NodeID
	// From and To bound the period. To is 0 if the period has not ended.
	From, To world.Time
	// Mild is set if the system may only be slow, so that the excuse counts for the grade Prompt alone.
	Mild bool
}

// groupsOf returns the groups of a record, with those that it implies.
func groupsOf(record *Record) []Group {
	groups := slices.Clone(record.Groups)
	var stores []world.NodeID
	for _, n := range record.Nodes {
		if n.NonVoter {
			continue
		}
		if !n.Service {
			stores = append(stores, n.ID)
		} else if !slices.ContainsFunc(groups, func(g Group) bool { return slices.Contains(g.Voters, n.ID) }) {
			groups = append(groups, Group{Voters: []world.NodeID{n.ID}, Service: true})
		}
	}
	if len(stores) > 0 && !slices.ContainsFunc(groups, func(g Group) bool { return !g.Service }) {
		groups = append(groups, Group{Voters: stores})
	}
	return groups
}

// ExistsAt reports whether the group is needed at a time.
func (g Group) ExistsAt(at world.Time) bool { return g.From <= at && (g.To == 0 || at < g.To) }

// LeaderAt returns the node that is known to lead the group at a time, or 0.
func (g Group) LeaderAt(at world.Time) world.NodeID {
	if !g.ExistsAt(at) {
		return 0
	}
	return xslices.Find(g.Leaders, func(l Leadership) bool { return l.From <= at && (l.To == 0 || at < l.To) }).Node
}

// LastLeaderAt returns the last node that has become known to lead the group by a time, or 0. A leader
// that is impaired may stop reporting its role.
func (g Group) LastLeaderAt(at world.Time) (n world.NodeID) {
	for _, l := range g.Leaders {
		if l.From <= at {
			n = l.Node
		}
	}
	return n
}

// votesUntil returns the time from which a node is in none of the groups, or checker.Never.
func votesUntil(groups []Group, n world.NodeID) (until world.Time) {
	for _, g := range groups {
		if slices.Contains(g.Voters, n) {
			until = max(until, cmp.Or(g.To, checker.Never))
		}
	}
	return until
}
