package nemesis

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
)

// scanner parses one line of a schedule.
type scanner struct {
	text string
	pos  int
	// nested is true while parsing a fault within another, where selectors may refer to the match.
	nested bool
	// far is the furthest position that any attempt reached, and expected lists the tokens that are
	// valid there.
	far   int
	wants []string
	// refused is the reason why a nested fault is invalid.
	refused error
}

// miss records the tokens that were expected at a position, and returns false.
func (s *scanner) miss(at int, wants ...string) bool {
	if at > s.far {
		s.far, s.wants = at, nil
	}
	for _, w := range wants {
		if at == s.far && !slices.Contains(s.wants, w) {
			s.wants = append(s.wants, w)
		}
	}
	return false
}

// missing returns the error for a failed parse.
func (s *scanner) missing() error {
	if s.refused != nil {
		return s.refused
	}
	last := len(s.wants) - 1
	wants := s.wants[last]
	if last > 0 {
		wants = strings.Join(s.wants[:last], ", ") + " or " + wants
	}
	found := "the end of the line"
	if s.far < len(s.text) {
		found = strconv.Quote(s.text[s.far:])
	}
	return s.errorAt(s.far, "want %s, found %s", wants, found)
}

// errorAt returns an error at a position. Columns count bytes, starting at 1.
func (s *scanner) errorAt(at int, format string, args ...any) error {
	return fmt.Errorf("column %d: %s", at+1, fmt.Sprintf(format, args...))
}

// space skips spaces and tabs.
func (s *scanner) space() {
	for s.pos < len(s.text) && (s.text[s.pos] == ' ' || s.text[s.pos] == '\t') {
		s.pos++
	}
}

// end reports whether only whitespace remains.
func (s *scanner) end() bool {
	s.space()
	return s.pos == len(s.text) || s.miss(s.pos, "the end of the line")
}

// literal consumes the given word or punctuation, and reports whether it was present.
func (s *scanner) literal(text string) bool {
	start := s.pos
	if !isWordByte(text[0]) {
		if strings.HasPrefix(s.text[s.pos:], text) {
			s.pos += len(text)
			return true
		}
		return s.miss(start, strconv.Quote(text))
	}
	if s.word() == text {
		return true
	}
	s.pos = start
	return s.miss(start, text)
}

// word consumes a run of letters, digits, underscores and inner hyphens, which may be empty.
func (s *scanner) word() string {
	start := s.pos
	for s.pos < len(s.text) {
		hyphen := s.text[s.pos] == '-' && s.pos > start && s.pos+1 < len(s.text) && isWordByte(s.text[s.pos+1])
		if !hyphen && !isWordByte(s.text[s.pos]) {
			break
		}
		s.pos++
	}
	return s.text[start:s.pos]
}

func isWordByte(c byte) bool {
	return c == '_' || '0' <= c && c <= '9' || 'a' <= c && c <= 'z' || 'A' <= c && c <= 'Z'
}

// oneOf consumes one of words and returns its index, or -1.
func (s *scanner) oneOf(words []string) int {
	start := s.pos
	i := slices.Index(words, s.word())
	if i < 0 {
		s.pos = start
		s.miss(start, words...)
	}
	return i
}

// ordinal is the default range of a number.
const ordinal = "0..4294967295"

// number parses a number within limits. It expects hexadecimal if limits is hexadecimal.
func (s *scanner) number(to *uint64, limits string) bool {
	start, base, want := s.pos, 10, "a number in "+limits
	for s.pos < len(s.text) && isWordByte(s.text[s.pos]) {
		s.pos++
	}
	if limits == ordinal && s.text[start:s.pos] == lastWord {
		*to = lastOrdinal
		return true
	}
	digits, isMask := strings.CutPrefix(s.text[start:s.pos], "0x")
	if strings.HasPrefix(limits, "0x") {
		base, want = 16, "a mask of up to 64 nodes such as 0x15"
	}
	n, err := strconv.ParseUint(digits, base, 64)
	if *to = n; err == nil && isMask == (base == 16) && within(n, limits) {
		return true
	}
	s.pos = start
	return s.miss(start, want)
}

// time parses a duration within limits, which may be empty.
func (s *scanner) time(to *time.Duration, limits string) bool {
	start, want := s.pos, "a time such as 1.250s"
	if limits != "" {
		want = "a time in " + limits
	}
	for s.pos < len(s.text) && !strings.ContainsRune(" \t:)", rune(s.text[s.pos])) {
		s.pos++
	}
	text := s.text[start:s.pos]
	d, err := time.ParseDuration(text)
	if *to = d; err == nil && d >= 0 && text[0] != '+' && (limits == "" || within(uint64(d), limits)) {
		return true
	}
	s.pos = start
	return s.miss(start, want)
}

// within reports whether a number, or a duration in nanoseconds, is within limits such as 1..8,
// 0x0.. or 1ns..1h.
func within(n uint64, limits string) bool {
	low, high, _ := strings.Cut(limits, "..")
	return n >= limit(low) && (high == "" || n <= limit(high))
}

func limit(text string) uint64 {
	if d, err := time.ParseDuration(text); err == nil {
		return uint64(d)
	}
	n, err := strconv.ParseUint(text, 0, 64)
	if err != nil {
		panic(fmt.Sprintf("nemesis: invalid limit %q: %v", text, err))
	}
	return n
}

// lastWord is the keyword for lastOrdinal.
const lastWord = "last"
