package invariants

import (
	"cmp"
	"fmt"

	"github.com/cespare/xxhash/v2"

	"ordeal/internal/event"
	"ordeal/internal/proto/metapb"
	"ordeal/internal/proto/ordealpb"
	"ordeal/internal/proto/region"
	"ordeal/world"
)

var checkProposal = newCheck("command proposed without its precondition",
	"A leader proposes a write, split, merge, membership change or compaction only if its preconditions hold.")

const (
	// snapshotRetention multiplies the log limits for a peer that is receiving a snapshot.
	snapshotRetention = 4
	// entryOverheadMax bounds the bytes that an encoded entry needs in addition to its payload.
	entryOverheadMax = 32
)

// watchProposals checks each proposal that a Raft group accepts.
func (pc *preconditions) watchProposals() {
	event.On(&pc.EntryProposed, func(e event.EntryProposed) {
		r := pc.replica(e.Store, e.Region)
		if r == nil {
			return
		}
		r.proposingUntil = r.store.turn + 1
		c := pc.decode(e.Payload, xxhash.Sum64(e.Payload.Data))
		decision, objection := pc.objectToProposal(r, c)
		pc.verify(checkProposal, r, decision, cmp.Or(r.objectToCommand(c), objection))
	})
}

// objectToProposal describes a proposal, and returns the objection specific to its kind, or "".
func (pc *preconditions) objectToProposal(r *replica, c *command) (decision, objection string) {
	switch b := c.admin.GetBody().(type) {
	case *ordealpb.AdminCommand_Split:
		return "proposed a split", objectToSplit(r.region, b.Split)
	case *ordealpb.AdminCommand_ChangePeerV2:
		return "proposed a membership change", pc.objectToConfChange(r, b.ChangePeerV2)
	case *ordealpb.AdminCommand_CompactLog:
		return "proposed a log compaction", pc.objectToCompaction(r, b.CompactLog.GetCompactIndex())
	case *ordealpb.AdminCommand_PrepareMerge:
		return "proposed a PrepareMerge", pc.objectToPrepare(r, b.PrepareMerge)
	case *ordealpb.AdminCommand_CommitMerge:
		return "proposed a CommitMerge", pc.objectToCommit(r, b.CommitMerge)
	case *ordealpb.AdminCommand_RollbackMerge:
		return "proposed a RollbackMerge", pc.objectToRollback(r.lineage, b.RollbackMerge.GetCommitIndex())
	case *ordealpb.AdminCommand_CollectGarbage:
		return "proposed a garbage collection", pc.objectToNewLeader(r)
	}
	return "proposed a command", ""
}

// objectToNewLeader objects unless r is the leader and has applied all entries of earlier leaders.
func (pc *preconditions) objectToNewLeader(r *replica) string {
	if term := pc.term(r); r.applied.term != term {
		return fmt.Sprintf("it has applied no entry of its term %d", term)
	}
	if !pc.mayLead(r) {
		return "it is not the leader"
	}
	return ""
}

// objectToSplit returns the reason that a region must not be split by c, or "".
func objectToSplit(desc *metapb.Region, c *ordealpb.SplitCommand) string {
	if region.IsJoint(desc) {
		return "the region is in a joint configuration"
	}
	if len(c.GetRegions()) == 0 {
		return "the command creates no region"
	}
	rest := keysOf(desc)
	for _, child := range c.GetRegions() {
		key := string(child.GetSplitKey())
		if key == rest.start || !rest.contains(key) {
			return fmt.Sprintf("key %s is not strictly inside %s", region.FormatKey(child.GetSplitKey()), rest)
		}
		if len(child.GetPeerIds()) != len(desc.GetPeers()) {
			return fmt.Sprintf("a new region has %d peer IDs", len(child.GetPeerIds()))
		}
		rest.start = key
	}
	return ""
}

// objectToCompaction returns the reason that the leader r must keep the entry at index, or "". A
// leader may drop an entry that a follower needs only if it keeps half of a log limit, if its
// store's logs exceed their budget, or if that follower already needs a snapshot. If a limit
// justifies the compaction, objectToCompaction records that the followers may have been abandoned.
func (pc *preconditions) objectToCompaction(r *replica, index uint64) string {
	if index > r.applied.index {
		return fmt.Sprintf("entry %d is not applied", index)
	}
	if index <= r.truncated {
		return ""
	}
	for _, m := range r.region.GetPeers() {
		last := pc.extentOf(r.region.GetId(), m).last
		c := getOrCreate(r.contacts, m.GetId())
		// A stream may outlast the term in which it was opened, but a leader knows only those of
		// its term.
		isStreaming := c.stream.term == pc.term(r)
		abandoned := c.abandoned.term == pc.term(r) && (!isStreaming || c.abandoned.index > c.stream.index)
		// A follower that is full may need a snapshot to learn of deletes.
		if abandoned || pc.wasFull[world.NodeID(m.GetStoreId())] {
			continue
		}
		receiving := isStreaming && last < c.streamNeeded
		if receiving && index > c.stream.index && !pc.retainsEnough(r, index, snapshotRetention) {
			return fmt.Sprintf("peer %d needs entry %d after its snapshot at index %d",
				m.GetId(), index, c.stream.index)
		}
		if index > max(last, r.snapshot) && !pc.retainsEnough(r, index, 1) {
			return fmt.Sprintf("peer %d lacks entry %d, which is recent", m.GetId(), index)
		}
	}
	if pc.retainsEnough(r, index, 1) {
		for _, m := range r.region.GetPeers() {
			r.contacts[m.GetId()].abandoned = logPosition{index: index, term: pc.term(r)}
		}
	}
	return ""
}

// retainsEnough reports whether r's log from index on may reach half of a log limit that is
// multiplied by factor, or is all that the store's budget allows.
func (pc *preconditions) retainsEnough(r *replica, index, factor uint64) bool {
	if index == r.overBudget || r.applied.index-index >= factor*r.store.LogEntriesMax/2 {
		return true
	}
	log := &pc.region(r.region.GetId()).log
	size := uint64(0)
	for i := index; i <= r.last; i++ {
		slot := log.peek(i)
		if slot == nil {
			return true // the size is no longer known
		}
		size += uint64(slot.size) + entryOverheadMax
	}
	return size >= factor*r.store.LogRetainBytes/2
}
