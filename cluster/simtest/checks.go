package simtest

import (
	"fmt"

	"ordeal/checker"
	"ordeal/harness"
	"ordeal/workloads"
)

// check is a property that a phase of a run checks, beside the history and the invariants. It is declared in the file of
// its phase.
type check struct {
	checker.Property
	// counter is the check whose count it shares: itself, or one that is checked at the same moments.
	counter *check
}

// checks are all of them, in the order of their files.
var checks []*check

// phaseCheck declares a check. title names a violation, and text states the guarantee.
func phaseCheck(title, text string) *check {
	c := &check{Property: checker.Property{Title: title, Text: text}}
	c.counter, checks = c, append(checks, c)
	return c
}

// countedAs says that c is checked whenever other is.
func (c *check) countedAs(other *check) *check {
	c.counter = other
	return c
}

// finding is a violation that is reported later, or by somebody else. Its zero value is none.
type finding struct {
	check *check
	why   string
}

func (c *check) found(format string, args ...any) finding {
	return finding{c, fmt.Sprintf(format, args...)}
}

// violate fails the run by a check.
func (r *run) violate(c *check, format string, args ...any) { r.Violate(c.Property, format, args...) }

// countChecks counts things that a phase has checked.
func (r *run) countChecks(c *check, n int) { r.checkCounts[c] += uint64(n) }

// listChecks lists what was checked beside the history, with how often there was something to check.
func (r *run) listChecks() []checker.CheckCount {
	all := append(r.watch.inv.CheckCounts(), r.logOrderCount)
	r.checkCounts[checkSafeOperators] = uint64(r.watch.placement.operators)
	r.checkCounts[checkNewPDLeader] = uint64(r.watch.placement.leaders)
	for _, c := range checks {
		all = append(all, checker.CheckCount{Property: c.Property, Times: r.checkCounts[c.counter]})
	}
	return append(all,
		checker.CheckCount{Property: workloads.AtomicBatches, Times: r.Keys.Batches()},
		checker.CheckCount{Property: workloads.AtomicRegionReads, Times: r.Keys.PartialReads()},
		checker.CheckCount{Property: harness.NoPanic, Times: r.w.Events()})
}
