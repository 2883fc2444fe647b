package checker

import (
	"cmp"
	"slices"
	"strings"
	"unicode/utf8"

	"ordeal/internal/phrase"
	"ordeal/world"
)

// Property describes a checked property for readers who do not know the code.
type Property struct {
	// Title names a violation of the property: "two leaders in one term".
	Title string `json:"title"`
	// Text states the property: "A region has at most one leader in a term."
	Text string `json:"guarantee"`
	// Anomaly is the name of the client-visible anomaly that a violation represents. It is empty if
	// the check does not observe such an anomaly directly.
	Anomaly string `json:"-"`
	// Follows is set if a violation of the property may be a mere consequence of another failure
	// that prevents recovery. For example, if a store fails to start, calls to that store never
	// return.
	Follows bool `json:"-"`
	// Stalls is set if a violation means that the system has stopped serving, or releasing what it holds.
	// Its blocked goroutines are then likely to show why. Follows implies it.
	Stalls bool `json:"-"`
}

// Violation returns a violation of p with a formatted message. The violation concerns the objects
// that the arguments mention; see package phrase.
func (p Property) Violation(format string, args ...any) *Violation {
	message := phrase.Format(format, args...)
	v := &Violation{Message: message.String(), Concerns: message.Objects()}
	v.SetProperty(p)
	return v
}

// Prefix puts a formatted text before the message of v, and returns v. The objects that the
// arguments mention also come first.
func (v *Violation) Prefix(format string, args ...any) *Violation {
	prefix := phrase.Format(format, args...)
	v.Message = prefix.String() + v.Message
	v.Concerns = prefix.Objects().Union(v.Concerns)
	return v
}

// Objects returns everything that has failed: Key, Concerns, and the keys, regions and nodes of Ops.
// If the violation has a Key, the other keys of its scans do not count.
func (v *Violation) Objects() world.Objects {
	var seen world.Objects
	if v.Key != "" {
		seen.Keys = []string{v.Key}
	}
	for i := range v.Ops {
		o := &v.Ops[i]
		switch {
		case v.Key != "":
		case o.Kind == Scan:
			seen.Ranges = append(seen.Ranges, world.KeyRange{Start: o.Start, End: o.End})
		case o.Key != "":
			seen.Keys = append(seen.Keys, o.Key)
		}
		if o.Region != 0 {
			seen.Regions = append(seen.Regions, o.Region)
		}
		if o.Store != 0 {
			seen.Nodes = append(seen.Nodes, world.NodeID(o.Store))
		}
	}
	return v.Concerns.Union(seen)
}

// Error returns the check and the message, so that a function can return a violation in place of an
// error that has kept it from checking.
func (v *Violation) Error() string { return v.Check + ": " + v.Message }

// CheckCount is a property and the number of times it was checked.
type CheckCount struct {
	Property
	Times uint64 `json:"times"`
}

// Event is one step in the sequence that led to a violation.
type Event struct {
	// At is the time of the event, or 0 if it is unknown.
	At world.Time `json:"at_ns,omitempty"`
	// Text describes the event: "s3 became leader of region 7 in term 5".
	Text string `json:"text"`
}

// String returns the description of the event, preceded by its time if known.
func (e Event) String() string {
	if e.At == 0 {
		return e.Text
	}
	return Clock(e.At) + ": " + e.Text
}

// SetProperty records p as the violated property.
func (v *Violation) SetProperty(p Property) {
	v.Check = p.Title
	v.Guarantee = p.Text
	v.Anomaly = p.Anomaly
	v.Follows = p.Follows
	v.Stalls = p.Stalls
}

// SetEvents sets v.Events, sorted by time. If the time of any event is unknown, the given order is
// kept.
func (v *Violation) SetEvents(events ...Event) {
	if !slices.ContainsFunc(events, func(e Event) bool { return e.At == 0 }) {
		slices.SortStableFunc(events, func(a, b Event) int { return cmp.Compare(a.At, b.At) })
	}
	v.Events = events
}

// Capitalize returns s with its first letter in upper case.
func Capitalize(s string) string {
	_, size := utf8.DecodeRuneInString(s)
	return strings.ToUpper(s[:size]) + s[size:]
}

// InFull separates an abbreviated headline from the complete description in a violation's message.
const InFull = " In full: "

// Title returns a one-line summary: the headline if there is one, otherwise the name of the check
// followed by the message.
func (v *Violation) Title() string {
	if v.Headline != "" {
		return v.Headline
	}
	return Capitalize(v.Check) + ": " + v.Detail()
}

// Detail returns the message without its leading time and trailing period.
func (v *Violation) Detail() string {
	text := strings.TrimSuffix(v.Message, ".")
	if v.At != 0 {
		text = strings.TrimPrefix(text, "at "+Clock(v.At)+": ")
	}
	return text
}

// ConcernsProgress reports whether v is a failure of progress; see Property.Stalls.
func (v *Violation) ConcernsProgress() bool { return v.Follows || v.Stalls }
