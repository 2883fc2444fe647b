package schedule

import (
	"maps"

	"ordeal/internal/kv/audit"
)

// Audit compares the controller's counts with its running operators; see package audit. The limits
// rely on these counts, so a count that is too high would block repairs.
func (c *Controller) Audit(r *audit.Report) {
	var counts [groupCount]groupCounts
	occupied := 0
	for id, o := range c.operators.Scan {
		r.About(audit.Region, id)
		audit.Equal(r, "the operator's key", id, "its region", o.Region)
		audit.Zero(r, "the region whose operator occupies this one too", c.occupied[id], "during its own operator")
		for _, other := range o.OtherRegions {
			audit.Equal(r, "the owner of a region that the operator occupies", c.occupied[other], "its region", id)
			occupied++
		}

		group := &counts[o.limitGroup()]
		if group.perStore == nil {
			group.perStore = map[uint64]int{}
		}
		group.add(o)
	}

	r.AboutNode()
	audit.Equal(r, "the number of occupied regions", len(c.occupied), "the number that operators occupy", occupied)
	for group := range groupCount {
		got, want := c.perGroup[group], counts[group]
		r.Visit(1 + len(got.perStore))
		if got.total != want.total || !maps.Equal(got.perStore, want.perStore) {
			r.Differ("the count of "+group.String()+", in total and by store,", got, "that of the running ones", want)
		}
	}
}
