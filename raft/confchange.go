package raft

import (
	"fmt"
	"slices"

	etcd "go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"

	"ordeal/internal/kv/proto/wire"
)

// Change is the type of a membership change.
type Change = raftpb.ConfChangeType

// The types of membership change.
const (
	// AddVoter adds a peer, or promotes a learner.
	AddVoter = raftpb.ConfChangeAddNode
	// AddLearner adds a non-voting peer, or demotes a voter to a learner.
	AddLearner = raftpb.ConfChangeAddLearnerNode
	// Remove removes a peer.
	Remove = raftpb.ConfChangeRemoveNode
)

// PeerChange is a membership change for a single peer.
type PeerChange struct {
	Change Change
	Peer   uint64
}

// ConfChange is a membership change, together with the owner's command in Context.
//
// A single change is applied in one step (Ongaro's thesis, section 4.1). Multiple changes, or a
// single change with ExplicitLeave, enter a joint configuration, in which every decision needs a
// majority of both the old and the new voters (section 4.3). A ConfChange with no changes leaves
// the joint configuration.
type ConfChange struct {
	Changes []PeerChange
	// ExplicitLeave keeps the group in the joint configuration until an empty ConfChange is
	// proposed. Otherwise the leader leaves the joint configuration as soon as the change is
	// applied, by appending an entry with no Context.
	ExplicitLeave bool
	Context       []byte
}

// LeavesJoint reports whether the change leaves a joint configuration.
func (c ConfChange) LeavesJoint() bool { return len(c.Changes) == 0 }

// EntersJoint reports whether the change enters a joint configuration.
func (c ConfChange) EntersJoint() bool {
	return len(c.Changes) > 1 || (len(c.Changes) == 1 && c.ExplicitLeave)
}

func (c ConfChange) encode() *raftpb.ConfChangeV2 {
	v2 := &raftpb.ConfChangeV2{Context: c.Context}
	if c.EntersJoint() && c.ExplicitLeave {
		v2.Transition = raftpb.ConfChangeTransitionJointExplicit.Enum()
	}
	for _, change := range c.Changes {
		single := &raftpb.ConfChangeSingle{Type: change.Change.Enum(), NodeId: new(change.Peer)}
		v2.Changes = append(v2.Changes, single)
	}
	return v2
}

// IsConfChange reports whether an entry changes the membership rather than the data.
func IsConfChange(e *Entry) bool { return e.GetType() != raftpb.EntryNormal }

// DecodeConfChange returns the change in a committed entry.
func DecodeConfChange(e *Entry) ConfChange {
	v2 := wire.MustDecode[raftpb.ConfChangeV2](e.GetData())
	c := ConfChange{
		ExplicitLeave: v2.GetTransition() == raftpb.ConfChangeTransitionJointExplicit,
		Context:       v2.GetContext(),
	}
	for _, change := range v2.GetChanges() {
		c.Changes = append(c.Changes, PeerChange{Change: change.GetType(), Peer: change.GetNodeId()})
	}
	return c
}

// ProposeConfChange proposes a membership change. It returns ErrNotLeader on a follower, and
// ErrBusy while another change is pending, leadership is being transferred, or no entry of the
// current term is applied. It returns ErrRefused if the group is in a joint configuration and cc
// does not leave it, or if cc leaves a joint configuration that the group is not in.
func (g *Group) ProposeConfChange(token uint64, cc ConfChange) error {
	// A follower must not get ErrBusy from the next test, or its caller would retry here.
	if g.rn.BasicStatus().RaftState != etcd.StateLeader {
		return ErrNotLeader
	}
	if !g.hasAppliedCurrentTerm() || g.hasPendingConfChange() {
		return ErrBusy
	}
	if cc.LeavesJoint() != g.Joint() {
		return ErrRefused
	}
	entry := &raftpb.Entry{Type: raftpb.EntryConfChangeV2.Enum(), Data: wire.Marshal(cc.encode())}
	return g.propose(token, entry)
}

// hasPendingConfChange reports whether this leader has an unapplied conf change, including one that
// leaves a joint configuration. The library would accept a second change but replace it with an
// empty entry. Once an entry of the current term is applied, no change from an earlier term is
// pending.
func (g *Group) hasPendingConfChange() bool {
	if slices.ContainsFunc(g.proposed, func(p proposal) bool { return p.isConfChange }) {
		return true
	}
	return g.lastConfChange.Term == g.term && g.lastConfChange.Index > g.applied.Index
}

// ApplyConfChange applies a committed change and returns the new membership. The owner calls it
// while applying the entry, unless it rejects the change. A leader sends a new peer a heartbeat at once,
// which creates the peer, and whose response starts its replication.
func (g *Group) ApplyConfChange(cc ConfChange) *ConfState {
	isNew := func(c PeerChange) bool { return c.Change != Remove && g.progress.Progress[c.Peer] == nil }
	addsPeer := slices.ContainsFunc(cc.Changes, isNew)
	g.applyingConfChange = true
	g.log.conf = g.rn.ApplyConfChange(cc.encode())
	g.applyingConfChange = false
	// The rounds and the lease rest on quorums of the previous membership.
	g.reads.requeueRounds()
	g.DropLease()
	if addsPeer {
		g.Heartbeat()
	}
	g.resetElectionTimeout()
	return g.log.conf
}

// FormatConf formats a membership, with peer IDs sorted.
func FormatConf(c *ConfState) string {
	sorted := func(ids []uint64) []uint64 { return slices.Sorted(slices.Values(ids)) }
	out := fmt.Sprintf("voters %v learners %v", sorted(c.GetVoters()), sorted(c.GetLearners()))
	if len(c.GetVotersOutgoing()) > 0 {
		out += fmt.Sprintf(" outgoing %v learners-next %v auto-leave %v",
			sorted(c.GetVotersOutgoing()), sorted(c.GetLearnersNext()), c.GetAutoLeave())
	}
	return out
}

// Joint reports whether the group is in a joint configuration, as of the applied index.
func (g *Group) Joint() bool { return len(g.log.conf.GetVotersOutgoing()) > 0 }

// AutoLeave reports whether the group is in a joint configuration that the leader leaves
// automatically. The library proposes to leave as soon as the leader has applied the change that
// entered the configuration. A leader that was elected later does so after applying the first entry
// of its term. The library skips the proposal during a leader transfer, but that case cannot arise,
// because transfers and pending changes are mutually exclusive.
func (g *Group) AutoLeave() bool { return g.log.conf.GetAutoLeave() }
