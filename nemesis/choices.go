package nemesis

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"sync" //tidy:sync a fault of a real system may choose nodes on several procs

	"ordeal/internal/phrase"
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

// NameOf returns the name by which all texts call a node; see Node.Name. t may be nil.
func NameOf(t target.Target, id world.NodeID) string {
	if names, ok := target.As[interface{ NameOf(world.NodeID) string }](t); ok {
		return names.NameOf(id)
	}
	switch n := nodeOf(t, id); {
	case n.Name != "":
		return n.Name
	case n.Role == target.RolePD:
		return fmt.Sprintf("pd%d", slices.Index(pdsOf(t), id)+1)
	case n.Role == target.RoleClient:
		return fmt.Sprintf("c%d", slices.Index(clientsOf(t), id))
	}
	return phrase.Store(id).String()
}

// nodeOf returns the node with an ID, or the zero value if t is nil or does not list it.
func nodeOf(t target.Target, id world.NodeID) target.Node {
	if t == nil {
		return target.Node{}
	}
	return xslices.Find(t.Nodes(), func(n target.Node) bool { return n.ID == id })
}

// storeName returns the name of the store that a schedule calls store(id). t may be nil, and the ID may
// be that of a service, which the schedule does not mean.
func storeName(t target.Target, id uint64) string {
	if t == nil || nodeOf(t, world.NodeID(id)).Role != target.RoleStore {
		return fmt.Sprintf("node %d", id)
	}
	return NameOf(t, world.NodeID(id))
}

func formatNodes(t target.Target, nodes []world.NodeID) string {
	return xslices.Join(nodes, " ", func(id world.NodeID) string { return NameOf(t, id) })
}

// serviceName names the services of the nodes with RolePD, as in "scheduler" or "etcd+proxy". Schedules
// call them all "pd", so that one syntax serves all systems. It returns "" if t is nil or has none.
func serviceName(t target.Target) string {
	if t == nil {
		return ""
	}
	isService := func(n target.Node) bool { return n.Role == target.RolePD && n.Service != "" }
	names := xslices.Select(t.Nodes(), isService, func(n target.Node) string { return n.Service })
	return strings.Join(xslices.SortedSet(names), "+")
}

// pdName returns the name by which a sentence calls the nodes with RolePD as a whole.
func pdName(t target.Target) string { return cmp.Or(serviceName(t), "PD") }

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

// regionField is the field with which faults select their region.
const regionField = "Region"

// NoteRegion notes the region of a fault, unless it is the implicit one of a target without regions.
// It also sends the clients there.
func (s *Scope) NoteRegion(r target.Region) {
	attractClients(s.Target, r)
	if has[target.RegionMap](s.Target) {
		s.Note(regionField, fmt.Sprintf("region %d", r.ID))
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
	if traitsOf(f)&hitsClients != 0 {
		return clientsOf(t)
	}
	const disturbs = takesLinks | takesStore | takesStores | takesPoint | takesDisk | takesAll | losesReplicas
	if len(e.Regions) > 0 && traitsOf(f)&disturbs == 0 && !hasDuration(f) {
		return nil
	}
	isServer := func(n target.Node) bool { return n.Role != target.RoleClient }
	servers := xslices.Select(t.Nodes(), isServer, func(n target.Node) world.NodeID { return n.ID })
	if noted := xslices.Difference(chosen.allNodes(), clientsOf(t)); len(noted) > 0 {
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
