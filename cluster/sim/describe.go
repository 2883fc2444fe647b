package sim

import (
	"fmt"
	"slices"
	"strings"

	"ordeal/internal/event"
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
			lines = append(lines, fmt.Sprintf("s%d: %s", s.id, describePeer(v)))
		}
		if c.World.Up(s.id) && slices.Contains(s.store.Quarantined(), id) {
			lines = append(lines, fmt.Sprintf("s%d: quarantined", s.id))
		}
	}
	return strings.Join(lines, "; ")
}

// describePeer summarizes the descriptor, the Raft progress and the unusual states of a peer.
func describePeer(p event.Peer) string {
	text := fmt.Sprintf("peer %d of %s, term %d, last index %d, committed %d, applied %d",
		p.Peer, region.Format(p.Region), p.Term, p.Last, p.Commit, p.Applied)
	if p.Leader {
		text += ", leader"
	}
	if !p.Initialized {
		text += ", uninitialized"
	}
	if p.Hibernating {
		text += ", hibernating"
	}
	if p.Merging {
		text += ", merging"
	}
	return text
}
