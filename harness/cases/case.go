// Package cases describes a failure in a form that survives a rebuild of the system.
//
// A seed belongs to one build: almost any change of the code shifts the timing of its run, so that the
// run misses a race that is still there. A [Case] describes a family of runs instead, called its
// attempts. They share a plan, whose faults and calls may wait for events, and differ in all other
// random choices. The case records how often its attempts failed on the build that had the failure.
// From that [Rate] follows how many attempts must pass before another build may be called fixed.
//
// An attempt counts only if it has passed the [Check] that failed, and only if no [Changes] have
// weakened the test. A change may also have moved the failure beyond the reach of the attempts, so
// the answer "fixed" ends with a fresh [Search].
//
// A [Tester] makes cases and performs their attempts.
package cases

import (
	"math/rand/v2"
	"slices"
	"time"

	"ordeal/checker"
	"ordeal/harness/known"
	"ordeal/harness/runs"
	"ordeal/internal/xslices"
	"ordeal/nemesis"
	"ordeal/nemesis/catalog"
	"ordeal/nemesis/fault"
	"ordeal/workloads"
	"ordeal/world"
)

// Case is a family of runs that fail in one way, at a measured rate.
type Case struct {
	// Headline describes the failure from which the case was made. It is only a comment in the file.
	Headline string `json:"-"`
	// Program is the command that tests the system, such as "ordeal test etcd", without a version. It is
	// "" for a user's own system.
	Program string `json:"program,omitempty"`
	// Failure identifies the failure.
	Failure FailureID `json:"failure"`
	// Check is the check that the failed attempts have violated.
	Check Check `json:"check,omitzero"`
	// Rate was measured with the attempts that followed the choice of the timeline.
	Rate Rate `json:"rate"`
	// Effort is the processor time that was allowed for making the case. More might yield a higher rate.
	Effort time.Duration `json:"effort_ns"`
	// Settled is set if making the case has ended before that limit, so that more would change nothing.
	Settled bool `json:"settled,omitempty"`
	// Timeline is the run from which the attempts are derived.
	Timeline `json:"-"`
	// Needs holds what has happened in every failed attempt, as Happenings names it, with the number of
	// the attempts of Rate that have had it. If another build has it less often, more must pass.
	Needs map[string]int `json:"needs,omitempty"`
	// Search describes the runs with new seeds that follow the attempts.
	Search Search `json:"search,omitzero"`
	// Also holds the names of the causes of the attempts that have neither passed nor had a new failure,
	// and those of the known failures of the original run.
	Also []string `json:"also,omitempty"`
	// Untested names the new failures of the original run that shrinking has lost. They may be
	// consequences of the failure, or other bugs.
	Untested []string `json:"untested,omitempty"`
	// Terms are those of the build that had the failure, or nil if they are unknown.
	Terms *runs.Terms `json:"terms,omitempty"`
	// Recorded lists runs that have had the failure, beginning with the one that was not shrunk. It is
	// empty in version 1, and in the result of MeasureWhole, whose timeline is that run itself.
	Recorded []Recorded `json:"recorded,omitempty"`
}

// A Tester makes cases, and performs their attempts, on one build.
type Tester struct {
	// Runner performs the runs.
	Runner runs.Runner
	// Status receives the progress.
	Status func(text string)
	// Announce, if not nil, receives the result of the original seed as soon as it is known, and later
	// the first estimate of the time left.
	Announce func(text string)
}

// FailureID identifies a failure across runs and builds.
type FailureID struct {
	// Symptom is known.Failure.Symptom.
	Symptom string `json:"symptom"`
	// Known is the name of the rule or the excuse that has matched the failure, or "" if it was new.
	Known string `json:"known,omitempty"`
	// Stuck is set for a liveness failure. Which check detects one first varies between runs.
	Stuck bool `json:"stuck,omitempty"`
}

// IDOf returns the main failure of a failed run.
func IDOf(s *runs.Summary) FailureID {
	main := s.MainFailure()
	f := FailureID{Symptom: main.Symptom, Stuck: main.Follows || s.Kind == known.KindNoRecovery}
	if main.Status != known.StatusNew {
		f.Known = main.Name
	}
	return f
}

// In reports whether a run has the failure. One that a different rule explains is another bug with the
// same symptom.
func (f FailureID) In(s *runs.Summary) bool {
	_, found := f.find(s)
	return found
}

// find returns the failure of a run for which In is true.
func (f FailureID) find(s *runs.Summary) (_ known.Failure, found bool) {
	for _, g := range failuresOf(s) {
		alike := known.Alike(g.Symptom, f.Symptom) || (f.Stuck && IDOf(s).Stuck)
		if alike && (g.Status == known.StatusNew || g.Name == f.Known) {
			return g, true
		}
	}
	return known.Failure{}, false
}

// failuresOf returns all failures of a run, even if its Executor has listed none.
func failuresOf(s *runs.Summary) known.Failures {
	switch {
	case s.Verdict != checker.FAIL:
		return nil
	case len(s.Failures) == 0:
		return known.Failures{s.MainFailure()}
	}
	return s.Failures
}

// anySuccess is among the Happenings of a run in which an operation has succeeded.
const anySuccess = "a successful operation"

// Happenings names the faults that may have taken effect before a run's failure or end, and whether any
// operation has succeeded. The names are sorted, and do not say when something has happened.
func Happenings(s *runs.Summary) (names []string) {
	inTime := func(seconds float64) bool { return s.Times.Failure == 0 || seconds <= s.Times.Failure.Seconds() }
	if s.Ops.Ok > 0 {
		names = append(names, anySuccess)
	}
	for _, f := range s.Faults {
		if f.IsFault() && !f.Inert() && inTime(f.AtS) {
			names = append(names, happeningOf(f))
		}
	}
	return xslices.SortedSet(names)
}

