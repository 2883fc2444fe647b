package harness

import (
	"cmp"
	"slices"

	"ordeal/checker"
)

// Status states whether a failure was understood before the run.
type Status string

// The statuses of a failure.
const (
	// StatusNew is a failure that neither a rule nor the system's documentation explains. It is also
	// the status of every run whose verdict is INCONCLUSIVE.
	StatusNew Status = "new"
	// StatusKnown is a failure that a rule of Config.Known matches.
	StatusKnown Status = "known"
	// StatusDocumented is a failure that the system's authors have documented; see Documenter.
	StatusDocumented Status = "documented"
	// StatusOnBase is a failure that would be new, but that the revision with which a search compares has
	// too. Only that search assigns it.
	StatusOnBase Status = "on base"
)

// Signature identifies the cause of a run that is not OK. Runs with equal signatures belong to one
// finding. A signature therefore omits whatever varies between the runs with one cause, such as
// the workload, keys, nodes and times.
type Signature struct {
	// Verdict is the verdict of the run.
	Verdict checker.Verdict `json:"verdict"`
	// Name describes the cause in a few words, such as "stale read".
	Name string `json:"name"`
	// Status is StatusNew unless all failures of the run are known or documented.
	Status Status `json:"status"`
	// Link is the URL or the path of the report of a known failure, or "".
	Link string `json:"link,omitempty"`
}

// Signature returns the signature of the run, which is zero if the verdict is OK. That of a failed
// run is the signature of its earliest new violation or, if it has none, of its earliest violation.
func (s *Summary) Signature() Signature {
	if s.Verdict == checker.OK {
		return Signature{}
	}
	return s.cause().Signature
}

// cause returns the failure under which a run that is not OK counts. Later violations are often
// mere consequences, and differ between the runs with one bug.
func (s *Summary) cause() Failure {
	if s.Verdict != checker.FAIL || len(s.Failures) == 0 {
		return Failure{Signature: Signature{Verdict: s.Verdict, Name: s.Kind, Status: StatusNew}}
	}
	// Whatever their times, new failures come first. Within both groups, liveness failures come last.
	rank := func(f Failure) int {
		switch isNew := f.Status == StatusNew; {
		case isNew && !f.Follows:
			return 0
		case isNew:
			return 1
		case !f.Follows:
			return 2
		}
		return 3
	}
	return slices.MinFunc(s.Failures, func(a, b Failure) int {
		return cmp.Or(rank(a)-rank(b), cmp.Compare(a.AtS, b.AtS))
	})
}

// MainFailure returns the failure that Headline describes. It is zero if the run has not failed.
func (s *Summary) MainFailure() Failure {
	switch {
	case len(s.Failures) > 0:
		return s.Failures[0]
	case s.Verdict == checker.FAIL:
		// An Executor may return a summary without failures. Its failure counts as new.
		return Failure{Signature: s.Signature(), Symptom: s.Kind, Check: s.Kind}
	}
	return Failure{}
}

// Rules returns the sorted labels of the rules of Config.Known that match any failure of the run.
func (s *Summary) Rules() (labels []string) {
	for _, f := range s.Failures {
		labels = sortedUnion(labels, f.Rules)
	}
	return labels
}

// Advice returns lines for the user about a run with a new failure: how to declare it known. The
// lines must not be wrapped.
func (s *Summary) Advice() (lines []string) {
	for _, f := range s.Failures {
		for _, r := range f.Suggested {
			lines = append(lines, "  -known="+ShellQuote(r.String()))
		}
	}
	if len(lines) == 0 {
		return nil
	}
	return slices.Insert(lines, 0, "to pass over this failure, add these flags, or list their rules as known in ordeal.yaml:")
}
