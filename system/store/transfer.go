package store

import (
	"errors"
	"fmt"
	"slices"

	"ordeal/internal/kv/event"
	"ordeal/internal/kv/proto/metapb"
	"ordeal/internal/kv/proto/region"
	"ordeal/raft"
)

// A leader transfers its leadership when PD or a client requests it, when a conf change is about to
// take its vote, when its disk is almost full, and when a follower is healthier (see health.go).
// All of these call transferLeader, which refuses a transfer that would only block writes. See
// docs/store/transfer-leader.md.

// transferLeader starts a leader transfer. The request is not replicated, and success means only
// that the attempt has started.
//
// A leader without a quorum refuses, because each attempt postpones the library's CheckQuorum by an
// election timeout. A follower that has not yet responded to a new leader counts as last seen at
// the leader's first report to PD.
func (s *membership) transferLeader(p *peer, to *metapb.Peer) error {
	m := region.FindPeerByID(p.region, to.GetId())
	// This check is redundant with the group's check for a voter, but gives the more useful error.
	if m == nil {
		return errors.New("transfer leader: no such peer in " + region.Format(p.region))
	}
	if s.store().quorumSilence(p) > uint64(s.cfg.ElectionTicks) {
		return regionError{err: region.ServerIsBusy("leader has lost contact with a quorum")}
	}
	if s.transferRecentlyFailed(p, m.GetId()) {
		return regionError{err: region.ServerIsBusy("a recent transfer to this peer failed")}
	}
	// Writes are blocked until the transferee has the whole log, and all requests until it has applied it.
	lags := func(f raft.PeerProgress) bool { return f.Peer == m.GetId() && (f.HasBacklog || !s.isCaughtUp(p, f)) }
	if region.IsVoter(m) && slices.ContainsFunc(p.group.Followers(), lags) {
		return regionError{err: region.ServerIsBusy("the peer is still catching up")}
	}

	err := p.group.TransferLeader(m.GetId())
	switch {
	case errors.Is(err, raft.ErrRefused):
		return fmt.Errorf("transfer leader: %s is already the leader or is not a voter in %s",
			region.FormatPeer(m), region.Format(p.region))
	case err != nil:
		return regionError{err: s.ops.groupError(p, err)}
	}

	event.Publish(&s.cfg.Events.LeaderTransferStarted, event.LeaderTransferStarted{
		Store:   s.id(),
		Region:  p.region.GetId(),
		Term:    p.group.Term(),
		Applied: p.applied.Index,
		Peer:    m.GetId(),
	})
	p.transferee = transferee{peer: m.GetId(), at: s.ticks}
	s.store().markReady(p)
	return nil
}

// quorumSilence returns the number of ticks since the leader p was last in contact with a majority.
// It returns 0 in a joint configuration. It also returns 0 for a follower and for a hibernating
// leader, which expect no responses.
func (s *Store) quorumSilence(p *peer) uint64 {
	if !p.group.IsLeader() || p.hibernation.isHibernating() || region.IsJoint(p.region) {
		return 0
	}
	const typicalVoters = 8 // a slice of this capacity stays on the stack
	contacts := make([]uint64, 0, typicalVoters)
	for _, m := range p.region.GetPeers() {
		switch {
		case !region.IsVoter(m):
		case m.GetId() == p.meta.GetId():
			contacts = append(contacts, s.ticks)
		default:
			contacts = append(contacts, p.lastContact[m.GetId()])
		}
	}
	// A majority of the voters was last seen at or after the lower median.
	slices.Sort(contacts)
	return s.ticks - contacts[(len(contacts)-1)/2]
}

// transferForPD starts a transfer that PD has commanded. PD repeats a command that has no effect.
//
// A store that cannot reach PD hands the leadership back at once, and PD never learns that it has
// led. Each new leader therefore waits before it transfers to such a store.
func (s *membership) transferForPD(p *peer, to *metapb.Peer) {
	isNew := s.ticks-p.electedTick < uint64(transferBackoffElections*s.cfg.ElectionTicks)
	if !isNew || !s.health.isReportedWithoutPD(to.GetStoreId()) {
		_ = s.transferLeader(p, to)
	}
}

