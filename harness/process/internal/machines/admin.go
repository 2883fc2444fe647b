package machines

import (
	"context"
	"time"

	"ordeal/harness/process"
	"ordeal/world"
)

// adminCommander runs an adapter's admin commands, either immediately or at an event of the server
// (see targeted_commands.go).
type adminCommander struct {
	cluster *Cluster
	process.Maintenance
}

// adminCommandTimeout is the timeout for an admin command. It is short because the fault phase
// cannot end meanwhile.
const adminCommandTimeout = 3 * time.Second

// RunAdminCommand implements target.AdminCommands.
func (s adminCommander) RunAdminCommand(_ world.Proc, n world.NodeID, name string) error {
	return runAdminCommand(context.Background(), s.cluster.node(n), s, name)
}

// runAdminCommand runs an admin command on the node, for at most adminCommandTimeout.
func runAdminCommand(ctx context.Context, m *Machine, admin process.Maintenance, name string) error {
	ctx, cancel := context.WithTimeout(ctx, adminCommandTimeout)
	defer cancel()
	m.cluster.states.observe(m, commandPrefix+name, "" /* kind */)
	return admin.Do(ctx, m.Node, name)
}
