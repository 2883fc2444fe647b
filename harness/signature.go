package harness

import "ordeal/checker"

// Status states whether a failure was understood before the run.
type Status string

// The statuses of a failure.
const (
	// StatusNew is a failure that neither a rule nor the system's documentation explains. It is also
	// the status of every run whose verdict is UNKNOWN or INCONCLUSIVE.
	StatusNew Status = "new"
	// StatusKnown is a failure that a rule of Config.Known matches.
	StatusKnown Status = "known"
	// StatusDocumented is a failure that the system's authors have documented; see Documenter.
	StatusDocumented Status = "documented"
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

// Signature returns the signature of the run, which is zero if the verdict is OK.
func (s *Summary) Signature() Signature {
	if s.Verdict == checker.OK {
		return Signature{}
	}
	signature := Signature{Verdict: s.Verdict, Name: s.Kind, Status: StatusNew}
	switch s.Known {
	case KnownListed:
		signature.Status = StatusKnown
	case KnownDocumented:
		signature.Status = StatusDocumented
	}
	if len(s.Failures) > 0 {
		signature.Name = s.Failures[0].Name
		signature.Link = s.Failures[0].Link
	}
	return signature
}

// Rules returns the names of the rules of Config.Known that match any failure of the run. The name
// of a rule from the flag -known is its regular expression.
func (s *Summary) Rules() []string { return s.Matched }

// Advice returns lines for the user about a run with a new failure: how to declare it known. The
// lines must not be wrapped.
func (s *Summary) Advice() (lines []string) {
	for _, f := range s.Failures {
		for _, entry := range f.Suggested {
			lines = append(lines, "to pass over this failure: -known="+ShellQuote(entry))
		}
	}
	return lines
}
