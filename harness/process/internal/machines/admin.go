package machines

import (
	"context"
	"errors"
	"math/rand/v2"
	"time"

	"ordeal/harness/internal/wait"
	"ordeal/harness/process"
	"ordeal/world"
)

// adapterCapabilities returns the nemesis capabilities that the adapter's optional interfaces
// provide.
func (s *Cluster) adapterCapabilities() (parts []any) {
	a := s.cfg.Adapter
	parts = s.coordinatorCapabilities()
	if s.shards != nil {
		parts = append(parts, s.shards.Capabilities()...)
	} else if s.leaders != nil {
		parts = append(parts, s.leaders)
		if t, ok := process.As[process.Transfer](a); ok {
			parts = append(parts, leaderTransferer{cluster: s, adapter: t})
		}
	}
	if s.resizer != nil {
		parts = append(parts, s.resizer)
	}
	if m, ok := process.As[process.Maintenance](a); ok {
		parts = append(parts, adminCommander{cluster: s, Maintenance: m})
	}
	if _, ok := process.As[process.Members](a); ok && len(s.Stores()) >= ReplaceMinNodes {
		parts = append(parts, memberReplacer{cluster: s})
	}
	return parts
}

// leaderTransferer provides leader transfers through an adapter. It requires a LeaderReporter too,
// which identifies the source of the transfer.
type leaderTransferer struct {
	cluster *Cluster
	adapter process.Transfer
}

// TransferLeader implements nemesis.Transfers.
func (s leaderTransferer) TransferLeader(_ world.Proc, _ uint64, to world.NodeID) error {
	from := s.cluster.leaders.current.Load()
	if from == 0 {
		return errors.New("no known leader")
	}
	// A fault may aim at either end of the transfer.
	ends := []world.NodeID{world.NodeID(from), to}
	s.cluster.states.observe(s.cluster.node(ends[rand.IntN(len(ends))]), StateTransfer, "" /* kind */)
	timeout := s.cluster.params.Election // a transfer is an election
	return wait.WithTimeout(timeout, func(ctx context.Context) error {
		return s.adapter.Transfer(ctx, s.cluster.node(world.NodeID(from)).Node, s.cluster.node(to).Node)
	})
}

// adminCommander runs an adapter's admin commands, either immediately or at an event of the server
// (see targeted_commands.go).
type adminCommander struct {
	cluster *Cluster
	process.Maintenance
}

// adminCommandTimeout is the timeout for an admin command. It is short because the fault phase
// cannot end meanwhile.
const adminCommandTimeout = 3 * time.Second

// RunAdminCommand implements nemesis.AdminCommands.
func (s adminCommander) RunAdminCommand(_ world.Proc, n world.NodeID, name string) error {
	return runAdminCommand(context.Background(), s.cluster.node(n), s, name)
}
