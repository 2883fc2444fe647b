package invariants

import (
	"fmt"
	"slices"

	"google.golang.org/protobuf/proto"

	"ordeal/internal/kv/event"
	"ordeal/internal/kv/proto/metapb"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/pdpb"
	"ordeal/internal/kv/proto/region"
	"ordeal/internal/kv/proto/wire"
	"ordeal/raft"
	"ordeal/world"
)

var checkEntryEffect = newCheck("entry applied with the wrong effect",
	"A command takes effect only if it is still valid when applied, and changes its region as specified.")

// commandsMax is the number of decoded commands at which the cache is cleared.
const commandsMax = 1024

// command is a decoded log entry, without its keys and values.
type command struct {
	// epoch is the epoch for which the command was proposed, or nil.
	epoch *metapb.RegionEpoch
	// admin is nil for data operations.
	admin *ordealpb.AdminCommand
	// autoLeave is true for the entry with which the Raft library leaves a joint configuration.
	autoLeave bool
	// deletesRange is true if an operation deletes a range.
	deletesRange bool
	// maxTS is the read timestamp above which the operations choose commit timestamps, or 0.
	maxTS uint64
}

// prediction is the expected outcome of an entry.
type prediction struct {
	// void is the reason that the entry must have no effect, or "".
	void string
	// region is the descriptor after the entry.
	region *metapb.Region
	// command is the entry's command, or nil if the entry is empty or void.
	command *command
}

// decode returns the command in a payload with the given hash.
func (pc *preconditions) decode(p event.Payload, hash uint64) *command {
	data := p.Data
	if p.ConfChange {
		data = raft.DecodeConfChange(&raft.Entry{Data: data}).Context
		if len(data) == 0 {
			leave := wire.Wrap(&ordealpb.AdminCommand{}, &ordealpb.ChangePeerV2Request{})
			return &command{admin: leave, autoLeave: true}
		}
	}
	if c := pc.commands[hash]; c != nil {
		return c
	}
	if len(pc.commands) >= commandsMax {
		clear(pc.commands)
	}
	// The store, which is about to decode the same bytes, fails in the same way if they are
	// invalid.
	decoded := wire.MustDecode[ordealpb.Command](data)
	c := &command{epoch: decoded.GetEpoch(), admin: decoded.GetAdmin()}
	c.deletesRange = slices.ContainsFunc(decoded.GetOps(), func(op *ordealpb.Op) bool {
		return op.GetKind() == ordealpb.Op_DELETE_RANGE
	})
	for _, op := range decoded.GetOps() {
		c.maxTS = max(c.maxTS, op.GetMaxTs())
	}
	pc.commands[hash] = c
	return c
}

// fitsEpoch reports whether the parts of the epoch on which c depends are those of desc.
func (c *command) fitsEpoch(desc *metapb.Region) bool {
	sameRange := c.epoch.GetVersion() == epochOf(desc).Version
	sameMembers := c.epoch.GetConfVer() == epochOf(desc).ConfVer
	switch c.admin.GetBody().(type) {
	case nil, *ordealpb.AdminCommand_CollectGarbage:
		return sameRange
	case *ordealpb.AdminCommand_ChangePeerV2:
		return sameMembers || (c.autoLeave && region.IsJoint(desc))
	case *ordealpb.AdminCommand_CompactLog, *ordealpb.AdminCommand_ComputeHash, *ordealpb.AdminCommand_VerifyHash:
		return true
	}
	return sameRange && sameMembers
}

// objectToService returns the reason that r is out of service, or "".
func (r *replica) objectToService() string {
	switch {
	case r.self() == nil:
		return "its peer was removed from the region"
	case r.frozen() != nil:
		return "the region is frozen for a merge"
	}
	return ""
}

// objectToCommand returns the reason that r must neither propose nor execute c, or "".
func (r *replica) objectToCommand(c *command) string {
	if rollback := c.admin.GetRollbackMerge(); rollback != nil {
		if f := r.frozen(); f == nil || f.index != rollback.GetCommitIndex() {
			return fmt.Sprintf("the region is not frozen by entry %d", rollback.GetCommitIndex())
		}
		return ""
	}
	if !c.fitsEpoch(r.region) {
		return fmt.Sprintf("the command is for version %d and conf_ver %d", c.epoch.GetVersion(), c.epoch.GetConfVer())
	}
	return r.objectToService()
}

