package target

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"ordeal/internal/phrase"
	"ordeal/internal/xslices"
	"ordeal/world"
)

// NameOf returns the name by which all texts call a node; see Node.Name. t may be nil.
func NameOf(t Target, id world.NodeID) string {
	if names, ok := As[interface{ NameOf(world.NodeID) string }](t); ok {
		return names.NameOf(id)
	}
	switch n := NodeOf(t, id); {
	case n.Name != "":
		return n.Name
	case n.Role == RolePD:
		return fmt.Sprintf("pd%d", slices.Index(PDsOf(t), id)+1)
	case n.Role == RoleClient:
		return fmt.Sprintf("c%d", slices.Index(ClientsOf(t), id))
	}
	return phrase.Store(id).String()
}

// NodeOf returns the node with an ID, or the zero value if t is nil or does not list it.
func NodeOf(t Target, id world.NodeID) Node {
	if t == nil {
		return Node{}
	}
	return xslices.Find(t.Nodes(), func(n Node) bool { return n.ID == id })
}

// NamesOf returns the names of some nodes, separated by spaces.
func NamesOf(t Target, nodes []world.NodeID) string {
	return xslices.Join(nodes, " ", func(id world.NodeID) string { return NameOf(t, id) })
}

// ServiceName names the services of the nodes with RolePD, as in "scheduler" or "etcd+proxy". Schedules
// call them all "pd", so that one syntax serves all systems. It returns "" if t is nil or has none.
func ServiceName(t Target) string {
	if t == nil {
		return ""
	}
	isService := func(n Node) bool { return n.Role == RolePD && n.Service != "" }
	names := xslices.Select(t.Nodes(), isService, func(n Node) string { return n.Service })
	return strings.Join(xslices.SortedSet(names), "+")
}

// PDName returns the name by which a sentence calls the nodes with RolePD as a whole.
func PDName(t Target) string { return cmp.Or(ServiceName(t), "PD") }
