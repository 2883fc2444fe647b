package harness

import (
	"regexp"
	"slices"
	"strings"

	"ordeal/checker"
)

// suggestRule returns a rule that matches an observation, and as few other bugs as is possible
// without times, keys and nodes, which differ in each run.
func suggestRule(o Observation) Rule {
	r := Rule{Name: o.signatureName(), Check: List{o.Name}}
	if _, isRelease := parseRelease(o.testedVersion()); isRelease {
		r.Versions = List{o.testedVersion()} // other versions change with each edit of the server
	}
	if site := o.crashSite(); site != "" {
		r.Check = nil
		r.Crash = List{site}
	}

	detail := o.Title()
	if _, rest, found := strings.Cut(detail, ": "); found {
		detail = rest
	}
	refused := slices.IndexFunc(o.Ops, func(op checker.Op) bool { return op.Outcome == checker.Failed && op.Err != "" })
	switch {
	case len(o.Ops) == 0:
		r.Message = wordingPattern(detail, messageWordsMax)
	case refused >= 0:
		r.Error = wordingPattern(o.Ops[refused].Err, messageWordsMax)
	case o.Anomaly != "" && strings.HasPrefix(o.Check, o.Anomaly):
		// The anomaly has a check of its own, whose name is specific.
	default:
		// Many bugs cause an anomaly such as a stale read.
		r.Message = wordingPattern(detail, anomalyWordsMax)
		r.Fault = faultsPattern(o.activeFaults())
		if o.Workload != "" {
			r.Workload = List{o.Workload}
		}
	}
	return r
}

// faultsPattern returns a regular expression for the faults of the same kind as one of faults, or "" if
// there are none.
func faultsPattern(faults []string) string {
	if len(faults) == 0 {
		return ""
	}
	var kinds []string
	for _, fault := range faults {
		kind, _, _ := strings.Cut(fault, " ")
		kinds = append(kinds, regexp.QuoteMeta(kind))
	}
	slices.Sort(kinds)
	return "^(" + strings.Join(slices.Compact(kinds), "|") + ")"
}

const (
	// messageWordsMax bounds the words of a message or an error in a suggested rule.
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
