package serverlog

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"ordeal/internal/secret"
)

// Quote returns the suffix with which a message quotes a log line, or "" if there is no line.
func Quote(line string) string {
	if line == "" {
		return ""
	}
	return fmt.Sprintf(", log: %q", line)
}

// LastN returns the last n lines, or all of them if there are fewer.
func LastN(lines []string, n int) []string { return lines[max(0, len(lines)-n):] }

// usagePattern matches the first line of a program's usage text.
var usagePattern = regexp.MustCompile(`(?i)^usage( of \S+)?:`)

// WithoutUsage removes the usage text that many programs print after an error. If the output begins
// with that text, the error follows it, and nothing is removed.
func WithoutUsage(output []string) []string {
	if i := slices.IndexFunc(output, usagePattern.MatchString); i > 0 {
		return output[:i]
	}
	return output
}

// stackFramePoints is the score of a stack frame. A line with no higher score is never quoted.
const stackFramePoints = -10

// lineScores scores log lines by how likely they are to explain a server's exit. A line gets the
// sum of the points of all patterns that match it.
var lineScores = []struct {
	pattern *regexp.Regexp
	points  int
}{
	// Log levels and exceptions.
	{points: 3, pattern: regexp.MustCompile(`(?i)\b(panic|fatal?|ftl|assertion)\b`)},
	{points: 2, pattern: regexp.MustCompile(`(?i)\b(error|erro?|severe)\b|(Exception|Error): `)},
	// A specific cause is worth more than a general failure.
	{points: 2, pattern: regexp.MustCompile(`(?i)corrupt|\bbad\b|invalid|mismatch|missing|no space|in use|denied|` +
		`no such|not found|\bno \w+ found`)},
	{points: 1, pattern: regexp.MustCompile(`(?i)fail|unable|cannot|can't|could not|refus`)},
	// Java prints the underlying exception after the one that wraps it.
	{points: 2, pattern: regexp.MustCompile(`^Caused by: `)},
	// Warnings, shutdown messages and stack frames do not name a cause.
	{points: -3, pattern: regexp.MustCompile(`(?i)\b(warn|warning|info|note|debug)\b|aborting|exiting|shutting down`)},
	{
		points:  stackFramePoints,
		pattern: regexp.MustCompile(`^at \S+\(|^goroutine \d|\.go:\d+ \+0x|^[\w./*()-]+\(.*\)$`),
	},
}

// scoreLine returns the score of a log line; see lineScores.
func scoreLine(line string) (points int) {
	for _, t := range lineScores {
		if t.pattern.MatchString(line) {
			points += t.points
		}
	}
	return points
}

// LikelyCause returns the first line with the highest score, since later errors are usually
// consequences. If no line has a positive score, it returns the last line.
func LikelyCause(lines []string) (best string) {
	bestPoints := 0
	for _, line := range lines {
		points := scoreLine(line)
		fallback := bestPoints == 0 && points > stackFramePoints && line != ""
		if points > bestPoints || fallback {
			best = line
			bestPoints = max(points, 0)
		}
	}
	return best
}

// kindWordsMax bounds the result of PlainWords.
const kindWordsMax = 10

var (
	// messagePattern captures the message of a structured log line.
	messagePattern = regexp.MustCompile(`\bmsg"?[:=]"([^"]+)"`)
	// wordPattern matches a plain word, as opposed to a number, a path, an address or an ID.
	wordPattern = regexp.MustCompile(`^[A-Za-z']+[:,.]?$`)
)

// PlainWords returns the part of a log line that is likely to be the same in each run.
//
// Failures are grouped by their kind, which therefore must not contain times, addresses or IDs. For
// example, "12:00:01 cannot open /data/7.wal" becomes "cannot open". Secrets are omitted too.
func PlainWords(line string) string {
	line = secret.Text(line)
	if m := messagePattern.FindStringSubmatch(line); m != nil {
		line = m[1]
	}
	words := slices.DeleteFunc(strings.Fields(line), func(w string) bool { return !wordPattern.MatchString(w) })
	return strings.Join(words[:min(len(words), kindWordsMax)], " ")
}
