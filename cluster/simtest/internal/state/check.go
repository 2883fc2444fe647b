package state

import (
	"fmt"

	"ordeal/checker"
	"ordeal/harness"
)

// Check is a property that a part of a phase verifies, in addition to the history and the
// invariants. Each check is declared in the file of the code that verifies it.
type Check struct{ checker.Property }

// AllChecks lists all declared checks, in file order.
var AllChecks []*Check

// NewCheck declares a check. title names a violation, and text states the guarantee.
// It must be called only to initialize a package variable, because it adds the check to a list that
// all runs share. For example:
//
//	var checkPDServes = NewCheck("PD is unreachable",
//		"A client finds the PD leader.")
func NewCheck(title, text string) *Check {
	c := &Check{Property: checker.Property{Title: title, Text: text}}
	AllChecks = append(AllChecks, c)
	return c
}

// DecisionCheck declares a check that package pdcheck performs. It is otherwise like NewCheck.
func DecisionCheck(p checker.Property) *Check { return NewCheck(p.Title, p.Text) }

// LivenessCheck is like NewCheck, for a check that a healed cluster recovers. One liveness bug may
// violate any such check.
func LivenessCheck(title, text string) *Check {
	c := NewCheck(title, text)
	c.Follows = true
	return c
}

// Violate fails the run with a violation of c.
func (rs *Run) Violate(c *Check, format string, args ...any) {
	rs.Handle.Violate(c.Violation(format, args...))
}

// Fail fails the run because a call has failed that cannot fail in a healthy cluster.
func (rs *Run) Fail(format string, args ...any) {
	rs.Handle.Violate(harness.StepCallsSucceed.Violation(format, args...))
}

// CountChecks counts n evaluations of c.
// The summary shows the counts, so that a check that never ran is not mistaken for one that passed.
func (rs *Run) CountChecks(c *Check, n int) { rs.CheckCounts[c] += uint64(n) }

// Perform runs a check or a step, and returns its result for the harness. That is nil unless f
// calls CutShort or Skip.
func (rs *Run) Perform(f func()) error {
	rs.outcome = nil
	f()
	rs.ReportPlacement()
	return rs.outcome
}

// CutShort records that the current check is incomplete, which makes the run INCONCLUSIVE.
func (rs *Run) CutShort(format string, args ...any) { rs.outcome = fmt.Errorf(format, args...) }

// Skip records that the current check does not apply, because the cluster lacks a precondition.
func (rs *Run) Skip(reason string) {
	if rs.outcome == nil {
		rs.outcome = harness.Inapplicable(reason)
	}
}

// ReportPlacement adds the first violation by PD's operators to the verdict, if there is one. The
// harness then starts no further step.
func (rs *Run) ReportPlacement() {
	if p := rs.Observer.Placement; len(p.violations) > 0 && !rs.reportedPlacement {
		rs.reportedPlacement = true
		rs.Handle.Violate(p.violations[0])
	}
}
