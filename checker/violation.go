package checker

import (
	"cmp"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"ordeal/internal/phrase"
	"ordeal/world"
)

// Violation is a violated property with its evidence.
type Violation struct {
	// Check names the property or its violation: "linearizability", "two leaders in one term".
	Check string `json:"check"`
	// Headline is a one-line diagnosis: `Stale read: a get at s4 found x = "1", although s2 had
	// already acknowledged delete x`. It is "" if the violation was not diagnosed.
	Headline string `json:"headline,omitempty"`
	// Heading is the start of Headline if that is neither Anomaly nor Check: "Panic on n2".
	Heading string `json:"-"`
	// Anomaly is the name at the start of Headline, or "".
	Anomaly string `json:"anomaly,omitempty"`
	// Guarantee is the text of the violated Property, or "" if the property is unknown.
	Guarantee string `json:"guarantee,omitempty"`
	// Follows and Stalls are copied from the violated Property.
	Follows bool `json:"-"`
	Stalls  bool `json:"-"`
	// Events lists the few events that constitute the violation, in order.
	Events []Event `json:"events,omitempty"`
	// JoinsEvents is set if Message consists of the texts of Events, which a report
	// therefore shows only once.
	JoinsEvents bool `json:"-"`
	// Workload names the workload whose clients observed the violation, or is "". The harness sets
	// it.
	Workload string `json:"-"`
	// Key is the key whose history is wrong. It is empty for an invariant of the store.
	Key string `json:"key,omitempty"`
	// Part, which may be "", distinguishes the bugs that violate one property. It names the kind of
	// state that is wrong, such as "members", without anything that varies between runs.
	Part string `json:"part,omitempty"`
	// Message describes the violation.
	Message string `json:"message"`
	// Brief is Message without the details that a title omits, or "" if it has none.
	Brief string `json:"-"`
	// Concerns lists the keys, regions and nodes that have failed, in addition to Key and to those
	// of Ops. [Violation.Objects] returns all of them.
	Concerns world.Objects `json:"concerns,omitzero"`
	// Stack is the stack trace or the last output of a node that has crashed, or "".
	Stack string `json:"stack,omitempty"`
	// Callers is the stack on which SetProperty was called, as runtime.Callers returns it. It has a meaning
	// only in that process.
	Callers []uintptr `json:"-"`
	// At is the time on the world's clock at which an invariant violation was detected. It is 0 if
	// the time is unknown or given by Ops.
	At world.Time `json:"-"`
	// Since is the time at which a lasting condition began, such as an outage that was detected at
	// At. It is 0 for other violations, and if the time is unknown.
	Since world.Time `json:"-"`
	// Ops is the counterexample: a set of operations that fails the check by itself, unless Omitted is
	// set. It is empty for an invariant.
	Ops []Op `json:"ops,omitempty"`
	// Omitted is the number of further operations of the counterexample; see [Violation.Abridge].
	Omitted int `json:"omitted_ops,omitempty"`
	// Notes has one entry for each operation in Ops. If only part of an operation matters, its
	// entry describes that part.
	Notes []string `json:"notes,omitempty"`
	// Requests is empty, or has one entry for each operation in Ops. If the operation is only a
	// part of what its client has sent, the entry describes the whole request. The harness sets it.
	Requests []string `json:"requests,omitempty"`
	// Wrong is the ID of the operation with the first wrong response, or 0 if it is unknown.
	Wrong int `json:"wrong,omitempty"`
	// Legal lists the responses that the operation Wrong could have had, in the form of
	// [Op.Response]. For a list, a set or a counter, it states a condition instead. It is empty if
	// they are unknown.
	Legal []string `json:"legal,omitempty"`
	// Witnesses holds requests that illustrate a violation without Ops, sorted by invocation: the
	// last success and some failures of an outage, or the requests that were in progress at a
	// panic.
	Witnesses []Op `json:"witnesses,omitempty"`
	// Call is the request with the wrong response if it is no operation of a history, or nil.
	Call *Call `json:"call,omitempty"`
	// Count is the number of wrong responses on this key, or 0 if it is unknown. In the first
	// violation of an invariant, it is the total number of that invariant's violations.
	Count int `json:"count,omitempty"`
	// Persists is set for the anomaly "lost write or stale read". It is the time from the wrong
	// response to the last one that misses the same write. A lost write stays missing.
	Persists time.Duration `json:"-"`
	// Arrows holds the ordering constraints among Ops if they form a cycle.
	Arrows []Arrow `json:"arrows,omitempty"`
	// Picture is porcupine's visualization of Ops as a complete HTML page, or nil.
	Picture []byte `json:"-"`
}

