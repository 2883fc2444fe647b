package serverlog

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"ordeal/internal/nodelog"
	"ordeal/internal/phrase"
	"ordeal/internal/secret"
	"ordeal/internal/xslices"
	"ordeal/world"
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
	{points: 3, pattern: fatalPattern},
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
		points: stackFramePoints,
		pattern: regexp.MustCompile(`^at \S+\(|^\.\.\. \d+ |^goroutine \d|\.go:\d+ \+0x|^[\w./*()-]+\(.*\)$|` +
			`\) ?\[0x[0-9a-f]+\]$`),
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

const (
	// lastWordsWindow is how long before an exit a log line can name its reason.
	lastWordsWindow = 2 * time.Second
	// burstLength is the time within which a process logs the lines of one failure.
	burstLength = 100 * time.Millisecond
)

var (
	// levelPattern matches a line that has a log level.
	levelPattern = regexp.MustCompile(
		`\b(DEBUG|INFO?|Note|WARN(ING)?|WRN|ERR(OR?)?|FATAL)\b|\blevel"?[:=]|\t(debug|info|warn|error|fatal)\t`)
	// fatalPattern matches a line that announces the end of its process.
	fatalPattern = regexp.MustCompile(`(?i)\b(panic|fatal?|ftl|assertion)\b`)
)

// LastWords holds the lines that explain the exit of a process.
type LastWords struct {
	// Reason is the line that most likely gives the reason, or "".
	Reason string
	// Last is the last line of the process if that came much later than Reason, and otherwise "".
	Last string
}

// Quote is like the function Quote, and clips each line to the given length.
func (w LastWords) Quote(length int) string {
	quote := Quote(phrase.Clip(w.Reason, length))
	if w.Last != "" {
		quote += fmt.Sprintf(", last line: %q", phrase.Clip(w.Last, length))
	}
	return quote
}

// FindLastWords returns the last words in the output of a process that has exited at the given time. A
// server logs errors from which it recovers, so only fatal lines and its final burst of lines count.
func FindLastWords(output []nodelog.Line, exited world.Time) LastWords {
	output = output[:len(WithoutUsage(Texts(output)))]
	output = xslices.Filter(output, func(l nodelog.Line) bool {
		return exited.Sub(l.At) < lastWordsWindow && l.Text != "" && scoreLine(l.Text) > stackFramePoints
	})
	if len(output) == 0 {
		return LastWords{}
	}
	last := output[len(output)-1]
	burstEnd := last.At
	for _, l := range output {
		if scoreLine(l.Text) >= 0 { // an orderly shutdown may follow
			burstEnd = l.At
		}
	}
	candidates := Texts(xslices.Filter(output, func(l nodelog.Line) bool {
		return burstEnd.Sub(l.At) < burstLength || fatalPattern.MatchString(l.Text)
	}))
	words := LastWords{Reason: LikelyCause(candidates)}
	if endsOutsideLogger(candidates) && !fatalPattern.MatchString(words.Reason) {
		words.Reason = last.Text
	}
	if last.At.Sub(burstEnd) >= burstLength && last.Text != words.Reason {
		words.Last = last.Text
	}
	return words
}

// endsOutsideLogger reports whether the last line lacks a level that the one before it has. Programs
// mostly print the error of their main function in that way.
func endsOutsideLogger(lines []string) bool {
	n := len(lines)
	return n > 1 && levelPattern.MatchString(lines[n-2]) && !levelPattern.MatchString(lines[n-1]) &&
		scoreLine(lines[n-1]) >= 0
}

// Texts returns the texts of lines.
func Texts(lines []nodelog.Line) []string {
	return xslices.Map(lines, func(l nodelog.Line) string { return l.Text })
}

// ErrorDuring returns the likeliest cause among the errors that the current or last process has logged
// during an interval or just after it, or "".
func (l *Log) ErrorDuring(from, to world.Time) string {
	lines := xslices.Filter(l.Lines(LastLinesMax), func(line nodelog.Line) bool {
		return line.At >= from && line.At.Sub(to) < burstLength && scoreLine(line.Text) > 0
	})
	return LikelyCause(Texts(lines))
}

// kindWordsMax bounds the result of PlainWords.
const kindWordsMax = 10

var (
	// messagePattern captures the message of a structured log line.
	messagePattern = regexp.MustCompile(`\bmsg"?[:=]"([^"]+)"`)
	// wordPattern matches a plain word or the name of a function, as opposed to a number, a path, an address
	// or an ID. The failed assertions of a program in C often differ in nothing else.
	wordPattern = regexp.MustCompile(`^[A-Za-z'_]+(\(\))?[:,.]?$`)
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
