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
	for _, s := range c.stores {
		for _, v := range c.peersOf(s) {
			if v.Region.GetId() != id {
				continue
			}
			line := fmt.Sprintf("s%d: peer %d of %s, term %d, last index %d, committed %d, applied %d", s.id, v.Peer,
				region.Format(v.Region), v.Term, v.Last, v.Commit, v.Applied)
			for _, state := range []struct {
				is   bool
				word string
			}{{v.Leader, "leader"}, {!v.Initialized, "uninitialized"}, {v.Hibernating, "hibernating"}, {v.Merging, "merging"}} {
				if state.is {
					line += ", " + state.word
				}
			}
			lines = append(lines, line)
		}
		if c.World.Up(s.id) && slices.Contains(s.store.Quarantined(), id) {
			lines = append(lines, fmt.Sprintf("s%d: quarantined", s.id))
		}
	}
	return strings.Join(lines, "; ")
}
