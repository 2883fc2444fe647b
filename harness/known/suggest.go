package known

import (
	"regexp"
	"slices"
	"strings"

	"ordeal/checker"
	"ordeal/internal/secret"
)

// suggest returns a rule that matches a violation, and as few other bugs as
// is possible without times, keys and nodes, which differ in each run. It names neither the
// workload nor a fault, since one run does not show that the bug needs them.
func suggest(c Circumstances) Rule {
	r := Rule{Name: c.defaultName(), Check: List{c.Name}}
	if _, isRelease := parseRelease(c.testedVersion()); isRelease {
		r.Versions = List{c.testedVersion()} // other versions change with each edit of the server
	}
	if c.crashSite() != "" {
		r.Check = nil
		r.Crash = List{c.crashSite()}
	}

	detail := c.Title()
	if _, rest, found := strings.Cut(detail, ": "); found {
		detail = rest
	}
	refused := slices.IndexFunc(c.Ops, func(op checker.Op) bool { return op.Outcome == checker.Failed && op.Err != "" })
	switch {
	case len(c.Ops) == 0:
		r.Message = wordingPattern(detail, messageWordsMax)
	case refused >= 0:
		r.Error = wordingPattern(c.Ops[refused].Err, messageWordsMax)
	case c.Anomaly != "" && strings.HasPrefix(c.Check, c.Anomaly):
		// The anomaly has a check of its own, whose name is specific.
	default:
		// Many bugs cause an anomaly such as a stale read.
		r.Message = wordingPattern(detail, anomalyWordsMax)
	}
	return r
}

// widen returns a suggested rule that also matches the anomalies that another one matches.
func (r Rule) widen(other Rule) Rule {
	r.Check = sortedUnion(r.Check, other.Check)
	if r.Message != other.Message {
		r.Message = ""
	}
	if r.Error != other.Error {
		r.Error = ""
	}
	return r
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
	line, _, _ := strings.Cut(secret.Text(text), "\n") // a mask is no plain word
	line, _, _ = strings.Cut(line, "; ")               // the length of a list varies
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
