package raft

import (
	"encoding/binary"
	"slices"

	"go.etcd.io/raft/v3/raftpb"

	"ordeal/world"
)

// A write or a read needs the responses of only a majority. At low load, however, each message costs its
// receiver a wakeup, and each append a sync. A leader therefore lets the transport delay the messages to
// its slower followers briefly, so that several of them share those costs.
//
// Safety does not depend on this, since any message may be delayed. If a prompt follower fails or slows
// down, one request waits for the delay, and the follower that responds to it takes the other's place.

// followerRanking orders the voting followers by how promptly they respond. A follower overtakes another
// when it acknowledges an entry or a read that the other has not.
type followerRanking struct {
	// term is the term of the responses. Each term counts its reads from 0.
	term uint64
	// followers begins with the most prompt one. It omits those that have not responded.
	followers []rankedFollower
}

// rankedFollower holds the highest acknowledgments of a follower.
type rankedFollower struct {
	id uint64
	// acked has the positions ackedEntries and ackedReads.
	acked [2]uint64
}

const (
	ackedEntries = iota
	ackedReads
)

// readPositionBytes is the size of a heartbeat's context, in which the library counts its reads.
const readPositionBytes = 8

// rankResponder records a message that a leader receives.
func (g *Group) rankResponder(m *raftpb.Message) {
	var kind int
	var position uint64
	switch {
	case !g.IsLeader() || m.GetTerm() != g.term:
		return
	case IsAppendAck(m):
		kind, position = ackedEntries, m.GetIndex()
	case IsReadRoundAck(m) && len(m.GetContext()) == readPositionBytes:
		kind, position = ackedReads, binary.LittleEndian.Uint64(m.GetContext())
	default:
		return
	}

	r := &g.ranking
	isGone := func(f rankedFollower) bool { return r.term != g.term || !slices.Contains(g.log.conf.GetVoters(), f.id) }
	r.followers, r.term = slices.DeleteFunc(r.followers, isGone), g.term
	i := r.indexOf(m.GetFrom())
	if i < 0 {
		if !slices.Contains(g.log.conf.GetVoters(), m.GetFrom()) {
			return
		}
		i = len(r.followers)
		r.followers = append(r.followers, rankedFollower{id: m.GetFrom()})
	}
	r.followers[i].acked[kind] = max(r.followers[i].acked[kind], position)
	for ; i > 0 && r.followers[i-1].acked[kind] < position; i-- {
		r.followers[i-1], r.followers[i] = r.followers[i], r.followers[i-1]
	}
}

func (r *followerRanking) indexOf(id uint64) int {
	return slices.IndexFunc(r.followers, func(f rankedFollower) bool { return f.id == id })
}

// SlackOf returns the delay that an outgoing message tolerates. No request waits for one that only carries
// the commit index, or if a majority is likely to respond without its receiver.
func (g *Group) SlackOf(m *Message) world.Slack {
	kind := KindOf(m)
	if kind == KindCommit {
		return world.FullSlack
	}
	confirmsReads := kind == KindHeartbeat && len(m.GetContext()) > 0
	if kind != KindAppend && !confirmsReads {
		return world.NoSlack
	}
	needed := len(g.log.conf.GetVoters()) / 2 // in addition to the leader
	if !g.Joint() && g.ranking.term == m.GetTerm() && g.ranking.indexOf(m.GetTo()) >= needed {
		return world.FullSlack
	}
	return world.UntilResponse
}
