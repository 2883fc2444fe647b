package raft

import (
	"slices"

	"go.etcd.io/raft/v3/raftpb"
)

// An owner applies committed entries as soon as they are durable, so the time between the two is
// usually too short for anything to happen in it. Config.HoldsApply lets a test widen it, as a slow
// apply thread would. The group meanwhile continues to append, vote and campaign.
// Config.SyncsBeforeApply holds entries in the same way, for the time of one sync.

// heldApply holds the library's messages to the apply thread that the owner has not received yet.
// The library limits their entries to Bounds.ApplyBytes.
type heldApply struct {
	// entries directly follow the applied index.
	entries []*raftpb.Entry
	// responses holds the messages that notify the library that the entries are applied.
	responses []*raftpb.Message
	// awaitsSync is set if the entries wait for the next call of Group.Persisted.
	awaitsSync bool
}

// isApplyHeld reports whether committed entries are being held.
func (g *Group) isApplyHeld() bool { return len(g.held.entries) > 0 }

// canReleaseHeld reports whether entries are held although their hold has ended.
func (g *Group) canReleaseHeld() bool {
	return g.isApplyHeld() && !g.holdsApply(len(g.held.entries))
}

// holdsApply reports whether the given number of committed entries must wait.
func (g *Group) holdsApply(entries int) bool {
	return (g.cfg.HoldsApply != nil && g.cfg.HoldsApply(entries)) || g.held.awaitsSync
}

// holdOrRelease takes the committed entries out of a Ready while the hold lasts. Afterward it puts
// the held entries in front of them.
func (g *Group) holdOrRelease(out *Ready) {
	if out.Snapshot != nil {
		// The snapshot includes the held entries. The library must still stop counting their size.
		for _, m := range g.held.responses {
			_ = g.rn.Step(m)
		}
		g.held = heldApply{}
	}
	waiting := len(g.held.entries) + len(out.Committed)
	if waiting == 0 {
		return
	}
	// A follower with an unapplied conf change would ignore a leader transfer.
	if g.cfg.SyncsBeforeApply && len(out.Appended) > 0 && !g.isApplyHeld() && !g.IsLeader() {
		g.held.awaitsSync = !slices.ContainsFunc(out.Committed, IsConfChange)
	}
	holds := g.holdsApply(waiting)
	if !holds && !g.isApplyHeld() {
		return // the usual case, which need not copy the entries
	}

	g.held.entries = append(g.held.entries, out.Committed...)
	g.held.responses = append(g.held.responses, out.applied...)
	out.Committed = nil
	out.applied = nil
	if !holds {
		out.Committed = g.held.entries
		out.applied = g.held.responses
		g.held = heldApply{}
	}
}