// Call is a request that a check has sent itself, such as a generated call.
type Call struct {
	// Client names the sender.
	Client string `json:"client,omitempty"`
	// Node is the receiver, or 0 if it is unknown.
	Node     world.NodeID `json:"node,omitempty"`
	Sent     world.Time   `json:"sent_ns"`
	Returned world.Time   `json:"returned_ns"`
	// Text describes the request.
	Text string `json:"text"`
	// Response describes what is wrong with the response.
	Response string `json:"response,omitempty"`
}

// Arrow requires one operation to precede another. From and To are indexes into Violation.Ops.
type Arrow struct {
	From int `json:"from"`
	To   int `json:"to"`
	// Why is a short label for the constraint: "did not see".
	Why string `json:"reason"`
}

// Event is one step in the sequence that led to a violation.
type Event struct {
	// At is the time of the event, or 0 if it is unknown.
	At world.Time `json:"at_ns,omitempty"`
	// Text describes the event: "s3 became leader of region 7 in term 5".
	Text string `json:"text"`
	// Node is the node on which the event happened, or 0 if it is unknown.
	Node world.NodeID `json:"node,omitempty"`
}

// String returns the description of the event, preceded by its time if known.
func (e Event) String() string {
	if e.At == 0 {
		return e.Text
	}
	return Clock(e.At) + ": " + e.Text
}

// Prefix puts a formatted text before the message of v, and returns v. The objects that the
// arguments mention also come first.
func (v *Violation) Prefix(format string, args ...any) *Violation {
	return v.setText(phrase.Format("%s%s", phrase.Format(format, args...), v.text()))
}

// Suffix is like Prefix, and puts the text after the message.
func (v *Violation) Suffix(format string, args ...any) *Violation {
	return v.setText(phrase.Format("%s%s", v.text(), phrase.Format(format, args...)))
}

// text returns Message, Brief and Concerns as one value.
func (v *Violation) text() phrase.Text {
	return phrase.Mention(v.Message, v.Concerns).Briefly("%s", cmp.Or(v.Brief, v.Message))
}

// setText is the reverse of text, and returns v.
func (v *Violation) setText(t phrase.Text) *Violation {
	v.Message = t.String()
	v.Brief = t.Brief()
	v.Concerns = t.Objects()
	if v.Brief == v.Message {
		v.Brief = ""
	}
	return v
}

// Objects returns everything that has failed: Key, Concerns, and the keys, regions and nodes of
// Ops. If the violation has a Key, the other keys of its scans do not count.
func (v *Violation) Objects() world.Objects {
	var seen world.Objects
	if v.Key != "" {
		seen.Keys = []string{v.Key}
	}
	for i := range v.Ops {
		o := &v.Ops[i]
		switch {
		case v.Key != "": // only that key counts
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

// SetEvents sets v.Events, sorted by time. If the time of any event is unknown, the given order is
// kept.
func (v *Violation) SetEvents(events ...Event) {
	if !slices.ContainsFunc(events, func(e Event) bool { return e.At == 0 }) {
		slices.SortStableFunc(events, func(a, b Event) int { return cmp.Compare(a.At, b.At) })
	}
	v.Events = events
}

// Title returns a one-line summary: the headline if there is one, otherwise the name of the check
// followed by the brief message.
func (v *Violation) Title() string {
	if v.Headline != "" {
		return v.Headline
	}
	return Capitalize(v.Check) + ": " + cmp.Or(v.Brief, v.Detail())
}

// Name returns the few words with which the title begins: "Stale read".
func (v *Violation) Name() string {
	if v.Headline == "" {
		return Capitalize(v.Check)
	}
	return Capitalize(cmp.Or(v.Heading, v.Anomaly, v.Check))
}

// Sentence returns the title without the name.
func (v *Violation) Sentence() string { return strings.TrimPrefix(v.Title(), v.Name()+": ") }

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

// Capitalize returns s with its first letter in upper case.
func Capitalize(s string) string {
	_, size := utf8.DecodeRuneInString(s)
	return strings.ToUpper(s[:size]) + s[size:]
}
