package known

import (
	"cmp"
	"slices"
	"strings"

	"ordeal/checker"
	"ordeal/checker/anomaly"
	"ordeal/checker/report"
	"ordeal/internal/xslices"
	"ordeal/world"
)

// Triage turns the violations of a run into its failures. It ranks them, relates them to the faults, and
// classifies them as new, known or documented. The caller sets the exported fields, and then calls Sort.
type Triage struct {
	// System may implement Documenter and Circumstantial.
	System any
	// Version is the version of the system at the start of the run, or "" if it is unknown.
	Version string
	// Rules lists the written rules.
	Rules []Rule
	// Refuted lists the symptoms whose excuses a control run has refuted.
	Refuted []string
	// Workload is the name of the main workload.
	Workload string
	// Faults is the run's record of faults.
	Faults []world.FaultRecord
	// End is the time at which the run has ended.
	End world.Time
	// PanicSite names the panic that has ended the run by its function, or is "".
	PanicSite string
	// Direct lists the violations that checks and nodes have reported directly, in order. It omits those
	// of histories and of continuous invariants.
	Direct []checker.Violation

	// sorted holds the violations that were passed to Sort. The first fresh of them are new.
	sorted []checker.Violation
	fresh  int
}

// Sort takes all violations of a failed run, and puts the most informative first: panics,
// client-visible anomalies, internal invariant violations in order of occurrence, and liveness
// failures. Known and documented failures follow all others.
func (tr *Triage) Sort(all []checker.Violation) {
	byRank := func(a, b checker.Violation) int {
		return cmp.Or(tr.rank(&a)-tr.rank(&b), anomalyRank(a)-anomalyRank(b))
	}
	var fresh, understood []checker.Violation
	for _, v := range slices.SortedStableFunc(slices.Values(all), byRank) {
		if tr.IsNew(v) {
			fresh = append(fresh, v)
		} else {
			understood = append(understood, v)
		}
	}
	tr.sorted = append(fresh, understood...)
	tr.fresh = len(fresh)
}

// Violations returns a copy of the sorted violations. It returns nil before Sort.
func (tr *Triage) Violations() []checker.Violation { return slices.Clone(tr.sorted) }

// Ranks of violations, the most informative first.
const (
	// rankPanic is a panic or a crash of a node.
	rankPanic = iota
	// rankAnomaly is a named anomaly that was identified without a linearizability search.
	rankAnomaly
	// rankClientVisible is a violation with a counterexample of client operations.
	rankClientVisible
	// rankInvariant is a violation of an internal invariant.
	rankInvariant
	// rankRecovery is a failure whose kind satisfies isUnrecovered.
	rankRecovery
	// rankLiveness is another liveness failure in Triage.Direct.
	rankLiveness
	// rankConsequence is a violation that may merely follow from such a failure.
	rankConsequence
)

// rank returns the position of v in the order of failures; a lower rank comes first.
func (tr *Triage) rank(v *checker.Violation) int {
	switch {
	case v.Check == KindPanic || v.Stack != "":
		return rankPanic
	case len(v.Ops) == 0 && v.Anomaly != "":
		return rankAnomaly
	case len(v.Ops) > 0:
		return rankClientVisible
	case isUnrecovered(v.Check):
		return rankRecovery
	case v.Follows && slices.ContainsFunc(tr.Direct, func(f checker.Violation) bool { return f.Check == v.Check }):
		return rankLiveness
	case v.Follows && len(tr.Direct) > 0 && v.At >= tr.Direct[0].At:
		return rankConsequence
	default:
		return rankInvariant
	}
}

// anomalyRank orders the anomalies of histories, the first of which names their finding. A lost write
// explains most others. The last two leave the cause open.
func anomalyRank(v checker.Violation) int {
	if len(v.Ops) == 0 {
		return 0
	}
	switch v.Anomaly {
	case anomaly.LostWrite:
		return 0
	case anomaly.LostOrStale:
		return 2
	case anomaly.Contradiction:
		return 3
	}
	return 1
}

// DetectedBy returns the name of the check that found v. For a panic it includes the function.
func (tr *Triage) DetectedBy(v *checker.Violation) string {
	if v.Check == KindPanic {
		return cmp.Or(tr.PanicSite, KindPanic)
	}
	return v.Check
}

// Precursor returns an invariant violation that preceded the first of the given failures, or nil. Only
// panics and client-visible anomalies have one, since they are usually consequences.
func (tr *Triage) Precursor(failures []checker.Violation) *checker.Violation {
	if tr.rank(&failures[0]) > rankClientVisible {
		return nil
	}
	_, seen := report.Span(&failures[0])
	for i := range failures {
		if v := &failures[i]; tr.rank(v) == rankInvariant && v.Guarantee != "" && v.At != 0 && v.At <= seen {
			return v
		}
	}
	return nil
}

// Kind returns the check of a failed run that shrinking preserves. A panic comes first, then
// client-visible anomalies, invariant violations and liveness failures. If the run has a new failure,
// the others do not count.
func (tr *Triage) Kind() string {
	failures := tr.sorted
	if len(failures) == 0 {
		return KindUnclassified
	}
	// An anomaly that an invariant has found makes the better headline, but a shrunk run should
	// keep the operations that show it.
	main := &failures[0]
	if tr.rank(main) == rankAnomaly {
		i := slices.IndexFunc(failures, func(v checker.Violation) bool { return len(v.Ops) > 0 })
		if i >= 0 && (i < tr.fresh || tr.fresh == 0) {
			main = &failures[i]
		}
	}
	return tr.DetectedBy(main)
}

