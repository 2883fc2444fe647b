package raft

import (
	"slices"

	etcd "go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/tracker"
)

// CanHibernate reports whether this leader's group is idle: every peer but the absent ones is
// recently active and has the whole log and no backlog, the log is committed and applied locally, and
// no transfer, conf change, snapshot or read is in progress. An idle group needs no ticks, provided
// that the stores of its peers are monitored by other means.
func (g *Group) CanHibernate(absent []uint64) bool {
	last := g.log.lastIndex()
	if g.applied.Index != last || !g.hasAppliedCurrentTerm() {
		return false
	}
	if g.hasPendingWork() || g.Joint() {
		return false
	}

	st := g.rn.BasicStatus()
	if st.RaftState != etcd.StateLeader || st.LeadTransferee != etcd.None {
		return false
	}

	caughtUp := true
	g.rn.WithProgress(func(id uint64, _ etcd.ProgressType, pr tracker.Progress) {
		active := id == g.cfg.Peer || pr.RecentActive
		isNeeded := !slices.Contains(absent, id) || pr.State == tracker.StateSnapshot
		if isNeeded && (!active || pr.Match != last || slices.Contains(g.backlog.followers, id)) {
			caughtUp = false
		}
	})
	return caughtUp
}

// CanHibernateAt reports whether this follower can hibernate with a leader that has the given term
// and last index. The follower's log must end at the same index and be fully committed and applied.
func (g *Group) CanHibernateAt(term, last uint64) bool {
	following := g.role == etcd.StateFollower && g.lead != 0 && g.term == term
	if !following || g.hasPendingWork() {
		return false
	}
	return g.log.lastIndex() == last && g.applied.Index == last && g.log.hardState.GetCommit() == last
}

// hasPendingWork reports whether the group has output for Ready, or has pending proposals or reads.
func (g *Group) hasPendingWork() bool {
	return len(g.proposed) > 0 || len(g.reads.rounds) > 0 || g.reads.size() > 0 || g.HasReady()
}

// Hibernate frees the memory that a hibernating group does not need.
func (g *Group) Hibernate() {
	g.proposed = nil
	g.snapshotTicks = nil
	g.postponed = postponedCampaign{}
	// Keep the sequence number, so that a late response cannot confirm a new round.
	g.reads = readQueue{seq: g.reads.seq}
	g.ReleaseCache()
}

// LeaderSilent advances the election timer of a hibernating follower whose leader's store has been
// silent for an election timeout. From the next tick the follower grants votes again, and it
// campaigns after its jitter. LeaderSilent does nothing while the follower's lease promise holds,
// because store liveness uses separate messages, which may be lost while Raft heartbeats still
// arrive.
func (g *Group) LeaderSilent() {
	if g.WithholdsVotes() {
		return
	}
	// The owner's next tick completes the election timeout.
	for range g.cfg.ElectionTicks - 1 {
		if g.rn.BasicStatus().RaftState == etcd.StateFollower {
			g.rn.Tick()
		}
	}
	g.resetElectionTimeout()
}

// ForgetLeader lets a follower whose election timer is paused grant votes, as if the timer had
// expired. It does not make the follower campaign, and a lease promise still holds.
func (g *Group) ForgetLeader() {
	_ = g.rn.ForgetLeader() // other roles ignore it
}
