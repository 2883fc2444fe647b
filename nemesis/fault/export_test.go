package fault

import "ordeal/world"

// Activate makes a fault active on some nodes, without injecting it.
func (row *Row) Activate(nodes ...world.NodeID) { row.state, row.record.Nodes = rowActive, nodes }
