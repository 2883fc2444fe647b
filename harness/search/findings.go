package search

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"ordeal/checker"
	"ordeal/checker/report"
	"ordeal/harness/known"
	"ordeal/harness/runs"
	"ordeal/internal/xslices"
)

const (
	// findingsMax is the number of findings after which further causes share one finding for
	// each verdict and status.
	findingsMax = 500
	// overflowName is the name of such a finding.
	overflowName = "further failures, beyond the limit of findings"
)

// Labels of the findings of nightly runs, in addition to the statuses of package known.
const (
	// labelSeenBefore replaces known.StatusNew once a later nightly run has begun.
	labelSeenBefore = "seen before"
	// labelRegression replaces both for a finding that has returned after it was fixed.
	labelRegression = "regression"
	// labelFixed marks a finding that no longer occurs.
	labelFixed = "fixed"
	// labelClosed replaces it if no case has shown a fix.
	labelClosed = "closed"
)

// A Finding is a group of runs with one verdict and one cause; see runs.Summary.Cause.
type Finding struct {
	// Verdict is the verdict of the runs.
	Verdict checker.Verdict `json:"verdict"`
	// Name, Status and Link are those of their cause. With Verdict, they identify the finding.
	Name   string       `json:"name"`
	Status known.Status `json:"status"`
	Link   string       `json:"link,omitempty"`
	// Trigger is the first of Summary.Precursors in each run, or "" if it is unknown. It is part of the identity.
	Trigger report.Precursor `json:"trigger,omitempty"`
	// After holds the precursors that all the runs have.
	After []report.Precursor `json:"after,omitempty"`
	// Also names the other new failures that all the runs have.
	Also []string `json:"also,omitempty"`
	// Joined names the findings of other symptoms that Findings.Grouped has added to this one.
	Joined []string `json:"-"`
	// Runs is the number of runs in the group.
	Runs int `json:"runs"`
	// Example describes the run that represents the group.
	Example Example `json:"example"`
	// History is zero except in a nightly run.
	History History `json:"history,omitzero"`
}

// Example holds the parts of a run's summary that lists of findings show.
type Example struct {
	// Workload is the name of the run's main workload.
	Workload string `json:"workload"`
	// Seed is the run's seed.
	Seed uint64 `json:"seed"`
	// Title is Summary.Title.
	Title string `json:"title"`
	// WallS is the run's real duration in seconds.
	WallS float64 `json:"wall_s"`
	// Reason is the run's headline, or else its first reasons.
	Reason string `json:"reason"`
	// Kind is Summary.Kind.
	Kind string `json:"kind"`
	// Code is Summary.Code.
	Code []string `json:"code,omitempty"`
	// Context is Summary.Context.
	Context []string `json:"context,omitempty"`
	// Related is Summary.Related.
	Related []string `json:"related,omitempty"`
	// Advice is Summary.Advice.
	Advice []string `json:"advice,omitempty"`
	// Divergence is Summary.Divergence.
	Divergence string `json:"divergence,omitempty"`
	// Dir is the run's directory, or "".
	Dir string `json:"dir"`
	// Replay is the command that repeats the run. It is not saved, because Dir may move.
	Replay string `json:"-"`
}

// History records when a finding has occurred in a series of nightly runs.
type History struct {
	// ByNightlyRun counts the runs in each of the latest nightly runs, by nightly run number.
	ByNightlyRun map[int]int `json:"by_nightly_run"`
	// Found is when the finding first appeared, or reappeared after a fix.
	Found time.Time `json:"found"`
	// NightlyRun is the number of the nightly run at the time of Found.
	NightlyRun int `json:"nightly_run"`
	// Revision is the version of the system at the time of Found.
	Revision string `json:"revision,omitempty"`
	// Confirmed is the latest nightly run in which the finding occurred or its example still failed.
	Confirmed int `json:"confirmed"`
	// Last is the shard's run count at the latest occurrence.
	Last int `json:"last"`
	// Gap is the largest number of runs between two occurrences.
	Gap int `json:"gap"`
	// Fixed is the reason why the finding counts as fixed, or "" if it does not.
	Fixed string `json:"fixed,omitempty"`
	// Unproven is set if that reason is not the answer of a case, but a new rule, a long absence or
	// the removal of a check.
	Unproven bool `json:"unproven,omitempty"`
	// Unsure is the reason why the latest nightly run could not tell whether the finding is fixed, or "".
	Unsure string `json:"unsure,omitempty"`
	// Regressed is set if the finding has returned after it was fixed.
	Regressed bool `json:"regressed,omitempty"`
	// SeenBefore is set if NightlyRun is not the latest one. Merging the shards determines it.
	SeenBefore bool `json:"-"`
}

