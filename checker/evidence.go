package checker

import (
	"cmp"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"ordeal/world"
)

// Property is what a check looks after, told to somebody who does not know the code.
type Property struct {
	// Title says what is broken when it is: "two leaders in one term".
	Title string `json:"title"`
	// Text is what is promised: "A region has at most one leader in a term."
	Text string `json:"promise"`
	// Anomaly names the anomaly that clients observe in a violation, if the check itself sees one.
	Anomaly string `json:"-"`
	// Follows says that it may be broken by anything that keeps a system from recovering: calls to a store that does
	// not start are never answered.
	Follows bool `json:"-"`
}

// CheckCount is a promise, and how often there was something to hold to it.
type CheckCount struct {
	Property
	Times uint64 `json:"times"`
}

// Event is one of the things that broke a promise.
type Event struct {
	// At is when it happened; 0 if nobody knows.
	At world.Time `json:"at_ns,omitempty"`
	// What says who did what: "store 3 became leader of region 7 in term 5".
	What string `json:"what"`
}

// String is the event with its time.
func (e Event) String() string {
	if e.At == 0 {
		return e.What
	}
	return Clock(e.At) + ": " + e.What
}

// Of says which promise was broken.
func (v *Violation) Of(p Property) {
	v.Check, v.Promise, v.Anomaly, v.Follows = p.Title, p.Text, p.Anomaly, p.Follows
}

// SetEvents sets the events, in the order of time. Those of which nobody knows when they happened stay where they are.
func (v *Violation) SetEvents(events ...Event) {
	if !slices.ContainsFunc(events, func(e Event) bool { return e.At == 0 }) {
		slices.SortStableFunc(events, func(a, b Event) int { return cmp.Compare(a.At, b.At) })
	}
	v.Events = events
}

// Sentence is a text that begins with a capital letter.
func Sentence(s string) string {
	first, size := utf8.DecodeRuneInString(s)
	if size == 0 {
		return s
	}
	return string(unicode.ToUpper(first)) + s[size:]
}

// Title is the violation in one line: its headline, or the name of what is broken and the message.
func (v *Violation) Title() string {
	if v.Headline != "" {
		return v.Headline
	}
	return Sentence(v.Check) + ": " + v.Detail()
}

// Detail is the message without the time at its beginning.
func (v *Violation) Detail() string {
	says := strings.TrimSuffix(v.Message, ".")
	if v.At != 0 {
		says = strings.TrimPrefix(says, "at "+Clock(v.At)+": ")
	}
	return says
}
