package store

import (
	"google.golang.org/protobuf/proto"

	"ordeal/internal/proto/ordealpb"
	"ordeal/raft"
)

// What a store has promised and not yet synced is what a power loss can take. These functions only tell of it, so that
// faults can strike then, and runs count how often one did.

// reportUnsyncedAcks reports that answers of p's group wait for the disk. Answers to log entries are told once a tick.
func (s *turn) reportUnsyncedAcks(p *peer, answers []*raft.Message) {
	for _, m := range answers {
		switch {
		case raft.IsVoteGranted(m):
			s.recordPeerState(p, stateVoteWaits)
		case raft.IsAppendAck(m) && s.answerTold != s.ticks:
			s.answerTold = s.ticks
			s.recordPeerState(p, stateAnswerWaits)
		}
	}
}

// isDurable says whether a barrier has been reached.
func (s *turn) isDurable(barrier uint64) bool { return barrier <= s.synced }

// nextBarrier is a lower bound for the token of the next barrier, above those of all that are set.
func (s *turn) nextBarrier() uint64 { return s.nextToken + 1 }

// BeforePowerLoss reports what a power loss meets that is about to come. Only simulations know that.
func (s *Store) BeforePowerLoss() {
	for _, p := range s.sortedPeers {
		if p.removalUntold > s.turn.synced {
			s.recordPeerState(p, stateRemovalForgotten)
		}
		if p.hasUnsyncedMerge() {
			s.recordPeerState(p, stateMergeWithoutLeader)
		}
	}
}

// hasUnsyncedMerge says whether p leads, and others have committed a step of a merge that its own disk does not have.
func (p *peer) hasUnsyncedMerge() bool {
	if !p.group.IsLeader() {
		return false
	}
	entries, _ := p.group.Entries(p.group.Durable(), p.group.CommitIndex())
	for _, e := range entries {
		cmd := &ordealpb.Command{}
		if raft.IsConfChange(e) || proto.Unmarshal(e.GetData(), cmd) != nil {
			continue
		}
		switch cmd.GetAdmin().GetBody().(type) {
		case *ordealpb.AdminCommand_PrepareMerge, *ordealpb.AdminCommand_CommitMerge, *ordealpb.AdminCommand_RollbackMerge:
			return true
		}
	}
	return false
}
