package shrink

import (
	"cmp"
	"slices"
	"time"

	"ordeal/checker"
	"ordeal/harness/runs"
	"ordeal/internal/xslices"
	"ordeal/nemesis"
	"ordeal/workloads"
	"ordeal/world"
)

// A candidate is a run to attempt.
type candidate struct {
	runs.Config
	// plan replaces Config.Schedule, unless keepsSchedule is set.
	plan nemesis.Plan
	// keepsSchedule is set for a cut, and for a run that generates its plan.
	keepsSchedule bool
}

// config returns the configuration of the run.
func (c candidate) config() runs.Config {
	config := c.Config.WithoutFiles() // shrinker.confirm repeats the best candidate to write its files
	if c.keepsSchedule {
		return config
	}
	config.LastStage = runs.StageOfLast(c.LastStage, c.plan.Steps)
	return config.WithSchedule(c.plan.String())
}

// withCalls returns c with a script, and without the companions that have no calls in it. It takes
// ownership of lines.
func (c candidate) withCalls(lines []workloads.Line) candidate {
	for i := range lines {
		lines[i].Result = workloads.CallResult{}
	}
	script := &workloads.Script{Version: workloads.ScriptVersion, Lines: lines}
	if c.Script != nil {
		script.Origin = c.Script.Origin
	}
	c.Script = script
	c.Companions = slices.DeleteFunc(slices.Clone(c.Companions), func(name string) bool {
		return !slices.ContainsFunc(lines, func(l workloads.Line) bool { return l.Workload == name })
	})
	return c
}

// A failedRun is a run that has failed. Its methods propose smaller candidates, the most promising
// first, and never perform them.
type failedRun struct {
	candidate
	summary *runs.Summary
	// failedAt is the time on the run's clock by which the failure is evident. It is at most the end of
	// the run.
	failedAt world.Time
	// length counts the faults, actions and requests up to the failure.
	length int
	size   size
	// parts holds the result of listParts.
	parts [partKinds][]part
}

// newFailedRun returns the run of a summary, whose failure is evident only after the given lag. It
// returns an error if the summary's plan is invalid.
func newFailedRun(s *runs.Summary, lag time.Duration) (failedRun, error) {
	// A run whose process has died lacks Summary.Schedule.
	plan, err := nemesis.ParsePlan(cmp.Or(s.Schedule, s.Config.Schedule))
	if err != nil {
		return failedRun{}, err
	}
	r := failedRun{
		candidate: candidate{Config: s.Config, plan: plan.Resolved(s.Faults)},
		summary:   s,
		failedAt:  s.FailureTime().Add(lag),
		length:    lengthOf(s),
	}
	if lag > 0 {
		r.failedAt = min(r.failedAt, secondsToTime(s.VirtualS))
	}
	r.size = sizeUntil(s, r.failedAt)
	r.parts = r.listParts()
	return r, nil
}

// secondsToTime converts a time in seconds, as summaries have it.
func secondsToTime(seconds float64) world.Time { return world.Time(seconds * float64(time.Second)) }

// canScript reports whether the run's calls were recorded, and can be repeated at the same times.
func (r failedRun) canScript() bool { return !r.Wall && r.summary.Script != nil }

// isReadable reports whether the run is short enough to read.
func (r failedRun) isReadable() bool { return r.length <= readableLength }

// isSmallerThan reports whether r has a smaller length than other, or else a plan with fewer lines.
func (r failedRun) isSmallerThan(other failedRun) bool {
	lines := func(p nemesis.Plan) int { return len(p.Steps) + len(p.Entries()) }
	return cmp.Or(r.length-other.length, lines(r.plan)-lines(other.plan)) < 0
}

// failsDuringFaults reports whether the failure is known to precede the healing.
func (r failedRun) failsDuringFaults() bool {
	t := r.summary.Times
	// A run without clients has steps, but no schedule that could end.
	hasSteps := slices.ContainsFunc(r.summary.Stages, func(s runs.Stage) bool { return s.Step > 0 })
	return t.Failure > 0 && ((t.FaultsEnd == 0 && !hasSteps) || r.failedAt <= t.FaultsEnd)
}

// actsAfterFailure reports whether a call, a fault or an action follows the failure.
func (r failedRun) actsAfterFailure() bool {
	return !sizeUntil(r.summary, secondsToTime(r.summary.VirtualS)).isWithin(r.size)
}

// endsAtStart reports whether a simulated run has ended while its system was starting, so that neither its
// schedule nor its steps have begun.
func (r failedRun) endsAtStart() bool {
	stages := r.summary.Stages
	return !r.Wall && len(stages) == 1 && stages[0].IsStart()
}

// failedAfter returns the time from the start of the fault phase to the failure, which is not negative.
func (r failedRun) failedAfter() time.Duration {
	if r.endsAtStart() {
		return 0
	}
	return max(0, r.failedAt.Sub(r.summary.Times.FaultsStart))
}

// A candidate may fail a little later than the run from which it is derived. It continues for an
// eighth of the time until that failure, and at least for slackMin.
const (
	slackDivisor = 8
	slackMin     = 100 * time.Millisecond
)

// faultsNeeded returns the length of the fault phase for the candidates of a run that fails during it.
func (r failedRun) faultsNeeded() time.Duration {
	failed := r.failedAfter().Truncate(time.Millisecond) + time.Millisecond
	withSlack := failed + max(slackMin, failed/slackDivisor).Truncate(time.Millisecond)
	// Slow faults can prolong the phase beyond its Duration.
	return max(failed, min(r.Duration, withSlack))
}

// deadlineSlack is added to each deadline, since even the start of a system varies in length.
const deadlineSlack = 2 * time.Second

