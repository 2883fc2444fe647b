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

// commandPollInterval is the interval at which an aimed command checks for its event, and is then
// retried until the node accepts it.
const commandPollInterval = 10 * time.Millisecond

// eventPatterns holds the words with which servers commonly log an event.
var eventPatterns = map[nemesis.CommandEvent]*regexp.Regexp{
	nemesis.AtElection: regexp.MustCompile(`(?i)\belect|candidate|(new|became|becoming|lost)\b.*\b(leader|master|primary)`),
	nemesis.AtSnapshot: regexp.MustCompile(`(?i)\b(snapshot|checkpoint|catchup)`),
}

// StartTargetedCommands implements nemesis.TargetedCommands.
func (s adminCommander) StartTargetedCommands(id world.NodeID, name string, at nemesis.CommandEvent) {
	m, pattern := s.sys.node(id), eventPatterns[at]
	s.sys.commands.repeat(func(ctx context.Context) string {
		if election := electionMax(s.sys.cfg.Adapter); at == nemesis.AtRandom && !Sleep(ctx, logUniform(election/32, election/2)) {
			return ""
		}
		for seen, started := m.log.Count(), m.log.started.Load(); at != nemesis.AtRandom; {
			if !Sleep(ctx, commandPollInterval) {
				return ""
			}
			lines := m.log.Since(seen)
			if seen += len(lines); pattern == nil && m.log.started.Load() != started ||
				pattern != nil && slices.ContainsFunc(lines, func(l nodelog.Line) bool { return pattern.MatchString(l.Text) }) {
				break
			}
		}
		ctx, cancel := context.WithTimeout(ctx, adminCommandTimeout)
		defer cancel()
		for wait := commandPollInterval; ; wait += commandPollInterval {
			// A command that fails only after a while has probably been running.
			if sent := time.Now(); s.Do(ctx, m.Node, name) == nil || time.Since(sent) > adminCommandInterval {
				m.log.note("sent " + name + " " + time.Since(sent).String() + " ago")
				break
			} else if !Sleep(ctx, wait) {
				return ""
			}
		}
		Sleep(ctx, adminCommandInterval) // the command itself may log the event
		return m.Name
	})
}

// EndTargetedCommands implements nemesis.TargetedCommands.
func (s adminCommander) EndTargetedCommands() (commands uint64, last string) {
	return s.sys.commands.end()
}
