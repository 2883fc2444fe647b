package cases

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"time"

	"ordeal/checker"
	"ordeal/harness/runs"
	"ordeal/internal/xslices"
	"ordeal/nemesis"
	"ordeal/nemesis/catalog"
	"ordeal/nemesis/fault"
	"ordeal/nemesis/generate"
)

// The attempts of a timeline repeat its times, lengths and load. However many pass, they miss a bug
// that a change has only moved. An answer therefore ends with runs that depart from the timeline.

// Search describes the fresh search of a case. It is zero if the system's runs have neither faults
// nor a load, because the attempts then are new seeds already.
type Search struct {
	// Nemesis selects the families of the faults and the changes that have preceded the shrunk failure.
	Nemesis string `json:"nemesis"`
	// RunsToFind is Summary.RunsToFind of the original run.
	RunsToFind int `json:"runs_to_find,omitempty"`
}

// searchFor returns the search for the failure of a run, which small has with fewer faults.
func searchFor(original, small *runs.Summary) Search {
	if small.Indivisible {
		return Search{}
	}
	families := original.Available.Intersect(small.LatestChanges)
	for _, f := range small.Faults {
		if f.WasAttempted() && f.From() <= small.FailureTime() {
			families = append(families, f.Kind)
		}
	}
	if !small.HasRecords() {
		plan, _ := nemesis.ParsePlan(small.Schedule) // the run has parsed it
		for _, e := range plan.Entries() {
			families = append(families, fault.FamilyOf(fault.VariantOf(e.Fault)))
		}
	}
	allowed, _ := nemesis.ParseSelection(original.Config.Nemesis) // likewise
	if len(allowed) == 0 && original.Config.Schedule != "" {      // as in a check of the setup
		allowed = nemesis.All()
	}
	return Search{Nemesis: allowed.Intersect(families).String(), RunsToFind: original.RunsToFind}
}

const (
	// A fresh search must finish searchFactor runs for each that the original search has needed, and
	// at least freshRunsMin.
	searchFactor = 3
	freshRunsMin = 4
	// freshCostMax is the cost after which the minimum suffices, however long that search was.
	freshCostMax = 5 * time.Minute
	// freshTries bounds the runs, for each one that must finish.
	freshTries = 5
	// cheapRunsMax bounds the runs of a search, and the variations, for which Question.Budget pays.
	cheapRunsMax = 200
	// freshSeedOffset separates the new seeds from those that the original search has tried.
	freshSeedOffset = 1_000_000
	// freshDurationMin bounds the length of a run whose original had only steps.
	freshDurationMin = time.Second
	// fullLoadClients is the minimum number of clients of a run with the full load.
	fullLoadClients = 8
	// lightRate is the number of operations per second with which a long run is still cheap.
	lightRate = 20
	// largeValueBytes is the size of the values with which such a run still accumulates much data. The
	// system's own limit applies too.
	largeValueBytes = 32 << 10
)

// lengthFactors multiply the duration of the runs with a light load, in turn. Those with the full
// load get a quarter of that.
var lengthFactors = []time.Duration{4, 4, 16}

// freshRun returns run n of the fresh search, counting from 0. Every other run has the load and the
// duration of the original run. The rest take turns in looking for a threshold that a change has
// raised, with the full load, and for a failure that it has postponed, with a long run. Half of those
// have their faults late, because a restart resets most thresholds and timers.
func (v *verification) freshRun(n int) runs.Config {
	run := v.Config
	if len(v.Recorded) > 0 {
		run = v.Recorded[0].Config
		run.LastStage = v.Recorded[0].LastStage
	}
	run.Seed += freshSeedOffset + uint64(n)
	if n%4 != 2 || run.Nemesis == "" { // the rest keep all families of the original search
		run.Nemesis = v.Search.Nemesis
	}
	run.Duration = max(run.Duration, freshDurationMin)
	run.SecondSeed, run.CutAt = 0, 0
	run.Schedule, run.Script = "", nil
	run.Unprobed = false
	run.ConfirmExcuses = true // or a rule that names a harmless fault could hide the failure
	if n%2 == 0 {
		return run
	}

	run.Duration = max(run.Duration, runs.DefaultDuration)
	factor := lengthFactors[n/4%len(lengthFactors)]
	if n%4 == 1 {
		run.Clients = max(run.Clients, fullLoadClients)
		run.Knobs.Rate = 0
		run.LastStage = "" // a change may have moved the failure to a later stage
		factor /= 4
	} else {
		run.Options = v.Options // the world of the shrunk run is cheaper, and allows the failure
		run.Knobs.Rate = lightRate
		if n/8%2 == 0 {
			run.Knobs.ValueMin, run.Knobs.ValueMax = largeValueBytes, largeValueBytes
		}
	}
	if n/4%2 == 0 {
		run.LateFaults = true
		run.LastStage = "" // the faults of the ending may be the only ones
	}
	if !run.Wall {
		run.Duration = max(run.Duration, min(factor*run.Duration, v.affordable))
	}
	return run
}

