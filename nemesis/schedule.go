package nemesis

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"ordeal/internal/phrase"
	"ordeal/world"
)

// entriesMax is the maximum number of entries in a plan. A generated schedule has at most half as
// many, so that it can be combined with others.
const (
	entriesMax   = 20_000
	generatedMax = entriesMax / 2
)

// Entry is a fault with its start time and duration.
type Entry struct {
	// At is the offset from the start of the chaos phase.
	At time.Duration
	// For is the fault's duration, or 0 for an instantaneous fault.
	For   time.Duration
	Fault Fault
}

// String returns the entry in schedule syntax.
func (e Entry) String() string {
	if e.For == 0 {
		return fmt.Sprintf("+%s %s", phrase.Seconds(e.At), Text(e.Fault))
	}
	return fmt.Sprintf("+%s for %s %s", phrase.Seconds(e.At), phrase.Seconds(e.For), Text(e.Fault))
}

// end returns the latest time at which the fault ends.
func (e Entry) end() time.Duration { return e.At + startDelayOf(e.Fault) + e.For }

// Schedule is the list of faults for one run. The order of entries matters only among those with
// the same start time. In its text, each line has a start time, a duration unless the fault is
// instantaneous, and the fault:
//
//	+1.250s for 0.800s partition isolate(leader(3))
//	+1.400s split region(3)
type Schedule []Entry

// String returns the schedule's text, with one entry per line. It is the inverse of
// [ParseSchedule].
func (s Schedule) String() string {
	var b strings.Builder
	for _, e := range s {
		fmt.Fprintln(&b, e)
	}
	return b.String()
}

// ParseSchedule parses the output of [Schedule.String]. It is [ParsePlan] for a text without steps.
func ParseSchedule(text string) (Schedule, error) {
	plan, err := ParsePlan(text)
	if len(plan.Steps) > 0 {
		return nil, fmt.Errorf("schedule: unexpected step %q", plan.Steps[0])
	}
	if len(plan.Start) > 0 {
		return nil, fmt.Errorf("schedule: unexpected fault of the start %q", plan.Start[0])
	}
	return plan.Schedule, err
}

// EntryOf returns the entry that repeats a recorded fault, in a schedule that begins at start. It
// returns an error unless the record has the source text of a fault.
func EntryOf(r world.FaultRecord, start world.Time) (Entry, error) {
	s := &scanner{text: r.Fault}
	f, ok := s.fault()
	if !ok {
		return Entry{}, s.parseError()
	}
	e := Entry{At: max(0, r.Armed().Sub(start)).Truncate(time.Millisecond), Fault: f}
	if hasDuration(f) {
		e.For = max(time.Millisecond, r.To().Sub(r.From()).Truncate(time.Millisecond))
	}
	return e, nil
}

// entry parses a line from its plus sign on.
func (s *scanner) entry() (e Entry, err error) {
	s.pos++
	if !s.time(&e.At, "") {
		return e, s.parseError()
	}
	s.skipSpace()
	forAt := s.pos
	if s.literal("for") {
		s.skipSpace()
		if !s.time(&e.For, "") {
			return e, s.parseError()
		}
		if e.For == 0 {
			return e, s.errorAt(forAt, "duration must be positive, such as for 0.800s")
		}
	}
	var ok bool
	e.Fault, ok = s.fault()
	switch {
	case !ok:
		return e, s.parseError()
	case !hasDuration(e.Fault) && e.For > 0:
		return e, s.errorAt(forAt, "%s is instantaneous and takes no duration", verbOf(e.Fault))
	case hasDuration(e.Fault) && e.For == 0:
		return e, s.errorAt(forAt, "%s needs a duration, such as for 0.800s", verbOf(e.Fault))
	}
	return e, nil
}

// The parser backtracks: it tries each form of each variant until one matches the whole line. A
// method that fails records what it expected and where. If no form matches, the error lists the
// expectations at the furthest position that any form reached, which is usually where the typo is.

// scanner parses one line of a schedule.
type scanner struct {
	// text is the line without its comment.
	text string
	// pos is the offset of the next byte to read.
	pos int
	// nested is true while parsing a fault within another, where selectors may refer to the match.
	nested bool
	// furthest is the furthest position that any attempt reached.
	furthest int
	// expected lists the tokens that are valid at that position.
	expected []string
	// faultErr is the reason why a fault is invalid, if that is not its syntax.
	faultErr error
}

