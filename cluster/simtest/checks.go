package simtest

import (
	"fmt"

	"ordeal/checker"
	"ordeal/harness"
	"ordeal/workloads"
)

// check is a property that a step or a phase verifies, in addition to the history and the
// invariants. Each check is declared in the file of the code that verifies it.
type check struct {
	checker.Property
	// counter points to the check whose evaluation count is reported for this check. That is either
	// this check itself, or another check that is evaluated at the same time.
	counter *check
}

// checks lists all declared checks, in file order.
var checks []*check

// phaseCheck declares a check. title names a violation, and text states the guarantee.
// It must be called only to initialize a package variable, because it adds the check to a list that
// all runs share. For example:
//
//	var checkPDServes = phaseCheck("PD is unreachable",
//		"A client finds the PD leader.")
func phaseCheck(title, text string) *check {
	c := &check{Property: checker.Property{Title: title, Text: text}}
	c.counter = c
	checks = append(checks, c)
	return c
}

// decisionCheck declares a check that package pdcheck performs. It is otherwise like phaseCheck.
func decisionCheck(p checker.Property) *check { return phaseCheck(p.Title, p.Text) }

// These checks verify that a healed cluster recovers. One liveness bug may violate any of them.
func init() {
	liveness := []*check{
		checkServes, checkSettles, checkSizes, checkStoreRemoval, checkPDMembers, checkPDServes, checkPDIdle,
	}
	for _, c := range liveness {
		c.Follows = true
	}
}

// countedAs declares that c is evaluated whenever the given check is evaluated. It returns c.
func (c *check) countedAs(other *check) *check {
	c.counter = other
	return c
}

// violate fails the run with a violation of c.
func (rs *runState) violate(c *check, format string, args ...any) {
	rs.handle.Violate(c.Violation(format, args...))
}

// fail fails the run because the cluster does not recover.
func (rs *runState) fail(format string, args ...any) {
	rs.handle.Violate(harness.Recovery.Violation(format, args...))
}

// countChecks counts n evaluations of c.
// The summary shows the counts, so that a check that never ran is not mistaken for one that passed.
func (rs *runState) countChecks(c *check, n int) { rs.checkCounts[c] += uint64(n) }

// listChecks returns all checks except the history check, with the number of times that each was
// evaluated.
func (r *run) listChecks() []checker.CheckCount {
	all := append(r.observer.inv.CheckCounts(), r.logOrderCount)
	// The observer counts these evaluations itself.
	r.checkCounts[checkSafeOperators] = uint64(r.observer.placement.operators)
	r.checkCounts[checkNewPDLeader] = uint64(r.observer.placement.leaders)
	for _, c := range checks {
		all = append(all, checker.CheckCount{Property: c.Property, Times: r.checkCounts[c.counter]})
	}
	return append(all,
		checker.CheckCount{Property: workloads.AtomicBatches, Times: r.handle.Keys().Batches()},
		checker.CheckCount{Property: workloads.AtomicRegionReads, Times: r.handle.Keys().PartialReads()},
		checker.CheckCount{Property: harness.NoPanic, Times: r.w.Events()},
	)
}

// perform runs a check or a step, and returns its result for the harness. That is nil unless f calls
// cutShort or skip.
func (r *run) perform(f func()) error {
	r.outcome = nil
	f()
	r.reportPlacement()
	return r.outcome
}

// cutShort records that the current check is incomplete, which makes the run INCONCLUSIVE.
func (rs *runState) cutShort(format string, args ...any) { rs.outcome = fmt.Errorf(format, args...) }

// skip records that the current check does not apply, because the cluster lacks a precondition.
func (rs *runState) skip(reason string) {
	if rs.outcome == nil {
		rs.outcome = harness.Inapplicable(reason)
	}
}