// freshRunsNeeded returns the number of runs of the fresh search that must finish their checks.
func (v *verification) freshRunsNeeded() int {
	switch {
	case v.Search == Search{} || v.PrecedesSearch:
		return 0
	case v.fresh.spent >= cmp.Or(v.SearchBudget, freshCostMax):
		return freshRunsMin
	}
	return max(freshRunsMin, searchFactor*v.Search.RunsToFind)
}

// checkSetup performs Question.SetupCheck. It notices a build that refuses a declared request.
func (v *verification) checkSetup(ctx context.Context) (err error) {
	if v.SetupCheck == nil || v.PrecedesSearch {
		return nil
	}
	v.Status("checking the setup")
	if v.setup, err = v.run(ctx, v.SetupCheck(v.freshRun(0))); err == nil {
		v.note(v.setup, "the setup check")
	}
	return err
}

// searchAfresh performs the fresh search. Another bug may fail all of its runs, so a failed run
// counts if it has finished its checks.
func (v *verification) searchAfresh(ctx context.Context) error {
	take := func(s *runs.Summary) {
		flaw := flawOf(s)
		if s.Verdict == checker.FAIL && s.HasRecords() && countUnfinished(s) == 0 {
			flaw = ""
		}
		v.fresh.add(s, flaw)
		v.requests = append(v.requests, requestsOf(s)...)
		v.note(s, fmt.Sprintf("run %d of a fresh search", v.fresh.attempts))
		v.Status(fmt.Sprintf("searching with new seeds: run %d, of at least %d", v.fresh.attempts, v.freshRunsNeeded()))
	}
	// A fix may keep the attempts from reaching the check, so the search must make up for them.
	unexercised := passesMin - v.exercised
	isOver := func() bool {
		needed := max(v.freshRunsNeeded(), freshRunsMin, unexercised)
		if v.fresh.passes < v.freshRunsNeeded() || v.exercised < passesMin || v.missingRequest() != "" {
			return v.fresh.attempts >= freshTries*needed
		}
		return v.PrecedesSearch || v.fresh.spent >= v.Budget/2 || v.fresh.attempts >= cheapRunsMax
	}
	config := func(n int) runs.Config {
		if v.fresh.passes >= v.freshRunsNeeded() && v.fresh.spent > v.Budget/2 {
			return v.freshRun(2 * n) // the cheaper runs suffice for what is still missing
		}
		return v.freshRun(n)
	}
	err := v.perform(ctx, series{config: config, take: take, isOver: isOver})
	if runs.IsUsage(err) { // a given plan may have had faults that cannot be generated
		v.whyUnsearched = err
		return nil
	}
	return err
}

// missingRequest returns a request of the original run that the fresh search has not had, or "". The
// attempts may have a single read during a partition, which a fixed system rightly refuses.
func (v *verification) missingRequest() string {
	if len(v.Recorded) == 0 {
		return ""
	}
	return xslices.Find(v.Recorded[0].Requests, func(name string) bool { return !slices.Contains(v.requests, name) })
}

const (
	// variationDelayMax and variationStretchMax bound the changes of the times of a variation.
	variationDelayMax   = time.Minute
	variationStretchMax = 10
	// The first growingVariations approach that delay step by step. A run can cost in proportion to its
	// length, so one that begins with the longest could exceed the budget tenfold.
	growingVariations = 4
	// attemptsPerShift is the number of variations for each of holdShifts.
	attemptsPerShift = 3
)

// delayed returns variation n of the timeline, which begins much later and proceeds more slowly.
func (c *Case) delayed(n int) runs.Config {
	t := c.Attempt(2*firstAnswerAttempt + uint64(n))
	rng := rand.New(rand.NewPCG(uint64(n), c.Seed))
	lateness, slowness := rng.Float64(), rng.Float64()
	if n < growingVariations {
		lateness = float64(n+1) / growingVariations
		slowness *= lateness
	}
	delay := math.Pow(variationDelayMax.Seconds(), lateness) * float64(time.Second)
	stretch := math.Pow(variationStretchMax, slowness)
	if t.Script == nil {
		t.Knobs.Rate = lightRate
	}
	return t.Retimed(func(at time.Duration) time.Duration {
		return min(time.Duration(delay+stretch*float64(at)), runs.DurationMax)
	}).Run()
}