// FailureTime returns when the main failure became observable, or 0 if that is unknown or the run has
// not failed. If the headline and Kind stem from two violations, it is the time of the later.
func (tr *Triage) FailureTime() world.Time {
	failures := tr.sorted
	kind := tr.Kind()
	i := slices.IndexFunc(failures, func(v checker.Violation) bool { return tr.DetectedBy(&v) == kind })
	if i < 0 {
		return 0
	}
	return max(observedAt(failures[0]), observedAt(failures[i]))
}

// observedAt returns when a violation became observable: the last response of its operations, or
// the time of the invariant violation.
func observedAt(v checker.Violation) world.Time {
	at := v.At
	for _, o := range v.Ops {
		if o.Return != checker.Never {
			at = max(at, o.Return)
		}
	}
	return at
}

// circumstances returns the circumstances of a violation.
func (tr *Triage) circumstances(v checker.Violation) Circumstances {
	v.Check = tr.DetectedBy(&v)
	v.Workload = cmp.Or(v.Workload, tr.Workload)
	c := Circumstances{Violation: v, Name: failureName(v), Seen: observedAt(v), Version: tr.Version}
	if c.Seen == 0 {
		c.Seen = tr.End
	}
	var starts []world.Time
	for _, op := range v.Ops {
		starts = append(starts, op.Invoke)
		if op.ID == v.Wrong && op.Return != checker.Never {
			c.Seen = op.Return
		}
	}
	if len(starts) > 1 {
		c.Since = slices.Min(starts)
	}
	c.Faults = xslices.Filter(tr.Faults, func(f world.FaultRecord) bool { return f.During(0, c.Seen) })
	c.diverged = slices.ContainsFunc(tr.Direct, func(v checker.Violation) bool { return v.Check == KindDiverged })
	c.refuted = slices.Contains(tr.Refuted, c.Name)
	if system, ok := tr.System.(Circumstantial); ok {
		system.AddCircumstances(&c)
	}
	return c
}

// failureName returns the name of a failure without the parenthesized Elle name.
func failureName(v checker.Violation) string {
	if v.Anomaly != "" {
		return v.Anomaly
	}
	name, _, _ := strings.Cut(v.Check, " (")
	return name
}

// classify returns the failure of a single violation, without suggestions.
func (tr *Triage) classify(v checker.Violation) Failure {
	rules := tr.Rules
	if d, ok := tr.System.(Documenter); ok {
		// This rule comes first, so that a pattern can refer to its result.
		rules = append([]Rule{{code: d}}, rules...)
	}
	f := Classify(tr.circumstances(v), rules)
	f.Follows = tr.rank(&v) >= rankRecovery
	return f
}

// IsNew reports whether a violation is neither known nor documented.
func (tr *Triage) IsNew(v checker.Violation) bool { return tr.classify(v).Status == StatusNew }

// Failures groups the violations of the run, and keeps their order.
func (tr *Triage) Failures() (all Failures) {
	for _, v := range tr.sorted {
		if IsUndiagnosed(v) && len(all) > 0 {
			continue // the run is new anyway, and this key would be diagnosed otherwise
		}
		f := tr.classify(v)
		i := slices.IndexFunc(all, f.sameAs)
		if i < 0 {
			i = len(all)
			all = append(all, f)
		}
		group := &all[i]
		group.AtS = min(group.AtS, f.AtS)
		group.Rules = sortedUnion(group.Rules, f.Rules)
		group.Blame = group.Blame.join(f.Blame)
		if f.Status == StatusNew && f.InHistory {
			// The list has new failures first, so this one is new too.
			group = &all[slices.IndexFunc(all, func(other Failure) bool { return other.InHistory || other.sameAs(f) })]
		}
		if f.Status == StatusNew {
			group.addSuggestion(tr.circumstances(v))
		}
	}
	return all
}

// addSuggestion adds a rule for a new violation to its failure, unless an earlier suggestion matches it.
// For the anomalies of histories, it widens the only rule instead.
func (f *Failure) addSuggestion(c Circumstances) {
	switch {
	case slices.ContainsFunc(f.Suggested, func(r Rule) bool { return r.Matches(c) }):
	case f.InHistory && len(f.Suggested) > 0:
		f.Suggested[0] = f.Suggested[0].widen(suggest(c))
	default:
		f.Suggested = append(f.Suggested, suggest(c))
	}
}

// IsUndiagnosed reports whether v is a failing key for which the checker has omitted the
// counterexample. Neither a rule nor an excuse can identify its anomaly.
func IsUndiagnosed(v checker.Violation) bool { return v.Workload != "" && len(v.Ops) == 0 }

// HasFinalName reports whether the rest of a run cannot change the name of v. Only the final reads
// distinguish a lost write from a stale read.
func HasFinalName(v checker.Violation) bool {
	return !IsUndiagnosed(v) && v.Anomaly != anomaly.LostWrite && v.Anomaly != anomaly.LostOrStale
}

// AppendDistinct appends each of the candidates that has a failure or a rule of its own.
func (tr *Triage) AppendDistinct(listed, candidates []checker.Violation) []checker.Violation {
	seen := xslices.Map(listed, tr.classify)
	for _, v := range candidates {
		f := tr.classify(v)
		covers := func(other Failure) bool { return f.sameAs(other) && slices.Equal(f.Rules, other.Rules) }
		if !slices.ContainsFunc(seen, covers) {
			seen = append(seen, f)
			listed = append(listed, v)
		}
	}
	return listed
}