// watchEntries predicts the outcome of each entry, and compares it with the actual effects. Unlike
// a comparison of replicas, this finds a mistake that all replicas make.
func (pc *preconditions) watchEntries() {
	event.On(&pc.Applied, pc.predict)
	pc.watchRehearsals()
	onEffect := func(store world.NodeID, id uint64) {
		if r := pc.replica(store, id); r != nil {
			pc.verify(checkEntryEffect, r, "executed the entry", r.prediction.void)
		}
	}
	event.On(&pc.Wrote, func(e event.Wrote) { onEffect(e.Store, e.Region) })
	event.On(&pc.Deleted, func(e event.Deleted) { onEffect(e.Store, e.Region) })
	event.On(&pc.TxnApplied, func(e event.TxnApplied) { onEffect(e.Store, e.Region) })
	event.On(&pc.GarbageRemoved, func(e event.GarbageRemoved) { onEffect(e.Store, e.Region) })
	event.On(&pc.EntryFinished, func(e event.EntryFinished) {
		if r := pc.replica(e.Store, e.Region.GetId()); r != nil {
			pc.verify(checkEntryEffect, r, "applied the entry", r.objectToOutcome(e))
			r.prediction = prediction{}
			r.truncate(e.Truncated)
		}
	})
}

// objectToOutcome returns the difference between an entry's outcome and the prediction, or "".
func (r *replica) objectToOutcome(e event.EntryFinished) string {
	want := r.prediction
	switch {
	case e.Truncated != r.truncated:
		return fmt.Sprintf("the result of entry %d is wrong: the truncated index is %d, want %d",
			r.applied.index, e.Truncated, r.truncated)
	case e.Region == want.region || proto.Equal(e.Region, want.region):
		return ""
	case want.void != "":
		return fmt.Sprintf("entry %d must have no effect, because %s: %s",
			r.applied.index, want.void, wire.Difference(e.Region, want.region))
	}
	return fmt.Sprintf("the result of entry %d is wrong: %s", r.applied.index, wire.Difference(e.Region, want.region))
}

// predict applies an entry to the model, before the store applies it.
func (pc *preconditions) predict(e event.Applied) {
	r := pc.replica(e.Store, e.Region)
	if r == nil {
		return
	}
	r.applied = logPosition{index: e.Index, term: e.Term}
	r.prediction = prediction{region: r.region}
	if len(e.Payload.Data) == 0 && !e.Payload.ConfChange {
		return
	}
	c := pc.decode(e.Payload, e.Hash)
	if prepare := c.admin.GetPrepareMerge(); prepare != nil {
		pc.verify(checkProposal, r, "found a PrepareMerge in its log", r.objectToMergeGap(prepare))
	}
	if c.admin != nil || c.deletesRange {
		r.lastComplex = e.Index
	}
	r.prediction.void = r.objectToCommand(c)
	if d := c.admin.GetIngest(); d != nil && e.Index != d.GetAfterIndex()+1 {
		r.prediction.void = fmt.Sprintf("its import was to follow entry %d", d.GetAfterIndex())
	}
	if r.prediction.void == "" {
		r.prediction.command = c
	}
	if r.prediction.void == "" && c.admin != nil {
		r.prediction.region = pc.execute(r, c.admin)
		r.lineage.advance(r.prediction.region)
	}
}

// execute applies a valid admin command to the model, and returns the resulting descriptor.
func (pc *preconditions) execute(r *replica, admin *ordealpb.AdminCommand) *metapb.Region {
	switch b := admin.GetBody().(type) {
	case *ordealpb.AdminCommand_CompactLog:
		r.truncate(max(r.truncated, b.CompactLog.GetCompactIndex()))
	case *ordealpb.AdminCommand_ChangePeerV2:
		for _, change := range b.ChangePeerV2.GetChanges() {
			if change.GetChangeType() == pdpb.ConfChangeType_RemoveNode {
				e := pc.extentOf(r.region.GetId(), change.GetPeer())
				e.removed = max(e.removed, change.GetPeer().GetId())
			}
		}
		return afterConfChange(r.region, b.ChangePeerV2)
	case *ordealpb.AdminCommand_Split:
		return afterSplit(r.region, b.Split)
	case *ordealpb.AdminCommand_PrepareMerge:
		return r.executePrepare(b.PrepareMerge)
	case *ordealpb.AdminCommand_CommitMerge:
		return pc.executeCommit(r, b.CommitMerge)
	case *ordealpb.AdminCommand_RollbackMerge, *ordealpb.AdminCommand_RefuseMerge:
		next := region.Clone(r.region)
		next.RegionEpoch.Version++
		return next
	}
	return r.region
}

// afterSplit returns the part of a split region that keeps its ID.
func afterSplit(desc *metapb.Region, c *ordealpb.SplitCommand) *metapb.Region {
	next := region.Clone(desc)
	for i, child := range c.GetRegions() {
		next.RegionEpoch.Version++
		if c.GetRightDerive() {
			next.StartKey = child.GetSplitKey()
		} else if i == 0 {
			next.EndKey = child.GetSplitKey()
		}
	}
	return next
}
