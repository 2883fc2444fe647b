package shrink

import (
	"reflect"
	"slices"
	"time"

	"ordeal/checker/report"
	"ordeal/harness"
	"ordeal/harness/known"
	"ordeal/internal/xslices"
	"ordeal/nemesis"
	"ordeal/workloads"
)

const (
	// stepAttempts is how often each round attempts each variant of the failing step alone.
	stepAttempts = 3
	// briefWorkload is the duration of a workload that only provides some data.
	briefWorkload = 200 * time.Millisecond
)

// failingStepAlone returns the candidates that have no faults during the workload, and no step other
// than the failing one. A step's outcome depends on timing, so the list repeats itself, and has other
// seeds of the step in each round.
func (r failedRun) failingStepAlone(round int) (all []candidate) {
	others := xslices.Filter(r.parts[stepPart], func(p part) bool { return !p.essential })
	others = append(others, r.parts[faultPart]...)
	variants := r.withMinimalWorkloads(r.without(others))
	isAlone := len(others) == 0 && r.Script != nil && len(r.Script.Lines) == 0
	switch {
	case len(variants) == 0 || (isAlone && r.isReadable()):
		return nil
	case r.failingStep() == 0 && !isAlone:
		return variants
	}

	for i := range stepAttempts {
		if !isAlone {
			all = append(all, variants...)
		}
		all = append(all, variants[0].withOtherStepSeed(uint64(round*stepAttempts+i+1))...)
	}
	return all
}

// withMinimalWorkloads returns a candidate without any calls of the clients, and then with few. It omits
// those variants that cannot have the failure, or are no smaller than the run.
func (r failedRun) withMinimalWorkloads(c candidate) (variants []candidate) {
	mayLackCalls := r.canScript() && !citesCalls(r.summary)
	if r.failsDuringFaults() {
		if mayLackCalls && len(c.plan.Steps) > 0 {
			variants = append(variants, c.withCalls(nil)) // the step needs the whole fault phase
		}
		return variants
	}
	if mayLackCalls {
		variants = append(variants, c.window(0, harness.DurationMin).withCalls(nil))
	}
	if r.Script == nil && r.Duration > briefWorkload {
		variants = append(variants, c.window(0, briefWorkload))
	}
	return variants
}

// withOtherStepSeed returns c with an offset added to the seed of its only step. It returns nil if the
// step lists its faults or its actions, which would then no longer fit its other choices.
func (c candidate) withOtherStepSeed(offset uint64) []candidate {
	if len(c.plan.Steps) != 1 || c.plan.Steps[0].Only != nil || len(c.plan.Steps[0].Schedule) > 0 {
		return nil
	}
	step := c.plan.Steps[0]
	step.Seed += offset
	c.plan.Steps = []nemesis.Step{step}
	return []candidate{c}
}

// withoutUnrelatedParts returns the run with only the parts that concern the failing objects directly,
// and then with all that may concern them. Generated calls stay generated.
func (r failedRun) withoutUnrelatedParts() (all []candidate) {
	parts := slices.Concat(r.parts[faultPart], r.parts[actionPart])
	if r.Script != nil {
		parts = append(parts, r.parts[callPart]...)
	}
	previous := 0
	for _, relevance := range []report.Relevance{report.Direct, report.Indirect} {
		removed := xslices.Filter(parts, func(p part) bool {
			return !p.essential && (p.idle || p.relevance < relevance)
		})
		if len(removed) > 0 && len(removed) != previous {
			all = append(all, r.without(removed))
		}
		previous = len(removed)
	}
	return all
}

// withoutIdleParts returns the run without the faults and actions that had no effect before its
// failure, and then without only the parts that had not begun. It returns nil if there are none.
func (r failedRun) withoutIdleParts() (all []candidate) {
	parts := slices.Concat(r.parts[faultPart], r.parts[actionPart])
	idle := xslices.Filter(parts, func(p part) bool { return p.idle })
	ineffective := xslices.Filter(parts, func(p part) bool { return p.idle || (p.inert && p.entry > 0) })
	if len(ineffective) > len(idle) {
		all = append(all, r.without(ineffective))
	}
	if c := r.without(idle); c.plan.String() != r.plan.String() {
		all = append(all, c)
	}
	return all
}

// withLikeliest returns runs that keep only the essential parts of a kind, and then 1, 3, 9 and so on of
// the likeliest others. Each keeps at most limit parts, and fewer than half of them.
func (r failedRun) withLikeliest(kind partKind, limit int) (all []candidate) {
	parts := r.parts[kind]
	essential := len(xslices.Filter(parts, func(p part) bool { return p.essential }))
	for others := 0; 2*(essential+others) < len(parts) && essential+others <= limit; others = max(1, 3*others) {
		all = append(all, r.without(parts[:len(parts)-essential-others]))
	}
	return all
}

