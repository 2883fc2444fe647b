package sim

import (
	"fmt"
	"slices"
	"strings"

	"ordeal/internal/proto/region"
)

// Describe returns a one-line summary of a region's state on each store, for diagnosing stalls.
func (c *Sim) Describe(id uint64) string {
	var lines []string
	for _, s := range c.allStores() {
		for _, v := range c.peersOf(s) {
			if v.Region.GetId() != id {
				continue
			}
			line := fmt.Sprintf("s%d: peer %d of %s, term %d, last index %d, committed %d, applied %d", s.id, v.Peer,
				region.Format(v.Region), v.Term, v.Last, v.Commit, v.Applied)
			if v.Leader {
				line += ", leader"
			}
			if !v.Initialized {
				line += ", uninitialized"
			}
			if v.Hibernating {
				line += ", hibernating"
			}
			if v.Merging {
				line += ", merging"
			}
			lines = append(lines, line)
		}
		if c.World.Up(s.id) && slices.Contains(s.store.Quarantined(), id) {
			lines = append(lines, fmt.Sprintf("s%d: quarantined", s.id))
		}
	}
	return strings.Join(lines, "; ")
}
