package harness

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"ordeal/checker"
)

// Values of Summary.Known.
const (
	// KnownListed means that Config.Known matches every failure of the run.
	KnownListed = "listed"
	// KnownDocumented means that the system documents every failure that Config.Known does not match.
	KnownDocumented = "documented"
)

// CompileKnown compiles an entry of Config.Known.
func CompileKnown(entry string) (*regexp.Regexp, error) {
	if _, err := regexp.Compile(entry); err != nil || entry == "" {
		return nil, fmt.Errorf("invalid known failure %q: want a regular expression, such as 'stale read'", entry)
	}
	return regexp.Compile("(?im)" + entry)
}

// matchKnown returns the entries of c.Known that match the lines that describe a failure.
func (c Config) matchKnown(lines ...string) (entries []string) {
	for _, entry := range c.Known {
		if pattern, err := CompileKnown(entry); err == nil && pattern.MatchString(strings.Join(lines, "\n")) { // check reports err
			entries = append(entries, entry)
		}
	}
	return entries
}

// classify returns the entries of Known that match a violation, and whether the system documents it.
func (s *Session) classify(v checker.Violation) (entries []string, documented bool) {
	lines := []string{s.detectedBy(&v), failureName(v), failureName(v) + " in " + s.Workload, v.Title(), v.Message}
	if d, ok := s.System.(Documenter); ok && d.Documented(failureName(v), v.Message) != "" {
		lines, documented = append(lines, KnownDocumented), true
	}
	return s.matchKnown(lines...), documented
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
	} else if v.Anomaly == "" && len(v.Ops) > 0 { // only the workload distinguishes it
		return failureName(v) + " in " + s.Workload
	}
	return failureName(v)
}

// summarizeKnown sets the fields of a summary that depend on which of its failures are known.
func (s *Session) summarizeKnown(sum *Summary) {
	failures, known := s.Failures(), KnownListed
	for _, v := range failures {
		entries, documented := s.classify(v)
		if sum.Matched = append(sum.Matched, entries...); len(entries) == 0 && documented {
			known = KnownDocumented
		} else if len(entries) == 0 {
			sum.Unlisted = append(sum.Unlisted, s.knownName(v))
		}
	}
	sum.Matched, sum.Unlisted = slices.Compact(slices.Sorted(slices.Values(sum.Matched))), slices.Compact(slices.Sorted(slices.Values(sum.Unlisted)))
	if len(failures) > 0 && len(sum.Unlisted) == 0 {
		sum.Known = known
	} else if len(failures) > 0 && s.isKnown(failures[len(failures)-1]) { // the unknown failure heads the run
		sum.Also = slices.DeleteFunc(append([]string{sum.Kind}, sum.Also...), func(kind string) bool { return kind == sum.DetectedBy })
		sum.Kind = sum.DetectedBy
	}
}
