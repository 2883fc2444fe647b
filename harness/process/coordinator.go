package process

import (
	"context"
	"errors"

	"ordeal/internal/xslices"
	"ordeal/nemesis"
	"ordeal/world"
)

// watchCoordinator starts polling for the leader of the coordinator, if the adapter can report it.
func (s *System) watchCoordinator(now func() world.Time) {
	adapter, ok := As[Coordinator](s.cfg.Adapter)
	members := xslices.Filter(s.services(), func(m *machine) bool { return m.Role == nemesis.RolePD })
	if !ok || len(members) == 0 {
		return
	}
	s.coordinator = startLeaderTracker(adapter.LeadsService, members, now, func(int) {})
}

// coordinatorCapabilities returns the capabilities of package nemesis that concern the coordinator's
// leader.
func (s *System) coordinatorCapabilities() []any {
	if s.coordinator == nil {
		return nil
	}
	if adapter, ok := As[CoordinatorTransfer](s.cfg.Adapter); ok {
		return []any{coordinatorTransferer{coordinatorLeader: coordinatorLeader{sys: s}, adapter: adapter}}
	}
	return []any{coordinatorLeader{sys: s}}
}

// coordinatorLeader lets faults target the leader of the coordinator.
type coordinatorLeader struct{ sys *System }

// PDLeader implements nemesis.PDLeaders.
func (c coordinatorLeader) PDLeader() world.NodeID { return c.sys.coordinator.Leader() }

// coordinatorTransferer also provides transfers of that leadership.
type coordinatorTransferer struct {
	coordinatorLeader
	adapter CoordinatorTransfer
}

// TransferPD implements nemesis.PDMembers.
func (c coordinatorTransferer) TransferPD(_ world.Proc, to world.NodeID) error {
	from := c.PDLeader()
	if from == 0 {
		return errors.New("no known leader")
	}
	return withTimeout(memberChangeTimeout, func(ctx context.Context) error {
		return c.adapter.TransferService(ctx, c.sys.node(from).Node, c.sys.node(to).Node)
	})
}
