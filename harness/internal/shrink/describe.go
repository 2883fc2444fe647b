package shrink

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"ordeal/harness"
	"ordeal/internal/xslices"
	"ordeal/nemesis"
	"ordeal/workloads"
	"ordeal/world"
)

// timedLine is a line of Steps.
type timedLine struct {
	at   world.Time
	text string
	// involved is set for a request of the counterexample.
	involved bool
}

// TimeWidth is the width of the time at the start of each line of Steps.
const TimeWidth = len("  10.000 s  ")

// Steps returns a line for each step of a shrunk run. Of a large run, it returns the lines of the
// plan's steps, and the last faults, actions and requests of the counterexample.
func Steps(s *harness.Summary) (texts []string) {
	const stepsMax = 20
	lines := disturbancesOf(s)
	requests := requestsOf(s)
	if len(lines)+len(requests) > stepsMax {
		requests = xslices.Filter(requests, func(l timedLine) bool { return l.involved })
	}
	lines = append(lines, requests...)
	byTime := func(a, b timedLine) int { return cmp.Compare(a.at, b.at) }
	slices.SortStableFunc(lines, byTime)
	lines = lines[max(0, len(lines)-stepsMax):]
	if omitted := countSteps(s) - len(lines); omitted > 0 {
		texts = append(texts, fmt.Sprintf("%*s(%s omitted)", TimeWidth, "", nemesis.Plural(omitted, "step")))
	}

	lines = append(planStepsOf(s), lines...)
	slices.SortStableFunc(lines, byTime)
	for _, l := range lines {
		texts = append(texts, fmt.Sprintf("  %6.3f s  %s", l.at.Seconds(), l.text))
	}
	return texts
}

// planStepsOf returns the line of each step of the plan that began before the failure.
func planStepsOf(s *harness.Summary) (lines []timedLine) {
	plan, _ := nemesis.ParsePlan(s.Schedule) // the run has printed it
	for _, step := range plan.Steps {
		if step.Concurrent {
			lines = append(lines, timedLine{at: s.Times.FaultsStart, text: step.String()})
		}
	}
	for _, stage := range s.Stages {
		if stage.Step > 0 && stage.StartS <= s.FailureTime().Seconds() {
			lines = append(lines, timedLine{at: secondsToTime(stage.StartS), text: plan.Steps[stage.Step-1].String()})
		}
	}
	return lines
}

// disturbancesOf returns a line for each fault and each action up to the failure.
func disturbancesOf(s *harness.Summary) (lines []timedLine) {
	for _, f := range s.Faults {
		if (f.IsFault() || f.Step > 0) && f.Skipped == "" && f.From() <= s.FailureTime() {
			lines = append(lines, timedLine{at: f.From(), text: withResult(f.Title(), f.Evidence)})
		}
	}
	return lines
}

// requestsOf returns a line for each request of the clients up to the failure. Of the final reads, it
// includes only those that the violation cites.
func requestsOf(s *harness.Summary) (lines []timedLine) {
	if s.Script == nil {
		return nil
	}
	for _, l := range s.Script.Lines {
		at := s.Script.Origin.Add(l.At)
		if l.Result.Involved || (l.Phase != workloads.FinalPhase && at <= s.FailureTime()) {
			request := fmt.Sprintf("c%d %s", l.Client, l.Result.Request)
			text := withResult(request, l.Result.Response)
			lines = append(lines, timedLine{at: at, text: text, involved: l.Result.Involved})
		}
	}
	return lines
}

// withResult appends a result to the description of a step, unless it is "".
func withResult(step, result string) string { return strings.TrimSuffix(step+": "+result, ": ") }

// countSteps returns the number of faults, actions and requests up to the failure of a run.
func countSteps(s *harness.Summary) int {
	if s.Script == nil {
		return len(disturbancesOf(s)) + s.Ops.All()
	}
	return len(disturbancesOf(s)) + len(requestsOf(s))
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
