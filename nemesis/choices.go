package nemesis

import (
	"fmt"
	"slices"
	"strings"
	"sync" //tidy:sync a fault of a real system may choose nodes on several procs

	"ordeal/internal/xslices"
	"ordeal/world"
)

// A schedule is written before the run, so it selects nodes and regions by roles, indexes and masks.
// These mean nothing to the reader of a report. A fault therefore notes what it has chosen when it is
// injected, and its description has those names instead.

// choices holds the names of the nodes and the region that one fault has chosen. The runner adds it to
// the fault's target as a capability.
type choices struct {
	mu sync.Mutex
	// names is keyed by the name of a field, such as "To", or by the text of a selector.
	names map[string]string
	// nodes lists all nodes that were ever noted.
	nodes []world.NodeID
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

// note replaces the names under a key. It does nothing if t does not record choices.
func note(t Target, key, names string) {
	c, ok := As[*choices](t)
	if !ok {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.names == nil {
		c.names = map[string]string{}
	}
	c.names[key] = names
}

// withNestedChoices returns the target for a fault within the fault that was given t.
func withNestedChoices(t Target) Target {
	nested := new(choices)
	if c, ok := As[*choices](t); ok {
		c.nested = nested
	}
	return With(t, nested)
}

// regionField is the field with which faults select their region.
const regionField = "Region"

// noteRegion notes the region of a fault, unless it is the implicit one of a target without regions.
// It also sends the clients there.
func noteRegion(t Target, r Region) {
	attractClients(t, r)
	if has[RegionMap](t) {
		note(t, regionField, fmt.Sprintf("region %d", r.ID))
	}
}

// noteNodes notes the nodes that a field has selected.
func noteNodes(t Target, field string, nodes ...world.NodeID) {
	all := t.Nodes()
	names := make([]string, len(nodes))
	for i, id := range nodes {
		names[i] = fmt.Sprintf("s%d", id)
		switch at := slices.IndexFunc(all, func(n Node) bool { return n.ID == id }); {
		case at < 0:
		case all[at].Role == RolePD:
			names[i] = pdNames(t, nodes[i:i+1])
		case all[at].Name != "":
			names[i] = all[at].Name
		case all[at].Role == RoleClient:
			names[i] = fmt.Sprintf("c%d", slices.Index(clientsOf(t), id))
		}
	}
	note(t, field, strings.Join(names, ", "))
	if c, ok := As[*choices](t); ok {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.nodes = append(c.nodes, nodes...)
	}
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

// disturbedNodes returns the servers that an injected fault may have disturbed as a whole, in the order
// of t.Nodes. There are none if the fault was only a command to some regions. If the fault has noted no
// server, it may have disturbed any.
func disturbedNodes(t Target, f Fault, e Evidence, chosen *choices) []world.NodeID {
	if _, ok := unwrapWhen(f).(clientFault); ok {
		return clientsOf(t)
	}
	const disturbs = takesLinks | takesStore | takesStores | takesPoint | takesDisk | takesAll | losesReplicas
	if len(e.Regions) > 0 && traitsOf(f)&disturbs == 0 && !hasDuration(f) {
		return nil
	}
	isServer := func(n Node) bool { return n.Role != RoleClient }
	servers := xslices.Select(t.Nodes(), isServer, func(n Node) world.NodeID { return n.ID })
	noted := chosen.allNodes()
	if some := xslices.Filter(servers, func(id world.NodeID) bool { return slices.Contains(noted, id) }); len(some) > 0 {
		return some
	}
	return servers
}

// chooseNode returns the k-th of the nodes, wrapping around, and notes it as the choice of a field.
func chooseNode(t Target, field string, nodes []world.NodeID, k uint64) world.NodeID {
	n := nth(nodes, k)
	noteNodes(t, field, n)
	return n
}

// narrow notes that a fault affects only node n of those that the selector has selected, and returns n.
func (sel Selector) narrow(t Target, n world.NodeID) world.NodeID {
	noteNodes(t, sel.String(), n)
	return n
}
