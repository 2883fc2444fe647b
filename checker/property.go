package checker

import (
	"runtime"

	"ordeal/internal/phrase"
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
	// Stalls is set if a violation means that the system has stopped serving, or releasing what it
	// holds. Its blocked goroutines are then likely to show why. Follows implies it.
	Stalls bool `json:"-"`
}

// Violation returns a violation of p with a formatted message. The violation concerns the objects
// that the arguments mention; see package phrase.
func (p Property) Violation(format string, args ...any) *Violation {
	v := new(Violation).setText(phrase.Format(format, args...))
	v.SetProperty(p)
	return v
}

// callersMax bounds Violation.Callers.
const callersMax = 64

// SetProperty records p as the violated property, and the caller as the check that has found it.
func (v *Violation) SetProperty(p Property) {
	callers := make([]uintptr, callersMax)
	v.Callers = callers[:runtime.Callers(2, callers)]
	v.Check = p.Title
	v.Guarantee = p.Text
	v.Anomaly = p.Anomaly
	v.Follows = p.Follows
	v.Stalls = p.Stalls
}

// CheckCount is a property and the number of times it was checked.
type CheckCount struct {
	Property
	Times uint64 `json:"times"`
	// Invariant is set for a property of the nodes' own state, which clients do not observe.
	Invariant bool `json:"invariant,omitempty"`
}
