package ordealkv

import (
	"ordeal/cluster"
	"ordeal/nemesis"
	"ordeal/world"
)

// adminCommands provides the nemesis with the cluster's admin commands and queries, in addition to
// the faults that apply to any process.
type adminCommands struct {
	*cluster.Remote
	// a supplies the PD members and the lock for joint configurations.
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
	nemesis.ConsistencyChecks
} = adminCommands{}

// Capabilities implements process.Native.
func (a *adapter) Capabilities() []any {
	return []any{adminCommands{Remote: a.cluster(), a: a}}
}

// Regions implements nemesis.RegionMap.
func (c adminCommands) Regions() []nemesis.Region {
	c.a.jointMu.Lock()
	defer c.a.jointMu.Unlock()
	return c.Remote.Regions()
}

// EvictLeaders implements nemesis.PDOperators.
func (c adminCommands) EvictLeaders(p world.Proc, n world.NodeID) error {
	c.a.evictMu.Lock()
	defer c.a.evictMu.Unlock()
	return c.Remote.EvictLeaders(p, n)
}

// AllowLeaders implements nemesis.PDOperators.
func (c adminCommands) AllowLeaders(p world.Proc) ([]world.NodeID, error) {
	c.a.evictMu.Lock()
	defer c.a.evictMu.Unlock()
	return c.Remote.AllowLeaders(p)
}

// ChangePeers implements nemesis.JointMembers.
func (c adminCommands) ChangePeers(p world.Proc, id uint64, changes []nemesis.PeerChange, explicitLeave bool) error {
	c.a.jointMu.Lock()
	defer c.a.jointMu.Unlock()
	return c.Remote.ChangePeers(p, id, changes, explicitLeave)
}

// LeaveJoint implements nemesis.JointMembers.
func (c adminCommands) LeaveJoint(p world.Proc, id uint64) error {
	c.a.jointMu.Lock()
	defer c.a.jointMu.Unlock()
	return c.Remote.LeaveJoint(p, id)
}

// PDLeader implements nemesis.PDMembers. It converts the cluster's node ID to the harness's, which
// numbers the PD members after the stores.
func (c adminCommands) PDLeader() world.NodeID {
	leader := c.Remote.PDLeader()
	for _, n := range c.a.pdMembers {
		if idOf(n) == leader {
			return world.NodeID(n.ID)
		}
	}
	return 0
}

// TransferPD implements nemesis.PDMembers. It converts the harness's node ID to the cluster's.
func (c adminCommands) TransferPD(p world.Proc, to world.NodeID) error {
	index := to - world.NodeID(c.a.pdMembers[0].ID)
	return c.Remote.TransferPD(p, cluster.PDNode+index)
}
