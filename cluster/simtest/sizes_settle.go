package simtest

import "ordeal/harness"

var checkSizes = phaseCheck("a region does not get its size",
	"Large regions are split and small ones merged, until none is left.").countedAs(checkSettles)

// awaitSizes waits until no region is to be measured, split or merged for its size any more. A healed cluster that
// nobody writes to comes to an end with that. With thousands of regions that shows in whether they hibernate.
func (r *run) awaitSizes() bool {
	if r.cfg.Regions > manyRegions {
		return true
	}
	end := r.w.Now().Add(settleMax)
	for {
		id, some := r.cluster.SizeCheckPending()
		if !some {
			return true
		}
		if r.w.Now() >= end {
			r.violate(checkSizes, "region %d is still to be measured, split or merged for its size %v"+harness.AfterHealing,
				id, settleMax)
			return false
		}
		r.Report()
		r.w.Run(r.w.Now().Add(idleStep))
	}
}