// exampleOf returns the description of a run.
func exampleOf(s *runs.Summary) Example {
	e := Example{
		Workload:   s.Workload,
		Seed:       s.Seed,
		Title:      s.Title(),
		WallS:      s.WallS,
		Reason:     cmp.Or(s.Headline, s.Reason()),
		Kind:       s.Kind,
		Code:       s.Code,
		Context:    s.Context(),
		Related:    s.Related(),
		Advice:     s.Advice(),
		Divergence: s.Divergence,
		Dir:        s.RunDir,
		Replay:     s.Replay,
	}
	if s.Kind == known.KindInternal && len(s.Reasons) > 0 {
		// The other reasons may merely follow from the error, and must not push out the advice.
		e.Reason = s.Reasons[0]
		e.Context = []string{runs.InternalAdvice}
	}
	return e
}

// IsFixed reports whether a nightly run has found that the failure no longer occurs.
func (f *Finding) IsFixed() bool { return f.History.Fixed != "" }

// affectsVerdict reports whether the finding is neither known, documented nor fixed.
func (f *Finding) affectsVerdict() bool { return f.Status == known.StatusNew && !f.IsFixed() }

// Outcome is like [runs.Summary.Outcome], for the runs of the finding.
func (f *Finding) Outcome() string {
	if f.Status == known.StatusNew {
		return string(f.Verdict)
	}
	return fmt.Sprintf("%s (%s)", f.Verdict, f.Status)
}

// Label returns the status of the finding, "seen before", "regression", "fixed" or "closed".
func (f *Finding) Label() string {
	switch {
	case f.IsFixed() && f.History.Unproven:
		return labelClosed
	case f.IsFixed():
		return labelFixed
	case f.Status == known.StatusNew && f.History.Regressed:
		return labelRegression
	case f.Status == known.StatusNew && f.History.SeenBefore:
		return labelSeenBefore
	}
	return string(f.Status)
}

// Findings groups runs for the console, JUnit reports, pages, Go tests and nightly runs. Each run that
// is not OK belongs to exactly one finding. The findings are in the order of their first runs.
type Findings []*Finding

// Add counts a run, and returns its finding, or nil if the run is OK. The first run of a finding
// becomes its example.
func (all *Findings) Add(s *runs.Summary) *Finding {
	if s.Verdict == checker.OK {
		return nil
	}
	cause := s.Cause()
	run := Finding{
		Verdict: s.Verdict,
		Name:    cause.Name,
		Status:  cause.Status,
		Link:    cause.Link,
		Runs:    1,
		Example: exampleOf(s),
	}
	isOther := func(f known.Failure) bool { return f.Status == known.StatusNew && f.Name != cause.Name }
	run.Also = xslices.Select(s.Failures, isOther, func(f known.Failure) string { return f.Name })
	// A rule names the cause of a known failure, and precursors belong to the main one. A finding that an earlier
	// version has stored keeps all the runs with its symptom.
	if s.HasNewFailure() && cause.Name == s.MainFailure().Name && all.Find(&run) == nil {
		run.Trigger, run.After = cmp.Or(s.Precursors...), s.Precursors
	}
	f, _ := all.Merge(run)
	return f
}

// Merge adds the runs of other to the finding with the same identity, which keeps its example and
// its history. If there is no such finding, Merge appends a copy of other and sets isFirst.
func (all *Findings) Merge(other Finding) (f *Finding, isFirst bool) {
	if len(*all) >= findingsMax && all.Find(&other) == nil {
		other.Name = overflowName
		other.Link, other.Trigger, other.After, other.Also = "", "", nil, nil
	}
	if f := all.Find(&other); f != nil {
		f.count(&other)
		return f, false
	}
	*all = append(*all, &other)
	return &other, true
}

// Find returns the finding with the identity of other, or nil.
func (all Findings) Find(other *Finding) *Finding {
	return xslices.Find(all, func(f *Finding) bool { return f.hasSymptomOf(other) && f.Trigger == other.Trigger })
}

// hasSymptomOf reports whether two findings have the same identity, apart from their triggers.
func (f *Finding) hasSymptomOf(other *Finding) bool {
	return f.Verdict == other.Verdict && f.Name == other.Name && f.Status == other.Status && f.Link == other.Link
}

// labelOrder lists the labels by their importance to the reader.
var labelOrder = []string{
	labelRegression, string(known.StatusNew), labelSeenBefore, string(known.StatusOnBase), string(known.StatusKnown),
	string(known.StatusDocumented), labelClosed, labelFixed,
}

// Sorted returns the findings in the order in which they are shown. Those that affect the verdict come
// first, the worst verdict before the others. Ties are ordered by label, and then by frequency.
func (all Findings) Sorted() Findings {
	verdictOf := func(f *Finding) checker.Verdict { return Findings{f}.Verdict() }
	return slices.SortedStableFunc(slices.Values(all), func(a, b *Finding) int {
		return cmp.Or(
			checker.CompareWorst(verdictOf(a), verdictOf(b)),
			slices.Index(labelOrder, a.Label())-slices.Index(labelOrder, b.Label()),
			b.Runs-a.Runs,
		)
	})
}

// Verdict returns the worst verdict of the findings that affect the verdict, or OK if there are none.
func (all Findings) Verdict() checker.Verdict {
	verdict := checker.OK
	for _, f := range all {
		if f.affectsVerdict() {
			verdict = checker.Worst(verdict, f.Verdict)
		}
	}
	return verdict
}