// recordExpected records the tokens that were expected at a position. It always returns false, so
// that a method can record its failure and report it in one statement.
func (s *scanner) recordExpected(at int, wants ...string) bool {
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

func (s *scanner) parseError() error {
	if s.faultErr != nil {
		return s.faultErr
	}
	last := len(s.expected) - 1
	wants := s.expected[last]
	if last > 0 {
		wants = strings.Join(s.expected[:last], ", ") + " or " + wants
	}
	found := "the end of the line"
	if s.furthest < len(s.text) {
		found = strconv.Quote(s.text[s.furthest:])
	}
	return s.errorAt(s.furthest, "want %s, found %s", wants, found)
}

// errorAt returns an error at a position. Columns count bytes, starting at 1.
func (s *scanner) errorAt(at int, format string, args ...any) error {
	return fmt.Errorf("column %d: %s", at+1, fmt.Sprintf(format, args...))
}

// The kinds of text that a scanner takes. Each may be empty.
var (
	spacePattern  = regexp.MustCompile(`^[ \t]*`)
	wordPattern   = regexp.MustCompile(`^\w+(?:-\w+)*`)
	numberPattern = regexp.MustCompile(`^\w*`)
	timePattern   = regexp.MustCompile(`^[^ \t:)]*`)
)

// take consumes and returns the text at the current position that matches pattern.
func (s *scanner) take(pattern *regexp.Regexp) string {
	text := pattern.FindString(s.text[s.pos:])
	s.pos += len(text)
	return text
}

func (s *scanner) skipSpace() { s.take(spacePattern) }

// atEnd reports whether only whitespace remains.
func (s *scanner) atEnd() bool {
	s.skipSpace()
	if s.pos < len(s.text) {
		return s.recordExpected(s.pos, "the end of the line")
	}
	return true
}

// literal consumes the given word or punctuation, and reports whether it was present.
func (s *scanner) literal(text string) bool {
	start := s.pos
	if !wordPattern.MatchString(text) {
		if strings.HasPrefix(s.text[s.pos:], text) {
			s.pos += len(text)
			return true
		}
		return s.recordExpected(start, strconv.Quote(text))
	}

	// A word must match as a whole: "kill" is not present in "kill-all".
	word := s.word()
	if word == text {
		return true
	}
	s.pos = start
	return s.recordExpected(start, text)
}

// word consumes a run of letters, digits, underscores and inner hyphens, which may be empty.
func (s *scanner) word() string { return s.take(wordPattern) }

// oneOf consumes one of words and returns its index, or -1.
func (s *scanner) oneOf(words []string) int {
	start := s.pos
	word := s.word()
	i := slices.Index(words, word)
	if i < 0 {
		s.pos = start
		s.recordExpected(start, words...)
	}
	return i
}

// ordinalRange is the default range of a number.
const ordinalRange = "0..4294967295"

// number parses a number within limits. It expects hexadecimal if limits is hexadecimal.
func (s *scanner) number(to *uint64, limits string) bool {
	start := s.pos
	text := s.take(numberPattern)
	if limits == ordinalRange && text == lastWord {
		*to = lastOrdinal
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
	s.pos = start
	return s.recordExpected(start, want)
}

// argument parses a number in parentheses.
func (s *scanner) argument(to *uint64, limits string) bool {
	return s.literal("(") && s.number(to, limits) && s.literal(")")
}

// time parses a duration within limits, which may be empty.
func (s *scanner) time(to *time.Duration, limits string) bool {
	start := s.pos
	want := "a time such as 1.250s"
	if limits != "" {
		want = "a time in " + limits
	}

	text := s.take(timePattern)
	d, err := time.ParseDuration(text)
	*to = d
	// ParseDuration accepts a sign, which is not part of a time in a schedule.
	wellFormed := err == nil && d >= 0 && text[0] != '+'
	if wellFormed && (limits == "" || inRange(uint64(d), limits)) {
		return true
	}
	s.pos = start
	return s.recordExpected(start, want)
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
