package harness

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"ordeal/checker"
	"ordeal/checker/report"
)

// termSeparator separates the regular expressions of an entry of Config.Known.
const termSeparator = " && "

// Prefixes of the lines that describe the circumstances of a failure.
const (
	systemLine = "system: "
	errorLine  = "error: "
	faultLine  = "during: "
)

// Circumstantial is implemented by a System that knows more about the circumstances of a failure
// than the schedule shows.
type Circumstantial interface {
	// Circumstances returns lines of the form "topic: text", which entries of Config.Known can match.
	Circumstances(o Observation) []string
}

// CompileKnown compiles the terms of an entry of Config.Known. They ignore case, and ^ and $ match
// at each line. An empty term is an error, because it would match every failure.
func CompileKnown(entry string) (terms []*regexp.Regexp, err error) {
	for term := range strings.SplitSeq(entry, termSeparator) {
		pattern, err := regexp.Compile("(?im)" + term)
		if _, plainErr := regexp.Compile(term); err != nil || plainErr != nil || term == "" {
			return nil, fmt.Errorf("invalid known failure %q: want a regular expression, such as 'stale read'", entry)
		}
		terms = append(terms, pattern)
	}
	return terms, nil
}

// matchKnown returns the entries of c.Known that match a failure. The first term of an entry must
// match the symptom, so that an entry such as "partition" does not hide all failures during one.
func (c Config) matchKnown(symptom []string, circumstances func() []string) (entries []string) {
	for _, entry := range c.Known {
		text := strings.Join(symptom, "\n")
		terms, err := CompileKnown(entry) // check reports the error
		if err != nil || !terms[0].MatchString(text) {
			continue
		}
		if len(terms) > 1 {
			text += "\n" + strings.Join(circumstances(), "\n")
		}
		if !slices.ContainsFunc(terms[1:], func(term *regexp.Regexp) bool { return !term.MatchString(text) }) {
			entries = append(entries, entry)
		}
	}
	return entries
}

// circumstances returns the lines that distinguish bugs with the same symptom.
func (s *Session) circumstances(v checker.Violation) []string {
	lines := []string{systemLine + s.Subject.String()}
	for _, op := range v.Ops {
		if op.Err != "" {
			lines = append(lines, errorLine+op.Err)
		}
	}
	for _, fault := range s.faultsDuring(v) {
		lines = append(lines, faultLine+fault)
	}
	if system, ok := s.System.(Circumstantial); ok {
		lines = append(lines, system.Circumstances(s.observe(v))...)
	}
	return lines
}

// faultsDuring returns the texts of the faults that were active during a violation, or else "none".
func (s *Session) faultsDuring(v checker.Violation) (texts []string) {
	from, to := report.Span(&v)
	for _, f := range s.faults() {
		if f.During(from, to) {
			texts = append(texts, f.Fault)
		}
	}
	if len(texts) == 0 {
		return []string{noFaults}
	}
	return texts
}

// suggestKnown returns an entry of Config.Known that matches a violation, and as few other bugs as
// is possible without times, keys and nodes, which differ in each run.
func (s *Session) suggestKnown(v checker.Violation) string {
	name := s.kindName(v)
	detail := v.Title()
	if _, rest, found := strings.Cut(detail, ": "); found {
		detail = rest
	}
	refused := slices.IndexFunc(v.Ops, func(op checker.Op) bool { return op.Outcome == checker.Failed && op.Err != "" })
	var terms []string
	switch {
	case len(v.Ops) == 0:
		terms = []string{wordingPattern(detail, messageWordsMax)}
	case refused >= 0:
		terms = []string{"^" + errorLine + ".*" + wordingPattern(v.Ops[refused].Err, messageWordsMax)}
	case v.Anomaly != "" && strings.HasPrefix(v.Check, v.Anomaly):
		// The anomaly has a check of its own, whose name is specific.
	default:
		// Many bugs cause an anomaly such as a stale read.
		name = s.nameInWorkload(v)
		terms = []string{wordingPattern(detail, anomalyWordsMax), faultsPattern(s.faultsDuring(v))}
	}
	terms = slices.DeleteFunc(terms, func(term string) bool { return term == "" })
	return strings.Join(slices.Insert(terms, 0, "^"+regexp.QuoteMeta(name)+"$"), termSeparator)
}

// faultsPattern returns a term that requires an active fault of the same kind as one of faults.
func faultsPattern(faults []string) string {
	var kinds []string
	for _, fault := range faults {
		kind, _, _ := strings.Cut(fault, " ")
		kinds = append(kinds, regexp.QuoteMeta(kind))
	}
	slices.Sort(kinds)
	return "^" + faultLine + "(" + strings.Join(slices.Compact(kinds), "|") + ")"
}

const (
	// messageWordsMax bounds the words of a message or an error in a suggested entry.
	messageWordsMax = 30
	// anomalyWordsMax is the bound for an anomaly, whose later words describe arbitrary operations.
	anomalyWordsMax = 6
)

// plainWordPattern matches a word, as opposed to a number, a key, a value or the name of a node.
var plainWordPattern = regexp.MustCompile(`^[A-Za-z][A-Za-z_-]*[:,;]?$`)

// wordingPattern returns a regular expression for the plain words of the first clause of a text.
// For example, "store 3 lacks entry 7" yields "store.*lacks entry".
func wordingPattern(text string, wordsMax int) string {
	line, _, _ := strings.Cut(text, "\n")
	line, _, _ = strings.Cut(line, "; ") // the length of a list varies
	var pattern strings.Builder
	words := 0
	gap := ""
	for word := range strings.SplitSeq(line, " ") {
		if words < wordsMax && plainWordPattern.MatchString(word) {
			pattern.WriteString(gap + word)
			words++
			gap = " "
		} else if words > 0 {
			gap = ".*"
		}
	}
	return pattern.String()
}
