package raft

import (
	"slices"

	etcd "go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"
)

// A leader transfer hands leadership to a chosen voter without waiting for an election timeout. The
// library does the work: the leader drops proposals, replicates the rest of its log, and sends
// MsgTimeoutNow, which makes the voter campaign at once. This file adds the conditions that the
// library does not check. See docs/store/transfer-leader.md.

// TransferLeader starts transferring leadership to peer, which takes over once it has caught up.
// Proposals fail with ErrBusy in the meantime. The transfer is aborted after an election timeout. Until
// peer is told to campaign, another transfer replaces it, and one to the leader itself cancels it.
//
// It returns ErrNotLeader on a follower. It returns ErrBusy while a conf change may be pending, peer is
// slow to apply entries, or another peer has been told to campaign. It returns ErrRefused if peer is not
// a voter of the incoming configuration or is already the leader.
func (g *Group) TransferLeader(peer uint64) error {
	if g.rn.BasicStatus().RaftState != etcd.StateLeader {
		return ErrNotLeader
	}
	if !slices.Contains(g.log.conf.GetVoters(), peer) || (peer == g.cfg.Peer && !g.Transferring()) {
		return ErrRefused
	}

	// The pending change may remove the target peer.
	if !g.hasAppliedCurrentTerm() || g.hasPendingConfChange() {
		return ErrBusy
	}
	if slices.Contains(g.backlog.followers, peer) {
		return ErrBusy
	}
	// That peer's campaign will depose this leader in any case. Further entries or a second candidate
	// could make it lose, and the group would have no leader until a timeout.
	if pending := g.rn.BasicStatus().LeadTransferee; pending != peer && g.hasWholeLog(pending) {
		return ErrBusy
	}
	g.disableLeaseForTerm()
	g.rn.TransferLeader(peer)
	g.resetElectionTimeout()
	if g.Transferring() && !g.hasWholeLog(peer) {
		g.Heartbeat()
	}
	return nil
}

// hasWholeLog reports whether a follower has acknowledged all entries as of the last Ready.
func (g *Group) hasWholeLog(peer uint64) bool {
	return slices.ContainsFunc(g.Followers(), func(f PeerProgress) bool { return f.Peer == peer && f.Match >= g.LastIndex() })
}

// Transferring reports whether this leader is transferring leadership.
func (g *Group) Transferring() bool { return g.rn.BasicStatus().LeadTransferee != etcd.None }

// postponedCampaign holds a MsgTimeoutNow that has not made its receiver campaign.
//
// The library (v3.7.0) drops that message while the receiver has yet to apply a conf change, such as
// its own promotion. PD transfers leadership right after such changes, and the leader would then block
// writes until the transfer times out. The receiver therefore steps the message again once it has
// applied more entries. To Raft and to leases, that is only a message that arrives late.
//
// A receiver with a backlog postpones the message in the same way; see backlog.go.
type postponedCampaign struct {
	// request is the message, or nil.
	request *raftpb.Message
	// ticksLeft is the number of ticks until the request is dropped.
	ticksLeft int
}

// tick drops the request once it has expired.
func (p *postponedCampaign) tick() {
	if p.ticksLeft--; p.ticksLeft <= 0 {
		*p = postponedCampaign{}
	}
}

// postponeCampaign keeps m, which was just stepped, if it is a MsgTimeoutNow without effect. It expires
// after half an election timeout, so that the campaign begins before the leader gives up.
func (g *Group) postponeCampaign(m *raftpb.Message) {
	if m.GetType() == raftpb.MsgTimeoutNow && g.followsIn(m.GetTerm()) {
		g.postponed = postponedCampaign{request: proto.CloneOf(m), ticksLeft: g.cfg.ElectionTicks / 2}
	}
}

// resumeCampaign steps a postponed request again.
func (g *Group) resumeCampaign() {
	request := g.postponed.request
	if request == nil || g.hasBacklog() {
		return
	}
	_ = g.rn.Step(request) // the library ignores it in a later term
	g.resetElectionTimeout()
	if !g.followsIn(request.GetTerm()) {
		g.postponed = postponedCampaign{}
	}
}

// followsIn reports whether the peer is a follower in the given term.
func (g *Group) followsIn(term uint64) bool {
	status := g.rn.BasicStatus()
	return status.RaftState == etcd.StateFollower && status.HardState.GetTerm() == term
}
