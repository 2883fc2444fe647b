package shrink

import (
	"reflect"
	"slices"
	"time"

	"ordeal/checker/report"
	"ordeal/harness/known"
	"ordeal/harness/runs"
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
		variants = append(variants, c.window(0, runs.DurationMin).withCalls(nil))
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
