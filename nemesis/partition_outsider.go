package nemesis

import (
	"ordeal/nemesis/target"
	"ordeal/world"
)

// outsiderCut cuts servers off from a node that the target does not list.
type outsiderCut struct {
	Nodes Selector
	// Node is the ID of that node.
	Node uint64
	// OneWay drops only the messages to that node.
	OneWay bool
}

// The forms of outsiderCut for stores and for members of PD. Only steps know such a node.
var (
	storeOutsiderForm = form{
		text:      "partition {Nodes} from node({Node:1..1000000}) [oneway]",
		prototype: outsiderCut{},
		written:   true,
		needs:     []requirement{needHeldMessages}, // only a simulated world has such nodes
		about:     "separates STORES from the node with that ID, such as an administrator's",
		step:      "separates {Nodes} from node {Node}[, in one direction{Oneway}]",
	}
	pdOutsiderForm = form{
		text:      "pd-partition {Nodes:members} from node({Node:1..1000000}) [oneway]",
		prototype: outsiderCut{},
		written:   true,
		needs:     []requirement{needHeldMessages},
		about:     "separates MEMBERS from the node with that ID. With oneway, only their responses are lost",
		step:      "separates {Nodes} from node {Node}[, in one direction{Oneway}]",
	}
)

// apply cuts the links.
func (f outsiderCut) apply(_ world.Proc, t target.Target) (Evidence, error) {
	nodes := f.Nodes.resolve(t)
	cutLinks(t, nodes, []world.NodeID{world.NodeID(f.Node)}, f.OneWay)
	return withoutEffect("%s | node %d", formatNodes(t, nodes), f.Node), nil
}
