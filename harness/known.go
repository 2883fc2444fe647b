package harness

import (
	"cmp"
	"slices"

	"ordeal/checker"
	"ordeal/checker/report"
)

// A search for new bugs must get past those that are already understood. A failure is known if the
// user lists it in Config.Known, or if the system documents it (see Documenter). A known failure is
// still a FAIL, but any other failure of the same run takes precedence in its summary.

// Values of Summary.Known and FailureKind.Known.
const (
	// KnownListed means that Config.Known matches every failure of the run.
	KnownListed = "listed"
	// KnownDocumented means that the system documents every failure that Config.Known does not
	// match.
	KnownDocumented = "documented"
)

// FailureKind describes the failures of a run that have the same name and are known in the same way.
type FailureKind struct {
	// Name is the name of the anomaly or the check. For a panic it includes the function.
	Name string `json:"name"`
	// Known is KnownListed, KnownDocumented, or "" for a new failure.
	Known string `json:"known,omitempty"`
	// Link is that of the first matching entry of Config.Known that has one, or "".
	Link string `json:"link,omitempty"`
	// Excuse is nil unless the system documents the failure, which may also be listed.
	Excuse *Excuse `json:"excuse,omitempty"`
	// Suggested has narrow entries for Config.Known that together match the new failures.
	Suggested []string `json:"suggested,omitempty"`
}

// Status returns "new", "listed", "documented" or "listed, documented".
func (f FailureKind) Status() string {
	if f.Known == KnownListed && f.Excuse != nil {
		return KnownListed + ", " + KnownDocumented
	}
	return cmp.Or(f.Known, "new")
}

// SameAs reports whether two kinds agree in name, status and link.
func (f FailureKind) SameAs(other FailureKind) bool {
	return f.Name == other.Name && f.Status() == other.Status() && f.Link == other.Link
}

// markListed records in f that the given entries of c.Known, which may be none, match it.
func (c Config) markListed(f *FailureKind, entries []string) {
	for _, entry := range entries {
		f.Known = KnownListed
		f.Link = cmp.Or(f.Link, c.KnownLinks[entry])
	}
}

// classify returns the kind of a violation, without suggestions, and the entries of Known that match
// it.
func (s *Session) classify(v checker.Violation) (f FailureKind, entries []string) {
	f.Name = s.kindName(v)
	symptom := []string{s.detectedBy(&v), failureName(v), s.nameInWorkload(v), v.Title(), v.Message}
	if e, refuted := s.excuse(v); e != nil && !refuted {
		symptom = append(symptom, KnownDocumented)
		f.Known = KnownDocumented
		f.Excuse = e
	}
	entries = s.matchKnown(symptom, func() []string { return s.circumstances(v) })
	s.markListed(&f, entries)
	return f, entries
}

// classifySummary classifies a failed run that no session has summarized, such as one whose process
// died.
func (c Config) classifySummary(s *Summary) {
	f := FailureKind{Name: s.Kind}
	s.Matched = c.matchKnown([]string{s.Kind, s.Headline, s.Reason()}, func() []string { return nil })
	c.markListed(&f, s.Matched)
	s.Known = cmp.Or(s.Known, f.Known)
	f.Known = s.Known
	s.Failures = []FailureKind{f}
}

// nameInWorkload returns a name such as "stale read in register".
func (s *Session) nameInWorkload(v checker.Violation) string {
	return failureName(v) + " in " + cmp.Or(v.Workload, s.Workload)
}

// isKnown reports whether a violation is listed or documented.
func (s *Session) isKnown(v checker.Violation) bool {
	f, _ := s.classify(v)
	return f.Known != ""
}

// kindName returns the FailureKind.Name of a violation.
func (s *Session) kindName(v checker.Violation) string {
	if v.Check == panicCheck {
		return s.detectedBy(&v)
	}
	return failureName(v)
}

// summarizeKnown sets the fields of a summary that depend on which of its failures are known.
func (s *Session) summarizeKnown(sum *Summary) {
	has := map[string]bool{} // by FailureKind.Known
	for _, v := range s.Failures() {
		f, entries := s.classify(v)
		has[f.Known] = true
		sum.Matched = append(sum.Matched, entries...)
		i := slices.IndexFunc(sum.Failures, f.SameAs)
		if i < 0 {
			i = len(sum.Failures)
			sum.Failures = append(sum.Failures, f)
		}
		kind := &sum.Failures[i]
		if entry := s.suggestKnown(v); f.Known == "" && !slices.Contains(kind.Suggested, entry) {
			kind.Suggested = append(kind.Suggested, entry)
		}
	}
	sum.Matched = slices.Compact(slices.Sorted(slices.Values(sum.Matched)))

	switch hasNew := has[""]; {
	case hasNew && len(has) > 1:
		// Known failures are ordered last, so the first new failure becomes the main kind.
		kinds := append([]string{sum.Kind}, sum.Also...)
		sum.Also = slices.DeleteFunc(kinds, func(kind string) bool { return kind == sum.DetectedBy })
		sum.Kind = sum.DetectedBy
	case has[KnownDocumented]:
		sum.Known = KnownDocumented
	case has[KnownListed]:
		sum.Known = KnownListed
	}
}

// knownForReport returns the known failures of a run as its report shows them.
func (s *Summary) knownForReport() (all []report.Known) {
	for i, f := range s.Failures {
		known := report.Known{Name: f.Name, Status: f.Known, Other: i > 0, Link: f.Link}
		if f.Excuse != nil {
			known.Note = f.Excuse.String()
		}
		if f.Known != "" {
			all = append(all, known)
		}
	}
	return all
}
