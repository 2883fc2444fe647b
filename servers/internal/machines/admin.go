package machines

import (
	"context"
	"errors"
	"fmt"
	"time"

	"ordeal/nemesis/target"
	"ordeal/servers"
	"ordeal/servers/internal/wait"
	"ordeal/workloads"
	"ordeal/world"
)

// adminCommander runs an adapter's admin commands, immediately or at an event of the server.
type adminCommander struct {
	cluster *Cluster
	servers.Maintenance
}

// adminCommandTimeout is the timeout for an admin command. It is short because the fault phase
// cannot end meanwhile.
const adminCommandTimeout = 3 * time.Second

// RunAdminCommand implements target.AdminCommands.
func (s adminCommander) RunAdminCommand(_ world.Proc, n world.NodeID, name string) error {
	return markRejection(runAdminCommand(context.Background(), s.cluster.node(n), s, name))
}

// markRejection adds target.ErrCommandRejected to the error of a request that has had no effect.
func markRejection(err error) error {
	if errors.Is(err, workloads.ErrNoEffect) {
		return fmt.Errorf("%w: %w", target.ErrCommandRejected, err)
	}
	return err
}

// An election time divided by briefCommandDivisor is the longest time for which a command may block
// its node without a report. The repeated commands of a fault leave the node enough time to serve.
const briefCommandDivisor = 16

// runAdminCommand runs an admin command on the node, for at most adminCommandTimeout. It reports the
// node as disturbed unless the command is brief.
func runAdminCommand(ctx context.Context, m *Machine, admin servers.Maintenance, name string) error {
	ctx, cancel := context.WithTimeout(ctx, adminCommandTimeout)
	defer cancel()
	do := func(ctx context.Context) error { return admin.Do(ctx, m.Node, name) }
	sent := time.Now()
	err := m.cluster.Request(ctx, commandPrefix+name, target.Match{Store: world.NodeID(m.ID)}, do)
	if time.Since(sent) > m.cluster.params.Election/briefCommandDivisor {
		m.reportDisturbance(sent)
	}
	return err
}

// commandPollInterval is the interval at which a targeted command is retried until the node
// accepts it.
const commandPollInterval = 10 * time.Millisecond

// An election time divided by these numbers bounds the delay of a command at target.AtRandom.
const (
	randomDelayMinDivisor = 32
	randomDelayMaxDivisor = 2
)

// eventStates holds the state that each event other than target.AtRandom stands for.
var eventStates = map[target.CommandEvent]string{
	target.AtRestart:  stateStart,
	target.AtElection: stateElection,
	target.AtSnapshot: stateSnapshot,
}

// StartTargetedCommands implements target.AdminCommands.
func (s adminCommander) StartTargetedCommands(
	ids []world.NodeID, name string, at target.CommandEvent,
) (stop func() (commands uint64, last string)) {
	group := s.cluster.commands.Group()
	for _, id := range ids {
		group.Repeat(func(ctx context.Context) string { return s.sendAt(ctx, s.cluster.node(id), name, at) })
	}
	return group.End
}

// sendAt sends a command at the next occurrence of an event on a node. It returns the node's name, or ""
// if the node has not accepted the command.
func (s adminCommander) sendAt(ctx context.Context, m *Machine, name string, at target.CommandEvent) string {
	if !s.awaitEvent(ctx, m, at) {
		return ""
	}
	ctx, cancel := context.WithTimeout(ctx, adminCommandTimeout)
	defer cancel()
	for pause := commandPollInterval; ; pause += commandPollInterval {
		sent := time.Now()
		err := runAdminCommand(ctx, m, s, name)
		if !errors.Is(err, workloads.ErrNoEffect) {
			m.reportDisturbance(sent) // even a brief command may upset the work that it races with
		}
		// A command that fails only after a while has probably been running.
		if err == nil || time.Since(sent) > adminCommandInterval {
			m.log.Note("sent " + name + " " + time.Since(sent).String() + " ago")
			break
		}
		if !wait.Sleep(ctx, pause) {
			return ""
		}
	}
	wait.Sleep(ctx, adminCommandInterval) // the command itself may log the event
	return m.Name
}

// awaitEvent waits for the next occurrence of an event on a node. It returns false if ctx ends
// first. AtRandom occurs after a random part of an election time.
func (s adminCommander) awaitEvent(ctx context.Context, m *Machine, at target.CommandEvent) bool {
	if at == target.AtRandom {
		election := s.cluster.params.Election
		return wait.Sleep(ctx, logUniform(election/randomDelayMinDivisor, election/randomDelayMaxDivisor))
	}
	reached := make(chan struct{})
	notify := func(target.Match) { close(reached) }
	cancel := s.cluster.states.watch(&stateWaiter{state: eventStates[at], node: m, notify: notify})
	defer cancel()
	select {
	case <-reached:
		return true
	case <-ctx.Done():
		return false
	}
}
