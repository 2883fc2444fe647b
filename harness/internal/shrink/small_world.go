package shrink

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"time"

	"ordeal/harness/runs"
	"ordeal/internal/xrand"
	"ordeal/internal/xslices"
	"ordeal/nemesis"
	"ordeal/nemesis/fault"
	"ordeal/workloads"
	"ordeal/world"
)

// It is often cheaper to find a failure again than to take its run apart. A small world has the
// settings of the failed run, but few nodes, regions and clients, and only what has happened shortly
// before the failure. Its runs are many times cheaper, and with few regions, its faults and clients
// cannot miss each other. The clients generate new calls, which adapt to the new timing.
//
// A small world that fails another check is a starting point for further ones, but never becomes
// the result: one bug often fails several checks, but so may two bugs. Giving a plain search half
// of the work once the other strategies stall gains nothing, because it seldom has the decisive
// faults.

// The choices of a small world. A value that is listed twice is twice as likely.
var (
	worldClients = []int{2, 2, 3, 4}
	// worldRates lists the operations per second; 0 leaves them to the workload.
	worldRates = []int{0, 0, 30, 150}
	// worldDurations lists the lengths of generated schedules.
	worldDurations = []time.Duration{time.Second, 2 * time.Second}
	// worldFaults lists the numbers of the faults.
	worldFaults = []int{1, 2, 3, 4, 5, 8, 16}
	// worldWindows lists the lengths of the period before the failure from which the faults come.
	worldWindows = []time.Duration{300 * time.Millisecond, time.Second, 3 * time.Second, runs.DurationMax}
	// worldPauses lists limits for the periods without a fault.
	worldPauses = []time.Duration{50 * time.Millisecond, 200 * time.Millisecond, time.Second}
)

// exceptionOdds makes one small world in that many depart from each rule of thumb, since some failures need a fifth
// node, a step that seems unrelated, or what the best run has already lost.
const exceptionOdds = 4

// sameSeedAttempts is the number of attempts in which all small worlds keep their seed. Some of the later
// ones get another. The seed also chooses amounts of data, such as the length of a log, and with large
// ones, no run with few operations may be able to fail.
const sameSeedAttempts = 30

// inSmallWorld returns a proposer that moves the candidates of excerpt to a small world. They derive
// from the best run, the original one, or a lead.
func (s *shrinker) inSmallWorld(excerpt proposer) proposer {
	return func(r failedRun, rng *rand.Rand) []candidate {
		if len(s.leads) > 0 && xrand.OneIn(rng, 2) {
			r = xrand.Pick(rng, s.leads...)
		} else if xrand.OneIn(rng, exceptionOdds) {
			r = s.original
		}
		return xslices.Map(excerpt(r, rng), func(c candidate) candidate {
			for _, pass := range s.Passes {
				if pass.Small != nil && !xrand.OneIn(rng, exceptionOdds) {
					c.Config = xrand.Pick(rng, pass.Small(c.Config)...)
				}
			}
			c.SecondSeed = uint64(s.Attempts)
			odds := 2
			if c.keepsSchedule { // the seed's settings evidently allow the failure, and the plan varies anyway
				odds = exceptionOdds
			}
			if s.Attempts >= sameSeedAttempts && xrand.OneIn(rng, odds) {
				c.Seed = 1 + uint64(rng.Uint32())
				c.Settings = r.summary.Settings // those of a server may change what it promises
			}
			return s.original.withLightLoad(c, rng)
		})
	}
}

// withLightLoad returns c with few clients, and without the kinds of calls that the failure is
// unlikely to need.
func (r failedRun) withLightLoad(c candidate, rng *rand.Rand) candidate {
	if !r.hasClients() {
		return c
	}
	c.Clients = r.Clients
	if !xrand.OneIn(rng, exceptionOdds) {
		c.Clients = min(c.Clients, xrand.Pick(rng, worldClients...))
	}
	c.Knobs.Rate = cmp.Or(r.Knobs.Rate, xrand.Pick(rng, worldRates...))
	if c.Duration > slices.Max(worldDurations) {
		c.Knobs.Rate = cmp.Or(c.Knobs.Rate, slices.Max(worldRates))
	}
	c.Unprobed = !c.Unhealed && !r.mayNeedProbes()
	if citesCalls(r.summary) {
		involved := r.involvedGroups(byWorkload)
		c.Companions = xslices.Filter(c.Companions, func(name string) bool { return involved[name] })
	} else if r.canScript() && !c.keepsSchedule && xrand.OneIn(rng, exceptionOdds) {
		c = c.withCalls(nil)
	}
	return c
}