// happeningOf returns the name of one of a run's faults among its Happenings. The text of a fault that a step
// has chosen depends on the state of the system, which any fix may change, so only its family counts.
func happeningOf(f world.FaultRecord) string {
	if f.Entry != fault.NoEntry {
		return f.Fault
	}
	return f.Kind + inStep + f.StepName
}

// inStep separates the family from the step in such a name.
const inStep = " in step "

// evidenceMin is the number of failures below which the pauses of a case may have been chosen by accident.
const evidenceMin = 3

// Pauses describes the pauses of goroutines that have occurred in every failed attempt. They usually name
// the race.
func (c *Case) Pauses() (descriptions []string) {
	if c.Rate.Failures < evidenceMin {
		return nil
	}
	for _, e := range xslices.Filter(c.Plan.Schedule, c.isNeededPause) {
		descriptions = append(descriptions, e.Fault.(catalog.PauseGoroutine).GoroutinePause.String())
	}
	return descriptions
}

// An unrelated change can shift a periodic activity, or make the system a little faster or slower. The
// attempts therefore begin after a random lead, and proceed at a random pace. A timeline that depends on
// a coincidence of clock times then has a low rate, as it should.
const (
	// leadMax bounds the usual lead.
	leadMax = 500 * time.Millisecond
	// One in longLeadOdds attempts has a lead of up to longLeadMax instead.
	longLeadOdds = 8
	longLeadMax  = 5 * time.Second
	// The times of an attempt are multiplied by a factor from paceMin to paceMax.
	paceMin = 0.85
	paceMax = 1.2
)

// AnySeed is the seed of a step that gets another seed in each attempt.
const AnySeed = 0

// Attempt returns attempt number n, which is a pure function of the timeline and n. The rates in
// existing files rest on this function, so a change of its distribution needs a new Version.
func (t Timeline) Attempt(n uint64) Timeline {
	rng := rand.New(rand.NewPCG(n, t.Seed))
	t.SecondSeed = uint64(rng.Uint32()) + 1
	lead := time.Duration(rng.Int64N(int64(leadMax)))
	if rng.IntN(longLeadOdds) == 0 {
		lead = time.Duration(rng.Int64N(int64(longLeadMax)))
	}
	// The conversion prevents a fused operation, whose rounding depends on the processor.
	pace := paceMin + float64((paceMax-paceMin)*rng.Float64())
	t.Plan.Steps = slices.Clone(t.Plan.Steps)
	for i, step := range t.Plan.Steps {
		if step.Seed == AnySeed {
			t.Plan.Steps[i].Seed = uint64(rng.Uint32()) + 1
		}
	}
	if len(t.Times()) == 0 {
		return t
	}
	return t.Retimed(func(at time.Duration) time.Duration { return lead + time.Duration(pace*float64(at)) })
}

// A Timeline is a run whose faults and calls can be moved in time. Its methods return copies.
type Timeline struct {
	// Config is the run, apart from its Schedule. It has neither a cut nor a directory.
	runs.Config
	// Plan holds all faults and steps.
	Plan nemesis.Plan
}

// Run returns the configuration of the run.
func (t Timeline) Run() runs.Config { return t.WithSchedule(t.Plan.String()) }

// Times returns the times at which faults begin and end and calls are due, in ascending order. They count
// from the start of the fault phase.
func (t Timeline) Times() (times []time.Duration) {
	for _, e := range t.Plan.Schedule {
		times = append(times, e.At, e.At+e.For)
	}
	if t.Script != nil {
		for _, l := range t.Script.Lines {
			if l.Phase == workloads.MainPhase {
				times = append(times, max(0, l.At))
			}
		}
	}
	return xslices.SortedSet(times)
}

// timeUnit is the precision of the times that Retimed produces.
const timeUnit = 10 * time.Microsecond

// Retimed returns the timeline with each of its Times, and its Duration, replaced by the result of a
// function. That function must not decrease, and must not return a negative time.
func (t Timeline) Retimed(exact func(time.Duration) time.Duration) Timeline {
	move := func(at time.Duration) time.Duration { return exact(max(0, at)).Round(timeUnit) }
	t.Duration = max(timeUnit, move(t.Duration))
	t.Plan.Schedule = slices.Clone(t.Plan.Schedule)
	for i, e := range t.Plan.Schedule {
		t.Plan.Schedule[i].At = move(e.At)
		if e.For > 0 {
			t.Plan.Schedule[i].For = max(timeUnit, move(e.At+e.For)-move(e.At))
		}
	}
	if t.Script == nil {
		return t
	}
	lines := slices.Clone(t.Script.Lines)
	for i, l := range lines {
		if l.Phase == workloads.MainPhase {
			lines[i].At = move(l.At)
		}
	}
	t.Script = &workloads.Script{Version: workloads.ScriptVersion, Lines: lines}
	return t
}

// With returns the timeline with further entries in its schedule. Each follows those with the same time.
func (t Timeline) With(entries ...fault.Entry) Timeline {
	t.Plan.Schedule = slices.Concat(t.Plan.Schedule, entries)
	slices.SortStableFunc(t.Plan.Schedule, func(a, b fault.Entry) int { return int(a.At - b.At) })
	return t
}

// WithFault returns the timeline with the fault of entry i replaced.
func (t Timeline) WithFault(i int, f fault.Fault) Timeline {
	t.Plan.Schedule = slices.Clone(t.Plan.Schedule)
	t.Plan.Schedule[i].Fault = f
	return t
}
