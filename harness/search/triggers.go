package search

import (
	"fmt"
	"maps"
	"slices"

	"ordeal/checker/anomaly"
	"ordeal/checker/report"
	"ordeal/harness/known"
	"ordeal/harness/runs"
	"ordeal/internal/phrase"
	"ordeal/internal/xslices"
)

// Two bugs often have one symptom, such as a stale read, but need different events. Runs with a wrong response
// are therefore also divided by their trigger, which is the first of their precursors.
//
// A trigger may be a coincidence, which only later runs reveal. So the findings keep each trigger apart, whatever
// the order of the runs, and Grouped joins those that another trigger explains. Conversely, one bug has several
// symptoms, and chance decides which comes first. Grouped also joins those that never occur without another.

// Grouped is like Sorted, but joins each finding to the one that explains it. It returns copies.
func (all Findings) Grouped() Findings {
	groups := Findings(xslices.Map(all, func(f *Finding) *Finding { return new(*f) }))
	join := func(f, other *Finding) {
		if other != nil {
			other.absorb(f)
			groups = xslices.Without(groups, f)
		}
	}
	for _, trigger := range report.AllPrecursors {
		for _, f := range xslices.Filter(groups, func(f *Finding) bool { return f.Trigger == trigger }) {
			join(f, groups.explanationOf(f))
		}
	}
	for _, f := range slices.Backward(groups.Sorted()) {
		accompanies := func(other *Finding) bool {
			isOpen := f.affectsVerdict() && other.affectsVerdict() && f.Verdict == other.Verdict
			// A frequent failure of another workload accompanies every other bug.
			return isOpen && other.Example.Workload == f.Example.Workload && other.Runs >= f.Runs && slices.Contains(f.Also, other.Name)
		}
		join(f, xslices.Find(groups.Sorted(), accompanies))
	}
	return groups.Sorted()
}

// explanationOf returns the largest other finding whose trigger has preceded all runs of f too, or nil. A
// finding without a trigger explains any other that is no more frequent.
func (all Findings) explanationOf(f *Finding) (best *Finding) {
	for _, other := range all {
		explains := slices.Contains(f.After, other.Trigger) || (other.Trigger == report.AfterNothing && other.Runs >= f.Runs)
		renamed := *f
		if f.Name == anomaly.LostOrStale && known.Alike(f.Name, other.Name) { // only later requests tell these apart
			renamed.Name = other.Name
		}
		isSibling := other != f && other.hasSymptomOf(&renamed) && other.IsFixed() == f.IsFixed()
		if isSibling && explains && (best == nil || other.Runs > best.Runs) {
			best = other
		}
	}
	return best
}

// absorb adds the runs of another finding to a copy f. The result dates from the earlier one.
func (f *Finding) absorb(other *Finding) {
	f.count(other)
	f.Joined = xslices.Without(xslices.SortedSet(slices.Concat(f.Joined, other.Joined, []string{other.Name})), f.Name)
	if f.hasTrigger() && !slices.Contains(f.After, f.Trigger) {
		f.Trigger = ""
	}
	byNightlyRun := runs.AddCounts(maps.Clone(f.History.ByNightlyRun), other.History.ByNightlyRun)
	isRegression := f.History.Regressed || other.History.Regressed
	if other.History.Found.Before(f.History.Found) {
		f.History = other.History
	}
	f.History.ByNightlyRun, f.History.Regressed = byNightlyRun, isRegression
}

// count adds the runs of other to f, and keeps the precursors and the failures that all of them have.
func (f *Finding) count(other *Finding) {
	f.Runs += other.Runs
	f.After = xslices.Filter(f.After, func(p report.Precursor) bool { return slices.Contains(other.After, p) })
	f.Also = xslices.Filter(f.Also, func(name string) bool { return slices.Contains(other.Also, name) })
}

// hasTrigger reports whether one kind of event has preceded all runs of the finding.
func (f *Finding) hasTrigger() bool { return f.Trigger != "" && f.Trigger != report.AfterNothing }

// Title returns the name of the finding with its trigger, such as "stale read after a merge".
func (f *Finding) Title() string {
	if !f.hasTrigger() {
		return f.Name
	}
	return fmt.Sprintf("%s after %s", f.Name, f.Trigger)
}

// describeTrigger returns a sentence such as "6 runs, each after a merge.", or "" for a single run or a finding
// without a trigger.
func (f *Finding) describeTrigger() string {
	if !f.hasTrigger() || f.Runs == 1 {
		return ""
	}
	return fmt.Sprintf("%s, each after %s.", phrase.Plural(f.Runs, "run"), phrase.And(f.After))
}