// withFewerClients returns the runs with generated calls that lack the companions or one of them, or
// that have one client or half as many. The main workload stays, because it determines the settings.
func (r failedRun) withFewerClients() (all []candidate) {
	if r.Script != nil {
		return nil
	}
	for i := range r.Companions {
		c := r.trimmed()
		c.Companions = slices.Delete(slices.Clone(c.Companions), i, i+1)
		all = append(all, c)
	}
	for _, clients := range slices.Compact([]int{1, r.Clients / 2}) {
		if clients > 0 && clients < r.Clients {
			c := r.trimmed()
			c.Clients = clients
			all = append(all, c)
		}
	}
	return all
}

// withoutIdleClients returns the run with only the clients that its script uses, since the others still
// take part in the final reads. It returns nil if there are no others.
func (r failedRun) withoutIdleClients() []candidate {
	c := r.trimmed()
	if c.Script == nil || c.Unhealed {
		return nil
	}
	lines := slices.Clone(c.Script.Lines)
	var used []int
	for i, l := range lines {
		if !slices.Contains(used, l.Client) {
			used = append(used, l.Client)
		}
		lines[i].Client = slices.Index(used, l.Client)
	}
	c.Clients = max(1, len(used))
	if c.Clients >= r.Clients {
		return nil
	}
	return []candidate{c.withCalls(lines)}
}

// withoutProbes returns the run without the probes of the healed system, or nil if it has none before
// its failure or needs them.
func (r failedRun) withoutProbes() []candidate {
	isProbe := func(l workloads.Line) bool {
		return l.Phase == workloads.FinalPhase && r.summary.Script.Origin.Add(l.At) < r.failedAt
	}
	if r.Unprobed || r.mayNeedProbes() || !slices.ContainsFunc(r.summary.Script.Lines, isProbe) {
		return nil
	}
	c := r.trimmed()
	c.Unprobed = true
	return []candidate{c}
}

// mayNeedProbes reports whether the evidence for the failure may include probes.
func (r failedRun) mayNeedProbes() bool {
	isCitedProbe := func(l workloads.Line) bool { return l.Phase == workloads.FinalPhase && l.Result.Involved }
	return !r.canScript() || r.summary.Kind == known.KindNoRecovery ||
		slices.ContainsFunc(r.summary.Script.Lines, isCitedProbe)
}

// withPlainCalls returns the run without the options of its calls, or nil if its script has none.
func (r failedRun) withPlainCalls() []candidate {
	c := r.trimmed()
	if c.Script == nil {
		return nil
	}
	plain := xslices.Map(c.Script.Lines, func(l workloads.Line) workloads.Line {
		l.Call = l.Plain()
		return l
	})
	if len(plain) == 0 || reflect.DeepEqual(plain, c.Script.Lines) {
		return nil
	}
	return []candidate{c.withCalls(plain)}
}

// withSimplerCall returns the runs in which one call lacks a piece, such as a step of a transaction.
func (r failedRun) withSimplerCall() (all []candidate) {
	c := r.trimmed()
	if c.Script == nil {
		return nil
	}
	for i, l := range c.Script.Lines {
		for _, call := range l.Simpler() {
			lines := slices.Clone(c.Script.Lines)
			lines[i].Call = call
			all = append(all, c.withCalls(lines))
		}
	}
	return all
}

// cutDelays lists the times after the failure at which a run is cut. The first suffices unless a check
// notices its violation late, or needs later responses, as it does to tell a lost write from a stale read.
var cutDelays = []time.Duration{time.Millisecond, 30 * time.Millisecond, 500 * time.Millisecond, 5 * time.Second}

// cuts returns the run cut right after its failure, and then later. It returns nil in real time, and
// if the run ends with its failure or the time of that is unknown.
func (r failedRun) cuts() (all []candidate) {
	if r.Wall || r.summary.Times.Failure == 0 {
		return nil
	}
	for _, delay := range cutDelays {
		c := r.candidate
		c.keepsSchedule = true // even a generated plan must stay a generated one
		c.CutAt = r.summary.Times.Failure.Add(delay)
		if c.CutAt.Seconds() < r.summary.VirtualS && (r.CutAt == 0 || c.CutAt < r.CutAt) {
			all = append(all, c)
		}
	}
	return all
}

// window returns c with the part of its fault phase between from and to, whose times then count from
// from. A fault that overlaps an end of the window is cut to fit. The run lasts at least harness.DurationMin.
func (c candidate) window(from, to time.Duration) candidate {
	var faults nemesis.Schedule
	for _, e := range c.plan.Schedule {
		// A fault without a duration is kept even if it lies exactly at the start.
		endedBefore := e.At < from && e.At+e.For <= from
		if endedBefore || e.At >= to {
			continue
		}
		begins := max(e.At, from)
		ends := min(e.At+e.For, to)
		e.At = begins - from
		e.For = ends - begins
		faults = append(faults, e)
	}
	c.plan.Schedule = faults
	c.Duration = max(harness.DurationMin, to-from)
	if c.Script == nil {
		return c
	}

	var lines []workloads.Line
	for _, l := range c.Script.Lines {
		if l.Phase == workloads.SetupPhase {
			lines = append(lines, l)
		} else if max(0, l.At) >= from && l.At < to {
			l.At -= from
			lines = append(lines, l)
		}
	}
	return c.withCalls(lines)
}

