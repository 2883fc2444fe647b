package ordealkv

import (
	"ordeal/cluster"
	"ordeal/nemesis"
	"ordeal/world"
)

// adminCommands provides the nemesis with the cluster's admin commands and queries, in addition to the
// faults that apply to any process.
type adminCommands struct {
	*cluster.Remote
	a *adapter
}

var _ interface {
	nemesis.RegionMap
	nemesis.Transfers
	nemesis.Members
	nemesis.JointMembers
	nemesis.Splits
	nemesis.BatchSplits
	nemesis.Merges
	nemesis.PDMembers
	nemesis.PDOperators
	nemesis.Evictions
} = adminCommands{}

// Capabilities implements process.Capabilities.
func (a *adapter) Capabilities() []any { return []any{adminCommands{a.cluster(), a}} }

// PDLeader implements nemesis.PDMembers.
func (c adminCommands) PDLeader() world.NodeID {
	leader := c.Remote.PDLeader()
	for _, n := range c.a.pdMembers {
		if idOf(n) == leader {
			return world.NodeID(n.ID)
		}
	}
	return 0
}

// TransferPD implements nemesis.PDMembers.
func (c adminCommands) TransferPD(p world.Proc, to world.NodeID) error {
	return c.Remote.TransferPD(p, cluster.PDNode+to-world.NodeID(c.a.pdMembers[0].ID))
}