// deadlineFor returns the time at which to cut an attempt whose failure is due at the given time.
func deadlineFor(due world.Time) world.Time { return (due + due/4).Add(deadlineSlack) }

// stageOf returns the stage of the step at a position, if that step has begun on the healed system.
func (r failedRun) stageOf(step int) (_ runs.Stage, found bool) {
	i := slices.IndexFunc(r.summary.Stages, func(s runs.Stage) bool { return s.Step == step })
	if i < 0 {
		return runs.Stage{}, false
	}
	return r.summary.Stages[i], true
}

// failingStep returns the position of the step in which the failure arose, or 0. Of the steps that run
// concurrently, that is the one whose action has revealed the failure.
func (r failedRun) failingStep() int {
	if stage := r.summary.FailedIn; stage != nil && stage.Step > 0 {
		return stage.Step
	}
	isRevealingCall := func(f world.FaultRecord) bool { return !f.HasSource() && r.revealsFailure(f) }
	return xslices.Find(r.summary.Faults, isRevealingCall).Step
}

// lastStageNeeded returns the check or the kind of step after which the candidates may end. It is "" if
// they may well fail later than the run, as they do if only the passing of time has revealed the failure.
func (r failedRun) lastStageNeeded() string {
	stage := r.summary.FailedIn
	if stage == nil || r.Wall || r.failsDuringFaults() || r.failedAt > secondsToTime(stage.EndS).Add(time.Millisecond) {
		return ""
	}
	hasFailed := func(c checker.DueCheck) bool { return c.Name == stage.Name && c.State == checker.Violated }
	switch {
	case stage.Step > 0:
		return r.plan.Steps[stage.Step-1].Name
	case !isStuck(r.summary) && (citesCalls(r.summary) || slices.ContainsFunc(r.summary.Due, hasFailed)):
		return stage.Name
	}
	return ""
}

// revealsFailure reports whether an action has ended at the very time of the failure, as a call with
// a wrong response does.
func (r failedRun) revealsFailure(f world.FaultRecord) bool {
	return (f.HasSource() || f.Evidence != "") && f.To() == r.summary.Times.Failure
}

// stepsBegun returns the positions of the plan's steps that began before the failure.
func (r failedRun) stepsBegun() (positions []int) {
	if r.endsAtStart() {
		return nil
	}
	for i, step := range r.plan.Steps {
		stage, hasStage := r.stageOf(i + 1)
		begun := hasStage && stage.StartS <= r.failedAt.Seconds()
		if begun || step.Concurrent || !r.summary.HasRecords() {
			positions = append(positions, i+1)
		}
	}
	return positions
}

// trimmed returns the run without what follows its failure. All candidates other than cuts start from
// it. The caller may modify the entries and the steps of its plan.
func (r failedRun) trimmed() candidate { return r.without(nil) }

// without returns the run without the given parts, and without what follows its failure. If the parts
// include calls, the candidate makes the other recorded calls instead of generating its own.
func (r failedRun) without(parts []part) candidate {
	removed := map[partID]bool{}
	for _, p := range parts {
		removed[p.partID] = true
	}
	c := candidate{Config: r.Config}
	c.CutAt = 0
	c.LastStage = r.lastStageNeeded()
	c.plan.Start = withoutEntries(r.plan.Start, nemesis.StartStep, removed)
	c.plan.Schedule = withoutEntries(r.plan.Schedule, 0, removed)
	for _, position := range r.stepsBegun() {
		if !removed[partID{step: position}] {
			c.plan.Steps = append(c.plan.Steps, r.stepWithout(position, removed))
		}
	}
	if slices.ContainsFunc(parts, func(p part) bool { return p.call > 0 }) {
		c = c.withCalls(r.callsWithout(removed))
		if slices.ContainsFunc(parts, r.isSetup) {
			c.Script.Origin = r.summary.Script.Origin
		}
	}
	if r.failsDuringFaults() {
		c = c.window(0, r.faultsNeeded())
		c.Unhealed = true
	}
	return c
}

// isSetup reports whether a part is a call of the workload's setup.
func (r failedRun) isSetup(p part) bool {
	return p.call > 0 && r.summary.Script.Lines[p.call-1].Phase == workloads.SetupPhase
}

// withoutEntries returns a copy of a schedule without the removed entries. step is the position of the
// schedule's step, or 0.
func withoutEntries(schedule nemesis.Schedule, step int, removed map[partID]bool) (kept nemesis.Schedule) {
	for i, e := range schedule {
		if !removed[partID{step: step, entry: i + 1}] {
			kept = append(kept, e)
		}
	}
	return kept
}

// stepWithout returns the step at a position without the removed entries, actions and families.
func (r failedRun) stepWithout(position int, removed map[partID]bool) nemesis.Step {
	step := r.plan.Steps[position-1]
	step.Schedule = withoutEntries(step.Schedule, position, removed)
	numbers := []int{} // nil would select all actions
	selects := false
	for _, p := range r.parts[actionPart] {
		switch {
		case p.step != position:
		case p.action > 0 && !removed[p.partID]:
			numbers = append(numbers, p.action)
		case p.action > 0:
			selects = true
		case p.variant != "" && removed[p.partID]:
			step.Nemesis = nemesis.Plan{Steps: []nemesis.Step{step}}.Without([]string{p.variant}).Steps[0].Nemesis
		}
	}
	if selects {
		slices.Sort(numbers)
		step.Only = numbers
	}
	return step
}

// callsWithout returns the recorded calls that are not removed, in their order.
func (r failedRun) callsWithout(removed map[partID]bool) (lines []workloads.Line) {
	for i, l := range r.summary.Script.Lines {
		if l.Phase != workloads.FinalPhase && !removed[partID{call: i + 1}] {
			lines = append(lines, l)
		}
	}
	return lines
}
