package known

import (
	"fmt"
	"strings"
)

// Documenter is implemented by a system or an adapter that can identify failures that the system's
// authors have documented. These are known failures whose rule is code. Such a run still has the
// verdict FAIL, and its reasons include the excuse.
type Documenter interface {
	// Documented returns the excuse for a violation, or nil if it must not happen in these
	// circumstances.
	Documented(c Circumstances) *Excuse
}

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

// DescribeExcuses returns a line for each symptom that has an excuse, and one for each whose excuse a
// control run has refuted.
func (all Failures) DescribeExcuses() (documented, refuted []string) {
	noted := map[string]bool{}
	for _, f := range all {
		switch {
		case noted[f.Symptom]: // new failures come first, and must not appear to share a later excuse
		case f.Excuse != nil:
			documented = append(documented, fmt.Sprintf("documented (%s): %s", f.Symptom, f.Excuse))
		case f.Refuted != nil:
			refuted = append(refuted,
				fmt.Sprintf("no excuse (%s): the failure also occurs %s", f.Symptom, f.Refuted.Control()))
		}
		noted[f.Symptom] = true
	}
	return documented, refuted
}
