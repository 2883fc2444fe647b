package serverlog

import (
	"regexp"
	"slices"
	"strings"
)

// firstErrorsMax is the number of error lines that the check quotes from the log of a node.
const firstErrorsMax = 5

// startMistake is a mistake in the user's setup that a server reports in its log.
type startMistake struct {
	// pattern matches that report.
	pattern *regexp.Regexp
	// mustBeLast is set if servers also log this for something optional. The line then counts only
	// if no other error follows it.
	mustBeLast bool
	// remedy tells the user what to change.
	remedy string
}

// startMistakes lists the reasons for an exit that no layer of Ordeal can have caused.
var startMistakes = []startMistake{
	{
		pattern: regexp.MustCompile(`(?i)flag provided but not defined|flag needs an argument|for flag -|` +
			`(unknown|unrecogni[sz]ed|unexpected|invalid|illegal) (shorthand |long )?(flag|option)|` +
			`(unknown|unrecogni[sz]ed|unexpected) argument|required flag|bad directive`),
		remedy: "the server rejects its options; correct them in start, files or -args",
	},
	{
		pattern: regexp.MustCompile(`(?i)"root" execution|\b(not|cannot|can't|refus\w+)\b.*\brun\w*\b.*\bas root\b`),
		remedy:  "the server refuses to run as root; add `unprivileged: true` next to start",
	},
	{
		pattern: regexp.MustCompile(`CGO_ENABLED=0|requires cgo`),
		remedy:  "the server needs cgo; add `cgo: true` to build",
	},
	{
		pattern:    regexp.MustCompile(`^\S+: (line )?\d+: .*: (command )?not found$`),
		mustBeLast: true,
		remedy:     "the start script runs a program that is not in PATH; install it, or use its full path",
	},
	{
		pattern:    regexp.MustCompile(`(?i)no such file or directory|(FileNotFound|NoSuchFile)(Exception|Error)`),
		mustBeLast: true,
		remedy: "the server needs a file that does not exist; each node starts in its own empty directory, $DIR, " +
			"so refer to a file of your project as $SRC/NAME, or create it with the key files",
	},
}

// kernelPath matches a path that a layer of Ordeal may lack.
var kernelPath = regexp.MustCompile(`\W/(proc|sys|dev)/`)

// RemedyFor returns the remedy for the mistake that the error lines of a failed start show, or "".
func RemedyFor(errorLines []string) string {
	for _, mistake := range startMistakes {
		for i, line := range errorLines {
			counts := !mistake.mustBeLast || i == len(errorLines)-1
			if counts && mistake.pattern.MatchString(line) && !kernelPath.MatchString(line) {
				return mistake.remedy
			}
		}
	}
	return ""
}

// ErrorLines returns the lines of a log that report an error.
func ErrorLines(log []string) []string {
	return slices.DeleteFunc(slices.Clone(log), func(line string) bool {
		reports := func(m startMistake) bool { return !m.mustBeLast && m.pattern.MatchString(line) }
		return scoreLine(line) <= 0 && !slices.ContainsFunc(startMistakes, reports)
	})
}

// QuoteErrors returns the first of a node's error lines as a part of the check's advice, or "" if
// there are none.
func QuoteErrors(node string, lines []string) string {
	if len(lines) == 0 {
		return ""
	}
	first := lines[:min(len(lines), firstErrorsMax)]
	return "\nthe first errors in the log of " + node + ":\n    " + strings.Join(first, "\n    ")
}
