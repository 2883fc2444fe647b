package store

import (
	"errors"
	"fmt"

	"ordeal/internal/kv/proto/metapb"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/raft"
)

// Raft alone does not show a follower how far behind it is, because the commit index in a
// heartbeat never exceeds the follower's own log. Leaders therefore add their commit index to the
// heartbeat's envelope. The follower takes that index as a target, and measures how long it needs
// to apply it. Comparing the two indexes directly would not work, because a busy follower is always
// a little behind.

const (
	// catchUpRounds is the number of consecutive targets that a follower must reach, each within an
	// election timeout, to count as caught up. The first may come from a delayed message.
	catchUpRounds = 3
	// fallBehindElections is the number of election timeouts by which a follower that was caught up
	// must lag before it no longer counts as such. It exceeds the duration of an election.
	fallBehindElections = 5
)

// catchUp tracks whether a peer keeps up with its leader.
type catchUp struct {
	// caughtUp is set while the peer counts as caught up. A peer that was just loaded does not.
	caughtUp bool
	// currentTick is the last tick as of which the peer is known to have applied everything.
	currentTick uint64
	// rounds counts the consecutive targets that the peer has reached in time.
	rounds int
	// leaderCommit is the highest commit index that a leader has sent.
	leaderCommit uint64
	// target is the value of leaderCommit at targetTick, or 0 if the peer has applied that index.
	target     uint64
	targetTick uint64
}

// markCurrent records that the peer lacks nothing at the given tick.
func (c *catchUp) markCurrent(tick uint64) {
	*c = catchUp{caughtUp: true, currentTick: tick, leaderCommit: c.leaderCommit}
}

// inherit returns the state of a region that a split of this peer's region creates.
func (c *catchUp) inherit() catchUp { return catchUp{caughtUp: c.caughtUp, currentTick: c.currentTick} }

// observeLeader records the commit index in a message, if it is from a leader.
func (s *Store) observeLeader(p *peer, m *ordealpb.RaftMessage, msg *raft.Message) {
	kind := raft.KindOf(msg)
	fromLeader := kind == raft.KindHeartbeat || kind == raft.KindAppend || kind == raft.KindCommit
	if !fromLeader || msg.GetTerm() < p.group.Term() {
		return
	}
	c := &p.catchUp
	// Leaders of version 1 send their commit index only with appends.
	c.leaderCommit = max(c.leaderCommit, m.GetLeaderCommit(), msg.GetCommit(), raft.InitialIndex)
	if m.GetToPeer().GetRole() == metapb.PeerRole_Learner {
		// No quorum depends on a learner, and its leader promotes it only once it has caught up.
		c.markCurrent(s.ticks)
	} else if c.target == 0 {
		c.target = c.leaderCommit
		c.targetTick = s.ticks
	}
}

// tickCatchUp updates p's catchUp state. It is called on every tick of an active peer.
func (s *Store) tickCatchUp(p *peer) {
	c := &p.catchUp
	if p.group.IsLeader() {
		c.markCurrent(s.ticks)
		return
	}

	election := uint64(s.cfg.ElectionTicks)
	if c.target != 0 && p.applied.Index >= c.target {
		c.target = 0
		c.currentTick = c.targetTick
		c.rounds++
	}
	lag := s.ticks - c.currentTick
	if lag > election || s.ops.isFarBehind(p) {
		c.rounds = 0
	}
	c.caughtUp = c.rounds >= catchUpRounds || (c.caughtUp && lag <= fallBehindElections*election)
}

// CheckCaughtUp returns an error that describes a replica which has not caught up with its leader,
// or nil if there is none. Until then, stopping another store may cost a region its quorum.
//
// After a start, every replica must first be in contact with a leader. Learners and removed peers
// are not waited for. Outside a simulation, CheckCaughtUp may be called only between two steps.
func (s *Store) CheckCaughtUp() error {
	if s.IsRejoining() {
		return errors.New("the store waits for other nodes to confirm that its data is no older copy")
	}
	var first *peer
	behind := 0
	for _, p := range s.sortedPeers {
		removed := p.initialized() && !p.isMember()
		if p.catchUp.caughtUp || removed {
			continue
		}
		behind++
		if first == nil {
			first = p
		}
	}
	if first == nil {
		return nil
	}
	return fmt.Errorf("%d of %d replicas have not caught up: region %d %s",
		behind, len(s.sortedPeers), first.region.GetId(), s.describeLag(first))
}

// describeLag returns the reason that p has not caught up, as a predicate of its region.
func (s *Store) describeLag(p *peer) string {
	switch commit := p.catchUp.leaderCommit; {
	case p.group.Leader() == 0 || p.leaderlessTicks > uint64(s.cfg.ElectionTicks):
		return "has no known leader"
	case !p.initialized():
		return "waits for a snapshot"
	case p.applied.Index < commit:
		return fmt.Sprintf("has applied entry %d of %d", p.applied.Index, commit)
	}
	return "has only just reached its leader"
}
