package machines

import (
	"context"
	"time"

	"ordeal/harness/internal/wait"
	"ordeal/nemesis"
	"ordeal/world"
)

// commandPollInterval is the interval at which a targeted command is retried until the node
// accepts it.
const commandPollInterval = 10 * time.Millisecond

// An election time divided by these numbers bounds the delay of a command at nemesis.AtRandom.
const (
	randomDelayMinDivisor = 32
	randomDelayMaxDivisor = 2
)

// eventStates holds the state that each event other than nemesis.AtRandom stands for.
var eventStates = map[nemesis.CommandEvent]string{
	nemesis.AtRestart:  stateStart,
	nemesis.AtElection: stateElection,
	nemesis.AtSnapshot: stateSnapshot,
}

// StartTargetedCommands implements nemesis.TargetedCommands.
func (s adminCommander) StartTargetedCommands(
	ids []world.NodeID, name string, at nemesis.CommandEvent,
) (stop func() (commands uint64, last string)) {
	group := s.cluster.commands.Group()
	for _, id := range ids {
		group.Repeat(func(ctx context.Context) string { return s.sendAt(ctx, s.cluster.node(id), name, at) })
	}
	return group.End
}

// sendAt sends a command at the next occurrence of an event on a node. It returns the node's name, or ""
// if the node has not accepted the command.
func (s adminCommander) sendAt(ctx context.Context, m *Machine, name string, at nemesis.CommandEvent) string {
	if !s.awaitEvent(ctx, m, at) {
		return ""
	}
	ctx, cancel := context.WithTimeout(ctx, adminCommandTimeout)
	defer cancel()
	for pause := commandPollInterval; ; pause += commandPollInterval {
		sent := time.Now()
		err := runAdminCommand(ctx, m, s, name)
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
func (s adminCommander) awaitEvent(ctx context.Context, m *Machine, at nemesis.CommandEvent) bool {
	if at == nemesis.AtRandom {
		election := s.cluster.params.Election
		return wait.Sleep(ctx, logUniform(election/randomDelayMinDivisor, election/randomDelayMaxDivisor))
	}
	reached := make(chan struct{})
	notify := func(nemesis.Match) { close(reached) }
	cancel := s.cluster.states.watch(&stateWaiter{state: eventStates[at], node: m, notify: notify})
	defer cancel()
	select {
	case <-reached:
		return true
	case <-ctx.Done():
		return false
	}
}
