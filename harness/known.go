package harness

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"ordeal/checker"
)

// A search for new bugs must get past those that are already understood. A failure is known if the
// user lists it in Config.Known, or if the system documents it (see Documenter). A known failure is
// still a FAIL, but any other failure of the same run takes precedence in its summary.

// Values of Summary.Known.
const (
	// KnownListed means that Config.Known matches every failure of the run.
	KnownListed = "listed"
	// KnownDocumented means that the system documents every failure that Config.Known does not
	// match.
	KnownDocumented = "documented"
)

// CompileKnown compiles an entry of Config.Known. The pattern ignores case, and ^ and $ match at
// each line. An empty entry is an error, because it would match every failure.
func CompileKnown(entry string) (*regexp.Regexp, error) {
	if _, err := regexp.Compile(entry); err != nil || entry == "" {
		return nil, fmt.Errorf("invalid known failure %q: want a regular expression, such as 'stale read'", entry)
	}
	return regexp.Compile("(?im)" + entry)
}

// matchKnown returns the entries of c.Known that match the lines that describe a failure.
func (c Config) matchKnown(lines ...string) (entries []string) {
	for _, entry := range c.Known {
		pattern, err := CompileKnown(entry) // check reports the error
		if err == nil && pattern.MatchString(strings.Join(lines, "\n")) {
			entries = append(entries, entry)
		}
	}
	return entries
}

// classify returns the entries of Known that match a violation, and whether the system documents
// it.
func (s *Session) classify(v checker.Violation) (entries []string, documented bool) {
	lines := []string{s.detectedBy(&v), failureName(v), s.nameInWorkload(v), v.Title(), v.Message}
	if d, ok := s.System.(Documenter); ok && d.Documented(failureName(v), v.Message) != "" {
		lines = append(lines, KnownDocumented)
		documented = true
	}
	return s.matchKnown(lines...), documented
}

// nameInWorkload returns a name such as "stale read in register".
func (s *Session) nameInWorkload(v checker.Violation) string {
	return failureName(v) + " in " + cmp.Or(v.Workload, s.Workload)
}

// isKnown reports whether a violation is listed or documented.
func (s *Session) isKnown(v checker.Violation) bool {
	entries, documented := s.classify(v)
	return documented || len(entries) > 0
}

// knownName returns the line that best identifies a violation across runs.
func (s *Session) knownName(v checker.Violation) string {
	if v.Check == panicCheck {
		return s.detectedBy(&v)
	}
	if v.Anomaly == "" && len(v.Ops) > 0 { // only the workload distinguishes it
		return s.nameInWorkload(v)
	}
	return failureName(v)
}

// summarizeKnown sets the fields of a summary that depend on which of its failures are known.
func (s *Session) summarizeKnown(sum *Summary) {
	failures := s.Failures()
	known := KnownListed
	for _, v := range failures {
		entries, documented := s.classify(v)
		sum.Matched = append(sum.Matched, entries...)
		if len(entries) == 0 && documented {
			known = KnownDocumented
		} else if len(entries) == 0 {
			sum.Unlisted = append(sum.Unlisted, s.knownName(v))
		}
	}
	sum.Matched = slices.Compact(slices.Sorted(slices.Values(sum.Matched)))
	sum.Unlisted = slices.Compact(slices.Sorted(slices.Values(sum.Unlisted)))

	switch {
	case len(failures) == 0:
	case len(sum.Unlisted) == 0:
		sum.Known = known
	case s.isKnown(failures[len(failures)-1]):
		// Known failures are ordered last, so the run has both known and unknown ones. The first
		// unknown failure becomes its main kind.
		kinds := append([]string{sum.Kind}, sum.Also...)
		sum.Also = slices.DeleteFunc(kinds, func(kind string) bool { return kind == sum.DetectedBy })
		sum.Kind = sum.DetectedBy
	}
}
