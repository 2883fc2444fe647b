package known

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"ordeal/internal/xslices"
)

// Documenter is implemented by a system or an adapter that can identify failures that the system's
// authors have documented. These are known failures whose rule is code. Such a run still has the
// verdict FAIL, and its reasons include the excuse.
type Documenter interface {
	// Documented returns the excuse for a violation, or nil if it must not happen in these
	// circumstances.
	Documented(c Circumstances) *Excuse
}

// Excuse is the claim that a failure is documented behavior, or a known bug that needs certain
// faults. A control run with Flag, and without Without and Faults, tests the claim, unless all three
// are empty.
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
	// Faults lists single faults that the failure needs, as a schedule spells them.
	Faults []string `json:"faults,omitempty"`
	// Rules has the labels of the written rules that name those faults.
	Rules []string `json:"rules,omitempty"`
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
	omitted := slices.Concat(e.Without, e.Faults[:min(len(e.Faults), faultsNamedMax)])
	if more := len(e.Faults) - faultsNamedMax; more > 0 {
		omitted = append(omitted, fmt.Sprintf("%d more", more))
	}
	if len(omitted) > 0 {
		changes = append(changes, "without "+strings.Join(omitted, ", "))
	}
	return strings.Join(changes, " and ")
}

// faultsNamedMax bounds the single faults that the description of a control run names.
const faultsNamedMax = 2

// join returns an excuse with the conditions of e and of other. Either may be nil.
func (e *Excuse) join(other *Excuse) *Excuse {
	if e == nil || other == nil {
		return cmp.Or(e, other)
	}
	both := *e
	both.Flag = cmp.Or(e.Flag, other.Flag)
	both.Without = sortedUnion(e.Without, other.Without)
	both.Faults = sortedUnion(e.Faults, other.Faults)
	both.Rules = sortedUnion(e.Rules, other.Rules)
	return &both
}

// isTestable reports whether e is an excuse that has a control run. e may be nil.
func (e *Excuse) isTestable() bool { return e != nil && e.Control() != "" }

// Condition returns all that a control run of the failure must change, or nil if it needs none.
func (f Failure) Condition() *Excuse {
	if f.Excuse.isTestable() {
		return f.Excuse.join(f.Blame)
	}
	return f.Blame
}

// RecursAs reports whether a failure of another run is the same as f. All anomalies of histories
// count as the same, because one bug causes several, depending on what the clients do next.
func (f Failure) RecursAs(other Failure) bool {
	return Alike(f.Symptom, other.Symptom) || (f.InHistory && other.InHistory)
}

// IsUnexplained reports whether neither a rule nor an excuse applies to the failure.
func (f Failure) IsUnexplained() bool { return f.Excuse == nil && len(f.Rules) == 0 }

// Refute returns the failures without the excuses and the rules that a control run has refuted for
// the given symptoms. It is for a run that cannot be repeated with Triage.Refuted.
func (all Failures) Refute(symptoms []string) Failures {
	return xslices.Map(all, func(f Failure) Failure {
		if !slices.Contains(symptoms, f.Symptom) || f.Condition() == nil {
			return f
		}
		f.Refuted = f.Condition()
		f.Name, f.Link, f.Blame = f.Symptom, "", nil
		f.Rules = xslices.Filter(f.Rules, func(label string) bool { return !slices.Contains(f.Refuted.Rules, label) })
		if f.Excuse.isTestable() {
			f.Excuse = nil
		}
		switch {
		case f.IsUnexplained():
			f.Status = StatusNew
		case len(f.Rules) == 0:
			f.Status = StatusDocumented
		}
		return f
	})
}

// describeRefutation explains why the excuse or the rules in f.Refuted do not apply.
func (f Failure) describeRefutation() string {
	text := fmt.Sprintf("no excuse (%s): the failure", f.Symptom)
	if len(f.Refuted.Rules) > 0 {
		text = fmt.Sprintf("not the known failure %q: it", f.Refuted.Rules[0])
	}
	if f.Unconfirmed {
		return text + " may also occur " + f.Refuted.Control() + ", since that run had no result"
	}
	return text + " also occurs " + f.Refuted.Control()
}

// MarkUnconfirmed sets Unconfirmed in the refuted failures with the given symptoms. The result corrects
// their earlier descriptions.
func (all Failures) MarkUnconfirmed(symptoms []string) *strings.Replacer {
	var corrections []string
	for i, f := range all {
		if f.Refuted != nil && slices.Contains(symptoms, f.Symptom) {
			all[i].Unconfirmed = true
			corrections = append(corrections, f.describeRefutation(), all[i].describeRefutation())
		}
	}
	return strings.NewReplacer(corrections...)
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
		case f.Refuted != nil && !slices.Contains(refuted, f.describeRefutation()):
			refuted = append(refuted, f.describeRefutation())
		}
		noted[f.Symptom] = true
	}
	return documented, refuted
}
