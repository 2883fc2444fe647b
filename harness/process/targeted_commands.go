package process

import (
	"context"
	"regexp"
	"slices"
	"time"

	"ordeal/nemesis"
	"ordeal/world"
	"ordeal/world/nodelog"
)

// commandPollInterval is the interval at which a targeted command checks for its event, and is then
// retried until the node accepts it.
const commandPollInterval = 10 * time.Millisecond

// An election time divided by these numbers bounds the delay of a command at nemesis.AtRandom.
const (
	randomDelayMinDivisor = 32
	randomDelayMaxDivisor = 2
)

// eventPatterns holds the words with which servers commonly log an event.
var eventPatterns = map[nemesis.CommandEvent]*regexp.Regexp{
	nemesis.AtElection: regexp.MustCompile(
		`(?i)\belect|candidate|(new|became|becoming|lost)\b.*\b(leader|master|primary)`),
	nemesis.AtSnapshot: regexp.MustCompile(`(?i)\b(snapshot|checkpoint|catchup)`),
}

// StartTargetedCommands implements nemesis.TargetedCommands. Until EndTargetedCommands is called,
// it sends the command each time that the event occurs on the node.
func (s adminCommander) StartTargetedCommands(id world.NodeID, name string, at nemesis.CommandEvent) {
	m := s.sys.node(id)
	s.sys.commands.repeat(func(ctx context.Context) string {
		if !s.awaitEvent(ctx, m, at) {
			return ""
		}
		ctx, cancel := context.WithTimeout(ctx, adminCommandTimeout)
		defer cancel()
		for wait := commandPollInterval; ; wait += commandPollInterval {
			sent := time.Now()
			err := s.Do(ctx, m.Node, name)
			// A command that fails only after a while has probably been running.
			if err == nil || time.Since(sent) > adminCommandInterval {
				m.log.note("sent " + name + " " + time.Since(sent).String() + " ago")
				break
			}
			if !Sleep(ctx, wait) {
				return ""
			}
		}
		Sleep(ctx, adminCommandInterval) // the command itself may log the event
		return m.Name
	})
}

// awaitEvent waits for the next occurrence of an event on a node. It returns false if ctx ends
// first.
//
// An event in eventPatterns occurs when the node logs a matching line, and AtRandom after a random
// part of an election time. Any other event occurs when the node starts a new process.
func (s adminCommander) awaitEvent(ctx context.Context, m *machine, at nemesis.CommandEvent) bool {
	if at == nemesis.AtRandom {
		election := electionMax(s.sys.cfg.Adapter)
		return Sleep(ctx, logUniform(election/randomDelayMinDivisor, election/randomDelayMaxDivisor))
	}
	pattern := eventPatterns[at]
	matches := func(l nodelog.Line) bool { return pattern.MatchString(l.Text) }
	seen := m.log.Count()
	started := m.log.started.Load()
	for Sleep(ctx, commandPollInterval) {
		lines := m.log.Since(seen)
		seen += len(lines)
		if pattern == nil && m.log.started.Load() != started {
			return true
		}
		if pattern != nil && slices.ContainsFunc(lines, matches) {
			return true
		}
	}
	return false
}

// EndTargetedCommands implements nemesis.TargetedCommands.
func (s adminCommander) EndTargetedCommands() (commands uint64, last string) {
	return s.sys.commands.end()
}
