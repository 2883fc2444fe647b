package shrink

import (
	"fmt"
	"time"

	"ordeal/harness"
	"ordeal/internal/xslices"
	"ordeal/nemesis"
	"ordeal/workloads"
	"ordeal/world"
)

// countSteps returns the number of faults, actions and requests up to the failure of a run. Of the
// final reads, it counts only those that the violation cites.
func countSteps(s *harness.Summary) int {
	steps := xslices.Count(s.Faults, func(f world.FaultRecord) bool {
		return (f.IsFault() || f.Step > 0) && f.Skipped == "" && f.From() <= s.FailureTime()
	})
	if s.Script == nil {
		return steps + s.Ops.All()
	}
	for _, l := range s.Script.Lines {
		if l.Result.Involved || (l.Phase != workloads.FinalPhase && s.Script.Origin.Add(l.At) <= s.FailureTime()) {
			steps++
		}
	}
	return steps
}

// Size describes the size of a run, such as "40 operations of 1 client and 2 faults in 300ms, and 5
// actions". It adds the time until the failure if that is most of the run.
func Size(s *harness.Summary) string {
	duration := s.Config.Duration
	if s.Config.CutAt > 0 {
		duration = min(duration, s.Config.CutAt.Sub(s.Times.FaultsStart))
	}
	text := fmt.Sprintf("%s of %s and %s in %v", nemesis.Plural(s.Ops.All(), "operation"),
		nemesis.Plural(clientsOf(s), "client"), nemesis.Plural(s.Attempted(), "fault"),
		duration.Round(time.Millisecond))
	if load, _ := workloads.ByName(s.Workload); !load.HasClients() {
		text = nemesis.Plural(s.Attempted(), "fault")
	}
	isAction := func(f world.FaultRecord) bool { return !f.IsFault() && f.Step > 0 && f.From() <= s.FailureTime() }
	if actions := xslices.Count(s.Faults, isAction); actions > 0 {
		text += ", and " + nemesis.Plural(actions, "action")
	}
	if wait := s.Times.Failure.Sub(s.Times.FaultsEnd); s.Times.FaultsEnd > 0 && wait > max(duration, time.Second) {
		text += fmt.Sprintf(", %v before the failure", wait.Round(time.Second))
	}
	return text
}

// clientsOf returns the number of clients that make calls. Those that only send probes and final reads
// count only if there are no others.
func clientsOf(s *harness.Summary) int {
	c := s.Config
	if c.Script == nil {
		return c.Clients
	}
	type client struct {
		workload string
		index    int
	}
	active := map[client]bool{}
	lines := c.Script.Lines
	if len(lines) == 0 && s.Script != nil {
		lines = s.Script.Lines
	}
	for _, l := range lines {
		active[client{workload: l.Workload, index: l.Client}] = true
	}
	return len(active)
}