// hasClients reports whether the run's workload has clients. Otherwise it has only steps.
func (r failedRun) hasClients() bool {
	load, _ := workloads.ByName(r.Workload) // the run has had it
	return load.HasClients()
}

// noteLead keeps the smallest attempts that have any new failure. One bug often fails several checks,
// so a variation of such a run may well fail the wanted one.
func (s *shrinker) noteLead(result *runs.Summary) {
	if !s.sampling || !result.HasNewFailure() || !result.HasRecords() {
		return
	}
	lead, err := newFailedRun(result, 0 /* lag */)
	if err != nil {
		return
	}
	s.leads = keepSmallest(s.leads, lead)
	s.masked = append(s.masked, lead.cutAtFirst(s.best.summary.MainFailure().Symptom)...)
}

// cutAtFirst returns the run cut at the first violation with a symptom, if a later violation has
// outranked that one. Otherwise it returns nil.
func (r failedRun) cutAtFirst(symptom string) []candidate {
	for _, f := range r.summary.Failures {
		c := candidate{Config: r.Config, keepsSchedule: true}
		c.CutAt = secondsToTime(f.AtS).Add(time.Microsecond)
		if f.Symptom == symptom && c.CutAt < r.failedAt {
			return []candidate{c}
		}
	}
	return nil
}

// withNewCalls returns the run with its plan, and with generated calls.
func (r failedRun) withNewCalls(*rand.Rand) []candidate {
	c := r.trimmed()
	c.Script = nil
	return []candidate{c}
}

// hasGeneratedPlan reports whether the run's seed has chosen a schedule, so that others may replace it.
func (r failedRun) hasGeneratedPlan() bool {
	return r.Schedule == "" && r.Script == nil && r.hasClients()
}

// withNewPlan returns a short run with the seed of r, which generates its plan from all faults that the
// user has requested.
func (s *shrinker) withNewPlan(r failedRun, rng *rand.Rand) candidate {
	c := candidate{Config: s.original.Config, keepsSchedule: true}
	c.Seed = r.Seed
	c.CutAt = 0
	c.Duration = min(c.Duration, xrand.Pick(rng, worldDurations...))
	c.Unhealed = c.Unhealed || r.failsDuringFaults() || r.failingStep() > 0
	return c
}

// withLatestChanges returns a short run whose faults only request changes like those that have preceded
// the failure, or nil. If the system has made those by itself, no excerpt of the plan would have many.
func (s *shrinker) withLatestChanges(r failedRun, rng *rand.Rand) []candidate {
	changes := s.original.summary.Available.Intersect(r.summary.LatestChanges)
	if !s.original.hasGeneratedPlan() || len(changes) == 0 {
		return nil
	}
	c := s.withNewPlan(r, rng)
	c.Nemesis = changes.String()
	return []candidate{c}
}

// withNewFaults returns a short run that generates its plan from the kinds of some suspicious faults,
// or else from all that the user has requested. It returns nil if the user has given the plan.
func (s *shrinker) withNewFaults(r failedRun, rng *rand.Rand) []candidate {
	if !s.original.hasGeneratedPlan() || s.Attempts < sameSeedAttempts {
		return nil
	}
	c := s.withNewPlan(r, rng)
	faults := xslices.Filter(r.summary.Faults, func(f world.FaultRecord) bool {
		return s.original.summary.Available.Includes(f.Variant) && f.During(0, r.failedAt)
	})
	parts := xslices.Map(faults, func(f world.FaultRecord) part { return r.partOfFault(partID{}, f.Variant, f) })
	estimateSuspicion(parts)
	parts = shuffled(parts, rng)[:min(len(parts), xrand.Pick(rng, worldFaults...))]
	if len(parts) > 0 && !xrand.OneIn(rng, exceptionOdds) {
		c.Nemesis = nemesis.All().Intersect(xslices.Map(parts, func(p part) string { return p.class })).String()
	}
	return []candidate{c}
}

// bare returns the run with generated calls, no faults and few of its concurrent steps. It also returns
// the other steps that have begun. Half of the steps that can have another seed get one.
func (r failedRun) bare(rng *rand.Rand) (c candidate, sequential []nemesis.Step) {
	c = r.trimmed()
	c.Script = nil
	c.plan = nemesis.Plan{}
	if r.endsAtStart() {
		c.plan.Start = r.plan.Start
	}
	for _, position := range r.stepsBegun() {
		step := r.plan.Steps[position-1]
		if len(step.Schedule) == 0 && step.Only == nil && xrand.OneIn(rng, 2) {
			step.Seed = uint64(rng.Uint32())
		}
		if !step.Concurrent {
			sequential = append(sequential, step)
		} else if position == r.failingStep() || xrand.OneIn(rng, exceptionOdds) {
			c.plan.Steps = append(c.plan.Steps, step)
		}
	}
	return c, sequential
}

