package raft

import (
	"slices"

	etcd "go.etcd.io/raft/v3"
)

// A leader transfer hands leadership to a chosen voter without waiting for an election timeout. The
// library does the work: the leader drops proposals, replicates the rest of its log, and sends
// MsgTimeoutNow, which makes the voter campaign at once. This file adds the conditions that the
// library does not check. See docs/store/transfer-leader.md.

// TransferLeader starts transferring leadership to peer, which takes over once it has caught up.
// Proposals fail with ErrBusy in the meantime. The transfer is aborted after an election timeout or
// when another transfer is requested; a transfer to the leader itself cancels a pending one.
//
// It returns ErrNotLeader on a follower and ErrBusy while a conf change may be pending. It returns
// ErrRefused if peer is not a voter of the incoming configuration or is already the leader.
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
	g.disableLeaseForTerm()
	g.rn.TransferLeader(peer)
	g.resetElectionTimeout()
	return nil
}

// Transferring reports whether this leader is transferring leadership.
func (g *Group) Transferring() bool { return g.rn.BasicStatus().LeadTransferee != etcd.None }
