package machines

import (
	"context"
	"errors"

	"ordeal/harness/internal/wait"
	"ordeal/harness/process"
	"ordeal/internal/xslices"
	"ordeal/nemesis/target"
	"ordeal/world"
)

// watchCoordinator starts polling for the leader of the coordinator, if the adapter can report it.
func (s *Cluster) watchCoordinator(now func() world.Time) {
	adapter, ok := process.As[process.Coordinator](s.cfg.Adapter)
	members := xslices.Filter(s.services(), func(m *Machine) bool { return m.Role == target.RolePD })
	if !ok || len(members) == 0 {
		return
	}
	s.coordinator = startLeaderTracker(adapter.LeadsService, members, now, func(int) {})
}

// coordinatorCapabilities returns the capabilities of package target that concern the coordinator's
// leader.
func (s *Cluster) coordinatorCapabilities() []any {
	if s.coordinator == nil {
		return nil
	}
	if adapter, ok := process.As[process.CoordinatorTransfer](s.cfg.Adapter); ok {
		return []any{coordinatorTransferer{coordinatorLeader: coordinatorLeader{cluster: s}, adapter: adapter}}
	}
	return []any{coordinatorLeader{cluster: s}}
}

// coordinatorLeader lets faults target the leader of the coordinator.
type coordinatorLeader struct{ cluster *Cluster }

// PDLeader implements target.PDLeaders.
func (c coordinatorLeader) PDLeader() world.NodeID { return c.cluster.coordinator.Leader() }

// coordinatorTransferer also provides transfers of that leadership.
type coordinatorTransferer struct {
	coordinatorLeader
	adapter process.CoordinatorTransfer
}

// TransferPD implements target.PDMembers.
func (c coordinatorTransferer) TransferPD(_ world.Proc, to world.NodeID) error {
	from := c.PDLeader()
	if from == 0 {
		return errors.New("no known leader")
	}
	return wait.WithTimeout(memberChangeTimeout, func(ctx context.Context) error {
		return c.adapter.TransferService(ctx, c.cluster.node(from).Node, c.cluster.node(to).Node)
	})
}