// withLatestStep returns a brief workload that is followed by the failing step, or by a random one if
// the failure has come later. It returns nil if there is no such step.
func (r failedRun) withLatestStep(rng *rand.Rand) []candidate {
	c, steps := r.bare(rng)
	if len(steps) == 0 {
		return nil
	}
	c.Duration = xrand.Pick(rng, runs.DurationMin, briefWorkload)
	stage, found := r.stageOf(r.failingStep())
	if !found || stage.Step == 0 {
		c.plan.Steps = append(c.plan.Steps, xrand.Pick(rng, steps...))
		return []candidate{c}
	}

	last := len(steps) - 1
	needed := r.failedAt
	for _, other := range r.summary.Stages {
		if other.Step > 0 && other.Step < stage.Step {
			needed -= secondsToTime(other.EndS - other.StartS)
		}
	}
	if last > 0 && xrand.OneIn(rng, exceptionOdds) {
		c.plan.Steps = append(c.plan.Steps, xrand.Pick(rng, steps[:last]...))
	} else {
		c.CutAt = deadlineFor(needed.Add(c.Duration) - (r.summary.Times.FaultsEnd - r.summary.Times.FaultsStart))
	}
	c.plan.Steps = append(c.plan.Steps, steps[last])
	return []candidate{c}
}

// withLatestFaults returns a short schedule of some faults that have preceded the failure, including
// those of steps.
func (r failedRun) withLatestFaults(rng *rand.Rand) []candidate {
	if !r.hasClients() {
		return nil
	}
	c, _ := r.bare(rng)
	entries, parts := r.injectedFaults()
	end := r.failedAfter().Truncate(time.Millisecond)
	c.Unhealed = c.Unhealed || r.failingStep() > 0
	if c.Unhealed {
		c.LastStage = ""
	} else {
		end = briefWorkload
		for _, e := range entries {
			end = max(end, e.At+e.For)
		}
	}
	from := max(0, end-xrand.Pick(rng, worldWindows...))
	parts = shuffled(xslices.Filter(parts, func(p part) bool { return r.failedAfter()-p.distance >= from }), rng)
	parts = parts[:min(len(parts), xrand.Pick(rng, worldFaults...))]
	slices.SortFunc(parts, func(a, b part) int { return a.entry - b.entry })
	c.plan.Schedule = xslices.Map(parts, func(p part) fault.Entry { return entries[p.entry-1] })

	pause := xrand.Pick(rng, worldPauses...)
	return []candidate{c.window(from, end+max(slackMin, pause/2)).withPausesUpTo(pause)}
}

// injectedFaults returns one schedule with the faults of the workload and of all steps up to the
// failure, and a part for each entry.
func (r failedRun) injectedFaults() (entries nemesis.Schedule, parts []part) {
	for _, f := range r.summary.Faults {
		if !f.HasSource() || f.Step == nemesis.StartStep || f.Skipped != "" || f.From() > r.failedAt {
			continue
		}
		if e, ok := r.asEntry(f); ok {
			entries = append(entries, e)
			parts = append(parts, r.partOfFault(partID{entry: len(entries)}, fault.VariantOf(e.Fault), f))
		}
	}
	estimateSuspicion(parts)
	return entries, parts
}

// asEntry returns the entry that repeats a fault during the workload. ok is false if no schedule can
// have the fault.
func (r failedRun) asEntry(f world.FaultRecord) (e fault.Entry, ok bool) {
	start := r.summary.Times.FaultsStart
	schedule, origin := r.plan.Schedule, start
	if stage, found := r.stageOf(f.Step); found && f.Step > 0 {
		schedule, origin = r.plan.Steps[f.Step-1].Schedule, secondsToTime(stage.StartS)
	}
	if f.Entry == fault.NoEntry || f.Entry >= len(schedule) {
		if f.To() >= r.failedAt {
			f.HealS += slackMin.Seconds() // the failure has ended it early
		}
		e, err := nemesis.EntryOf(f, start)
		return e, err == nil
	}
	e = schedule[f.Entry]
	e.At += origin.Sub(start).Truncate(time.Millisecond)
	return e, true
}
