package fault

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
)

// The parser backtracks: it tries each form of each variant until one matches the whole line. A
// method that fails records what it expected and where. If no form matches, the error lists the
// expectations at the furthest position that any form reached, which is usually where the typo is.

// Scanner parses one line of a schedule.
type Scanner struct {
	// Text is the line without its comment.
	Text string
	// Pos is the offset of the next byte to read.
	Pos int
	// nested is true while parsing a fault within another, where selectors may refer to the match.
	nested bool
	// furthest is the furthest position that any attempt reached.
	furthest int
	// expected lists the tokens that are valid at that position.
	expected []string
	// faultErr is the reason why a fault is invalid, if that is not its syntax.
	faultErr error
}

// RecordExpected records the tokens that were expected at a position. It always returns false, so
// that a method can record its failure and report it in one statement.
func (s *Scanner) RecordExpected(at int, wants ...string) bool {
	if at < s.furthest {
		return false // another attempt got further
	}
	if at > s.furthest {
		s.furthest = at
		s.expected = nil
	}
	for _, w := range wants {
		if !slices.Contains(s.expected, w) {
			s.expected = append(s.expected, w)
		}
	}
	return false
}

// ParseError returns the reason why the last method has failed.
func (s *Scanner) ParseError() error {
	if s.faultErr != nil {
		return s.faultErr
	}
	last := len(s.expected) - 1
	wants := s.expected[last]
	if last > 0 {
		wants = strings.Join(s.expected[:last], ", ") + " or " + wants
	}
	found := "the end of the line"
	if s.furthest < len(s.Text) {
		found = strconv.Quote(s.Text[s.furthest:])
	}
	return s.ErrorAt(s.furthest, "want %s, found %s", wants, found)
}

// ErrorAt returns an error at a position. Columns count bytes, starting at 1.
func (s *Scanner) ErrorAt(at int, format string, args ...any) error {
	return fmt.Errorf("column %d: %s", at+1, fmt.Sprintf(format, args...))
}

// The kinds of text that a scanner takes. Each may be empty.
var (
	spacePattern  = regexp.MustCompile(`^[ \t]*`)
	wordPattern   = regexp.MustCompile(`^\w+(?:-\w+)*`)
	numberPattern = regexp.MustCompile(`^\w*`)
	timePattern   = regexp.MustCompile(`^[^ \t:)]*`)
)

// Take consumes and returns the text at the current position that matches pattern.
func (s *Scanner) Take(pattern *regexp.Regexp) string {
	text := pattern.FindString(s.Text[s.Pos:])
	s.Pos += len(text)
	return text
}

// SkipSpace consumes spaces and tabs.
func (s *Scanner) SkipSpace() { s.Take(spacePattern) }

// AtEnd reports whether only whitespace remains.
func (s *Scanner) AtEnd() bool {
	s.SkipSpace()
	if s.Pos < len(s.Text) {
		return s.RecordExpected(s.Pos, "the end of the line")
	}
	return true
}

// Literal consumes the given word or punctuation, and reports whether it was present.
func (s *Scanner) Literal(text string) bool {
	start := s.Pos
	if !wordPattern.MatchString(text) {
		if strings.HasPrefix(s.Text[s.Pos:], text) {
			s.Pos += len(text)
			return true
		}
		return s.RecordExpected(start, strconv.Quote(text))
	}

	// A word must match as a whole: "kill" is not present in "kill-all".
	word := s.Word()
	if word == text {
		return true
	}
	s.Pos = start
	return s.RecordExpected(start, text)
}

// Word consumes a run of letters, digits, underscores and inner hyphens, which may be empty.
func (s *Scanner) Word() string { return s.Take(wordPattern) }

// OneOf consumes one of words and returns its index, or -1.
func (s *Scanner) OneOf(words []string) int {
	start := s.Pos
	word := s.Word()
	i := slices.Index(words, word)
	if i < 0 {
		s.Pos = start
		s.RecordExpected(start, words...)
	}
	return i
}

// ordinalRange is the default range of a number.
const ordinalRange = "0..4294967295"

// Number parses a number within limits. It expects hexadecimal if limits is hexadecimal.
func (s *Scanner) Number(to *uint64, limits string) bool {
	start := s.Pos
	text := s.Take(numberPattern)
	if limits == ordinalRange && text == lastWord {
		*to = LastOrdinal
		return true
	}

	base := 10
	want := "a number in " + limits
	wantMask := strings.HasPrefix(limits, "0x")
	if wantMask {
		base = 16
		want = "a mask of up to 64 nodes such as 0x15"
	}
	digits, isMask := strings.CutPrefix(text, "0x")
	n, err := strconv.ParseUint(digits, base, 64)
	*to = n
	if err == nil && isMask == wantMask && inRange(n, limits) {
		return true
	}
	s.Pos = start
	return s.RecordExpected(start, want)
}

// argument parses a number in parentheses.
func (s *Scanner) argument(to *uint64, limits string) bool {
	return s.Literal("(") && s.Number(to, limits) && s.Literal(")")
}

// Time parses a duration within limits, which may be empty.
func (s *Scanner) Time(to *time.Duration, limits string) bool {
	start := s.Pos
	want := "a time such as 1.250s"
	if limits != "" {
		want = "a time in " + limits
	}

	text := s.Take(timePattern)
	d, err := time.ParseDuration(text)
	*to = d
	// ParseDuration accepts a sign, which is not part of a time in a schedule.
	wellFormed := err == nil && d >= 0 && text[0] != '+'
	if wellFormed && (limits == "" || inRange(uint64(d), limits)) {
		return true
	}
	s.Pos = start
	return s.RecordExpected(start, want)
}

// inRange reports whether a number, or a duration in nanoseconds, is within limits such as 1..8,
// 0x0.. or 1ns..1h.
func inRange(n uint64, limits string) bool {
	low, high, _ := strings.Cut(limits, "..")
	return n >= parseLimit(low) && (high == "" || n <= parseLimit(high))
}

// parseLimit parses one end of a range. Limits come from forms rather than from users, so an
// invalid one is a bug and panics.
func parseLimit(text string) uint64 {
	if d, err := time.ParseDuration(text); err == nil {
		return uint64(d)
	}
	n, err := strconv.ParseUint(text, 0, 64)
	if err != nil {
		panic(fmt.Sprintf("nemesis: invalid limit %q: %v", text, err))
	}
	return n
}

const lastWord = "last"
