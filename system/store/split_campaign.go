package store

import (
	"slices"

	"ordeal/raft"
)

// The keys of a new region are unavailable until it has a leader, so one of its peers campaigns without
// waiting for an election timeout. Two would risk a split vote. The parent's leader does so, at the first
// moment at which it has applied the split and is not handing over. That need not be the store that
// proposed the split: its followers may apply the split first, and one of them may then take over.

// campaignInChildren starts the first elections of the regions that were split from p, if p leads. It
// forgets those in which any peer has campaigned.
func (s *splits) campaignInChildren(p *peer) {
	p.newChildren = slices.DeleteFunc(p.newChildren, func(child *peer) bool {
		return child.destroyed || child.group.Term() > raft.InitialTerm || len(child.lastContact) > 0
	})
	if p.destroyed || !p.group.StillLeads() || p.group.Transferring() {
		return
	}
	for _, child := range p.newChildren {
		child.group.Campaign()
		s.store().markReady(child)
	}
	p.newChildren = nil
}
