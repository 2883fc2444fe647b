package invariants

import (
	"cmp"
	"fmt"

	"github.com/cespare/xxhash/v2"

	"ordeal/internal/kv/event"
	"ordeal/internal/kv/proto/metapb"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/region"
)

var checkProposal = newCheck("command proposed without its precondition",
	"A leader proposes a write, split, merge, membership change or compaction only if its preconditions hold.")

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
		return "proposed a log compaction", r.objectToCompaction(b.CompactLog.GetCompactIndex())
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

// objectToCompaction objects if the leader r would drop an entry that it has not applied.
func (r *replica) objectToCompaction(index uint64) string {
	if index > r.applied.index {
		return fmt.Sprintf("entry %d is not applied", index)
	}
	return ""
}