// holdShifts lists the numbers of operations by which an edit is expected to move a hold. A hold
// names its place by counting the operations of a function, so a new lock moves it out of the race.
var holdShifts = []int{1, -1, 2, -2}

// withMovedHolds returns the variations of the timeline in which its holds are moved, if it has any.
func (c *Case) withMovedHolds() (all []runs.Config) {
	for n := range attemptsPerShift * len(holdShifts) {
		t := c.Attempt(3*firstAnswerAttempt + uint64(n))
		unmoved := t.Plan.String()
		for i, e := range t.Plan.Schedule {
			t = t.WithFault(i, moveHold(e.Fault, holdShifts[n%len(holdShifts)]))
		}
		if t.Plan.String() != unmoved {
			all = append(all, t.Run())
		}
	}
	return all
}

// moveHold adds to the operations that a fault skips, if it is a hold with a named place.
func moveHold(f fault.Fault, shift int) fault.Fault {
	switch f := f.(type) {
	case fault.When:
		f.Fault = moveHold(f.Fault, shift)
		return f
	case catalog.HoldGoroutine:
		if f.Function != "" {
			f.Skip = uint64(max(0, int(f.Skip)+shift))
		}
		return f
	}
	return f
}

const (
	// editedMax is the number of edited functions beyond which a change is too large to pause them all.
	editedMax = 16
	// editVariationsMax bounds the runs that pause them. Question.Budget bounds their cost.
	editVariationsMax = 24
)

// pausedFunctions returns the functions in which the timeline pauses a goroutine, and their callers.
func (c *Case) pausedFunctions() (functions []string) {
	for _, e := range xslices.Filter(c.Plan.Schedule, c.isNeededPause) {
		site := e.Fault.(catalog.PauseGoroutine).Site
		functions = append(functions, site.Function, site.Caller)
	}
	return xslices.Without(xslices.SortedSet(functions), "")
}

// attemptEdits performs variations that aim their faults at the edited functions or, if those are
// unknown or too many, at those of the race. Every other one has crashes instead of the timeline's
// faults, if the original search allowed those.
func (v *verification) attemptEdits(ctx context.Context) error {
	edited := v.Edited
	if (len(edited) == 0 || len(edited) > editedMax) && slices.Contains(v.Changes.Names, ExecutableTerm) {
		edited = v.pausedFunctions()
	}
	if len(edited) == 0 || len(edited) > editedMax || len(v.Recorded) == 0 || v.PrecedesSearch {
		return nil
	}
	original, before := v.Recorded[0].Config, v.varied
	allowed, _ := nemesis.ParseSelection(original.Nemesis) // the run has parsed it
	config := func(n int) runs.Config {
		t := v.Attempt(4*firstAnswerAttempt + uint64(n))
		t.Script, t.Unhealed, t.LastStage = nil, false, ""
		t.Clients, t.Knobs = original.Clients, original.Knobs
		long := max(original.Duration, min(lengthFactors[0]*original.Duration, v.affordable))
		if crashes := generate.CrashesAfterPauses(allowed, long, uint64(n)); n%2 == 1 && crashes != nil {
			t.Plan.Schedule, t.Duration = crashes, long
			t.Knobs.Rate = lightRate // under load, the next write soon syncs what the function did not
		}
		return t.With(generate.PausesIn(edited, t.Duration)...).Run()
	}
	isOver := func() bool {
		return v.varied.attempts-before.attempts >= editVariationsMax || v.varied.spent-before.spent > v.Budget
	}
	v.Status("pausing the edited functions")
	return v.perform(ctx, series{config: config, take: v.takeVariation, isOver: isOver})
}

// takeVariation adds the result of a variation. Only a failure counts, because a variation need not
// have the case's needs.
func (v *verification) takeVariation(s *runs.Summary) {
	v.varied.add(s, "" /* flaw */)
	v.note(s, "a variation of the case")
}

// attemptVariations performs the variations that move the holds of the timeline, or delay it.
func (v *verification) attemptVariations(ctx context.Context) error {
	if v.Wall {
		return nil
	}
	moved := v.withMovedHolds()
	config := func(n int) runs.Config {
		if n < len(moved) {
			return moved[n]
		}
		return v.delayed(n - len(moved))
	}
	isOver := func() bool {
		isSpent := v.PrecedesSearch || v.varied.spent > v.Budget/2 || v.varied.attempts >= cheapRunsMax
		return isSpent && v.varied.attempts >= len(moved)
	}
	serial := len(moved) + growingVariations
	v.Status("varying the case")
	return v.perform(ctx, series{config: config, take: v.takeVariation, isOver: isOver, serial: serial})
}
