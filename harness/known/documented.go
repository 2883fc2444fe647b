package known

import "strings"

// Excuse is the claim that a failure is documented behavior. In simulated time, a control run with
// Flag and without the families of Without tests the claim, unless both are empty.
type Excuse struct {
	// Name names the behavior in a few words. All failures with one name belong to one finding. If
	// Name is "", each failure keeps its own name.
	Name string `json:"name,omitempty"`
	// Note describes the behavior, and cites its source.
	Note string `json:"note"`
	// Evidence describes the fault that has led to the behavior, or is "" if it needs none.
	Evidence string `json:"evidence,omitempty"`
	// Flag prevents the behavior, or is "". An example is "-set=sync_interval=always".
	Flag string `json:"flag,omitempty"`
	// Without names the fault families without which the behavior cannot occur.
	Without []string `json:"without,omitempty"`
}

// String returns the note, the evidence and the prevention.
func (e *Excuse) String() string {
	text := e.Note
	if e.Evidence != "" {
		text += "; " + e.Evidence
	}
	if e.Control() != "" {
		text += "; to prevent it, run " + e.Control()
	}
	return text
}

// Control describes the control run, such as "without bit-rot". It returns "" if there is none.
func (e *Excuse) Control() string {
	var changes []string
	if e.Flag != "" {
		changes = append(changes, "with "+e.Flag)
	}
	if len(e.Without) > 0 {
		changes = append(changes, "without "+strings.Join(e.Without, ", "))
	}
	return strings.Join(changes, " and ")
}

// The name of a node's crash is one of these kinds, or starts with one of them.
const (
	KindPanic     = "panic"
	KindExit      = "exit"
	KindAssertion = "assertion"
)