// windowSixteenths lists the lengths of the windows that are tried, in sixteenths of the fault phase.
var windowSixteenths = []time.Duration{1, 2, 4, 8, 12, 14}

// shorterWindows returns the runs with only the end of the fault phase, the shortest first. If the
// failure followed the healing, it also returns those with only the beginning. It returns nil for a
// short script, whose calls are better removed one by one.
func (r failedRun) shorterWindows() (all []candidate) {
	c := r.trimmed()
	if c.Script != nil && len(c.Script.Lines) <= fewParts {
		return nil
	}
	end := c.Duration
	if r.failsDuringFaults() {
		end = r.failedAfter().Truncate(time.Millisecond)
	}
	lengths := xslices.Map(windowSixteenths, func(n time.Duration) time.Duration {
		return max(harness.DurationMin, (end * n / 16).Truncate(time.Millisecond))
	})
	for _, length := range slices.Compact(lengths) {
		if length >= end {
			break
		}
		all = append(all, c.window(end-length, c.Duration))
		if !r.failsDuringFaults() {
			all = append(all, c.window(0, length))
		}
	}
	return all
}

const (
	// packedFaultsMax bounds the faults of a run of withPackedFaults.
	packedFaultsMax = 9
	// packedPause is the longest time without a fault in such a run.
	packedPause = 200 * time.Millisecond
)

// withPackedFaults returns short runs with generated calls, in which the likeliest faults follow each
// other closely. A long run mostly waits for the right few faults, so a short one may well fail too.
func (r failedRun) withPackedFaults() (all []candidate) {
	if r.Script != nil {
		return nil
	}
	for _, c := range r.withLikeliest(faultPart, packedFaultsMax) {
		if packed := c.withPausesUpTo(packedPause); 2*packed.Duration <= c.Duration {
			all = append(all, packed)
		}
	}
	return all
}

// pauseLimits lists the lengths to which the pauses of a script are cut. A failure may need a pause,
// for example for an election.
var pauseLimits = []time.Duration{20 * time.Millisecond, 200 * time.Millisecond, 2 * time.Second}

// withShorterPauses returns the runs of a script with shorter pauses between its calls and faults, the
// shortest first. Each saves at least a quarter of the duration.
func (r failedRun) withShorterPauses() (all []candidate) {
	if r.Script == nil {
		return nil
	}
	whole := r.trimmed()
	for _, limit := range pauseLimits {
		if c := whole.withPausesUpTo(limit); 4*c.Duration <= 3*whole.Duration {
			all = append(all, c)
		}
	}
	return all
}

// withPausesUpTo returns c with each period that has neither a fault nor a scripted call cut to a
// limit. Faults and calls keep their order.
func (c candidate) withPausesUpTo(limit time.Duration) candidate {
	faults := slices.Clone(c.plan.Schedule)
	var lines []workloads.Line
	if c.Script != nil {
		lines = slices.Clone(c.Script.Lines)
	}
	times := []time.Duration{0, c.Duration}
	for _, l := range lines {
		times = append(times, max(0, l.At))
	}
	for _, e := range faults {
		times = append(times, e.At, e.At+e.For)
	}
	slices.Sort(times)

	// saved is the time that is removed before each of the times. Schedules have whole milliseconds.
	saved := map[time.Duration]time.Duration{}
	for i, to := range times[1:] {
		from := times[i]
		excess := max(0, to-from-limit).Truncate(time.Millisecond)
		// An unreliable network lasts for the whole run, and shrinks with it.
		isActive := func(e nemesis.Entry) bool {
			return e.At <= from && to <= e.At+e.For && !nemesis.IsMessageFault(e.Fault)
		}
		if slices.ContainsFunc(faults, isActive) {
			excess = 0
		}
		saved[to] = saved[from] + excess
	}

	for i, e := range faults {
		faults[i].At -= saved[e.At]
		faults[i].For -= saved[e.At+e.For] - saved[e.At]
	}
	c.plan.Schedule = faults
	c.Duration = max(harness.DurationMin, c.Duration-saved[c.Duration])
	if c.Script == nil {
		return c
	}
	for i, l := range lines {
		lines[i].At -= saved[l.At]
	}
	return c.withCalls(lines)
}

// faultMin is the minimum duration to which a fault is shortened.
const faultMin = 20 * time.Millisecond

// withShorterFault returns the runs in which one fault during the workload lasts for faultMin, and then
// those in which it lasts half as long.
func (r failedRun) withShorterFault() []candidate {
	var shortest, halved []candidate
	for i, e := range r.trimmed().plan.Schedule {
		lasting := func(d time.Duration) candidate {
			c := r.trimmed()
			c.plan.Schedule[i].For = d
			return c
		}
		if e.For > faultMin {
			shortest = append(shortest, lasting(faultMin))
		}
		if half := (e.For / 2).Truncate(time.Millisecond); half > faultMin {
			halved = append(halved, lasting(half))
		}
	}
	return append(shortest, halved...)
}
