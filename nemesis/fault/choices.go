package fault

import (
	"fmt"
	"slices"
	"sync" //tidy:sync a fault of a real system may choose nodes on several procs

	"ordeal/internal/xslices"
	"ordeal/nemesis/target"
	"ordeal/world"
)

// A schedule is written before the run, so it selects nodes and regions by roles, indexes and masks.
// These mean nothing to the reader of a report. A fault therefore notes what it has chosen when it is
// injected, and its description has those names instead.
//
// A text gets the name of a node when the text is made. Rewriting finished texts by patterns would
// also change paths, errors, and the name of a service such as s3.

// storeName returns the name of the store that a schedule calls store(id). t may be nil, and the ID may
// be that of a service, which the schedule does not mean.
func storeName(t target.Target, id uint64) string {
	if t == nil || target.NodeOf(t, world.NodeID(id)).Role != target.RoleStore {
		return fmt.Sprintf("node %d", id)
	}
	return target.NameOf(t, world.NodeID(id))
}

// choices holds the names of the nodes and the region that one fault has chosen.
type choices struct {
	mu sync.Mutex
	// names is keyed by the name of a field, such as "To", or by the text of a selector.
	names map[string]string
	// nodes lists all nodes that were ever noted.
	nodes []world.NodeID
	// group lists the nodes of a selector of all stores or all members, which needs no names.
	group []world.NodeID
	// nested holds the choices of a fault within the fault, or is nil.
	nested *choices
}

// get returns the names that were noted under a key, or "". c may be nil.
func (c *choices) get(key string) string {
	if c == nil {
		return ""
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.names[key]
}

// Note records what a field of the fault has selected, for the fault's description.
func (s *Scope) Note(field, names string) {
	c := s.choices
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.names == nil {
		c.names = map[string]string{}
	}
	c.names[field] = names
}

// RegionField is the field with which faults select their region.
const RegionField = "Region"

// NoteRegion notes the region of a fault, unless it is the implicit one of a target without regions.
// It also sends the clients there.
func (s *Scope) NoteRegion(r target.Region) {
	AttractClients(s.Target, r)
	if target.Has[target.RegionMap](s.Target) {
		s.Note(RegionField, fmt.Sprintf("region %d", r.ID))
	}
}

// NoteNodes is like Note, for nodes.
func (s *Scope) NoteNodes(field string, nodes ...world.NodeID) {
	s.Note(field, xslices.Join(nodes, ", ", func(id world.NodeID) string { return s.Name(id) }))
	s.choices.mu.Lock()
	defer s.choices.mu.Unlock()
	s.choices.nodes = append(s.choices.nodes, nodes...)
}

// allNodes returns the nodes that the fault and those within it have noted. c may be nil.
func (c *choices) allNodes() []world.NodeID {
	if c == nil {
		return nil
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Concat(c.nodes, c.nested.allNodes())
}

// disturbedNodes returns the servers that an injected fault may have disturbed as a whole, including
// any that it has removed. There are none if the fault was only a command to some regions. If the fault
// has selected no server, it may have disturbed any.
func disturbedNodes(t target.Target, f Fault, e Evidence, chosen *choices) []world.NodeID {
	if TraitsOf(f)&HitsClients != 0 {
		return target.ClientsOf(t)
	}
	const disturbs = TakesLinks | TakesStore | TakesStores | TakesPoint | TakesDisk | TakesAll | LosesReplicas
	if len(e.Regions) > 0 && TraitsOf(f)&disturbs == 0 && !HasDuration(f) {
		return nil
	}
	isServer := func(n target.Node) bool { return n.Role != target.RoleClient }
	servers := xslices.Select(t.Nodes(), isServer, func(n target.Node) world.NodeID { return n.ID })
	if noted := xslices.Difference(chosen.allNodes(), target.ClientsOf(t)); len(noted) > 0 {
		return xslices.SortedSet(noted)
	}
	if len(chosen.group) > 0 {
		return chosen.group
	}
	return servers
}

// ChooseNode returns the k-th of the nodes, wrapping around, and notes it as the choice of a field.
func (s *Scope) ChooseNode(field string, nodes []world.NodeID, k uint64) world.NodeID {
	n := xslices.Nth(nodes, k)
	s.NoteNodes(field, n)
	return n
}

// Narrow notes that a fault affects only node n of those that the selector has selected, and returns n.
func (s *Scope) Narrow(sel Selector, n world.NodeID) world.NodeID {
	s.NoteNodes(sel.String(), n)
	return n
}

// SelectRegion is like RegionAt, but skips the fault if the region or its replicas are unknown.
func (s *Scope) SelectRegion(k uint64) target.Region {
	r := target.RegionAt(s.Target, k)
	if len(r.Peers) == 0 {
		s.Skipf("no region is known")
	}
	s.NoteRegion(r)
	return r
}

// SelectRegionWithLeader is like RegionWithLeader, but skips the fault if there is no such region.
func (s *Scope) SelectRegionWithLeader(k uint64) target.Region {
	r, ok := target.RegionWithLeader(s.Target, k)
	if !ok {
		s.Skipf("no region has a known leader")
	}
	s.NoteRegion(r)
	return r
}

// SelectSpareStore returns the k-th spare store, wrapping around, as the choice of a field. It skips
// the fault if there is none.
func (s *Scope) SelectSpareStore(field string, r target.Region, k uint64) world.NodeID {
	spare := s.NonEmpty(target.SpareStores(s.Target, r), "every running store already has a replica of region %d", r.ID)
	return s.ChooseNode(field, spare, k)
}

// AttractClients announces to the clients that a fault is about to affect a region.
func AttractClients(t target.Target, r target.Region) {
	clients, hasClients := target.As[target.Clients](t)
	feed, hasFeed := target.As[target.ChangeFeed](t)
	if hasClients && hasFeed {
		c := feed.KeysOf(r)
		c.Kind = world.Disturbance
		clients.Attract(c)
	}
}