// transferBackoffElections is the number of election timeouts that a leader waits before it again
// transfers leadership to a peer whose last transfer failed. In a partial partition, that peer may
// be able to reach PD but not this leader or a majority. PD would immediately request the same
// transfer again, and each attempt blocks writes.
const transferBackoffElections = 10

// transferee records the target and tick of the last leader transfer. It is cleared once the target
// becomes leader.
type transferee struct {
	// peer is the ID of the target.
	peer uint64
	// at is the tick at which the transfer started.
	at uint64
}

// transferRecentlyFailed reports whether a recent transfer to peer id timed out, or ended with p
// being reelected.
func (s *membership) transferRecentlyFailed(p *peer, id uint64) bool {
	// A transfer to the leader itself only cancels another one.
	if p.transferee.peer != id || id == p.meta.GetId() {
		return false
	}
	backoff := uint64(transferBackoffElections * s.cfg.ElectionTicks)
	if reelected := p.electedTick > p.transferee.at; reelected {
		// A third peer may have led for hours since, so only a prompt election counts.
		return p.electedTick-p.transferee.at < backoff && s.ticks-p.electedTick < backoff
	}
	// A removed leader accepts no writes anyway, so it gains nothing by waiting.
	// The check of leadership is redundant: the group refuses a transfer by a follower.
	timedOut := p.group.IsLeader() && !p.group.Transferring() && p.isMember()
	return timedOut && s.ticks-p.transferee.at < backoff
}

// transferBeforeRemoval transfers leadership from a leader that is about to lose its vote to the
// most up-to-date remaining voter. The requester then retries on the new leader. It returns the
// reason that the change must wait.
func (s *membership) transferBeforeRemoval(p *peer, after *metapb.Region) string {
	var to *metapb.Peer
	best := uint64(0)
	for _, f := range p.group.Followers() {
		m := region.FindPeerByID(p.region, f.Peer)
		future := region.FindPeerByID(after, f.Peer)
		staysVoter := m != nil && region.IsVoter(m) && future != nil && region.IsVoter(future)
		eligible := staysVoter && s.isHealthyFollower(p, f) && !s.transferRecentlyFailed(p, f.Peer)
		if eligible && !f.HasBacklog && f.Match > best {
			to = m
			best = f.Match
		}
	}
	if to == nil {
		return "cannot remove or demote the leader: no eligible transferee"
	}
	if err := s.transferLeader(p, to); err != nil {
		return "cannot remove or demote the leader: transfer failed: " + err.Error()
	}
	return "cannot remove or demote the leader: transferring leadership to " + region.FormatPeer(to)
}

// transferFromRemoved transfers leadership from a removed leader to a remaining voter.
func (s *membership) transferFromRemoved(p *peer) {
	for _, m := range p.region.GetPeers() {
		if region.IsVoter(m) {
			_ = s.transferLeader(p, m) // on failure, the next tick retries
		}
	}
}

// handOver starts to transfer p's leadership to an eligible voter that has space and has caught up.
// It reports whether there was one.
func (s *membership) handOver(p *peer, isEligible func(*metapb.Peer) bool) (started bool) {
	if p.group.Transferring() {
		return false
	}
	followers := p.group.Followers()
	// Each call begins with another follower, so that one store does not get all leaders.
	first := s.handOvers % max(1, len(followers))
	for _, f := range slices.Concat(followers[first:], followers[:first]) {
		m := region.FindPeerByID(p.region, f.Peer)
		isReady := m != nil && region.IsVoter(m) && f.Match >= p.applied.Index && s.space.canAppend(p, m)
		if !isReady || !isEligible(m) {
			continue
		}
		if err := s.transferLeader(p, m); err == nil {
			s.handOvers++
			return true
		}
	}
	return false
}
