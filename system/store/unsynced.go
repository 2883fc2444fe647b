package store

import (
	"google.golang.org/protobuf/proto"

	"ordeal/internal/proto/ordealpb"
	"ordeal/raft"
)

// A power loss can erase state that a store has written but not yet synced. The functions in this
// file only report such windows, so that faults can target them and runs can count how often they
// did.

// reportUnsyncedAcks records that responses of p's group are waiting for a sync. Append responses
// are recorded once per tick.
func (s *turn) reportUnsyncedAcks(p *peer, responses []*raft.Message) {
	for _, m := range responses {
		switch {
		case raft.IsVoteGranted(m):
			s.recordPeerState(p, stateVoteWaits)
		case raft.IsAppendAck(m) && s.lastAckRecorded != s.ticks:
			s.lastAckRecorded = s.ticks
			s.recordPeerState(p, stateAppendAckWaits)
		}
	}
}

// isDurable reports whether a barrier has completed.
func (s *turn) isDurable(barrier uint64) bool { return barrier <= s.synced }

// nextBarrier returns a lower bound for the next barrier's token. It exceeds the tokens of all
// existing barriers.
func (s *turn) nextBarrier() uint64 { return s.nextToken + 1 }

// BeforePowerLoss records the coverage states that an imminent power loss will hit. Only
// simulations call it.
func (s *Store) BeforePowerLoss() {
	for _, p := range s.sortedPeers {
		if p.removalNoticeBarrier > s.turn.synced {
			s.recordPeerState(p, stateRemovalForgotten)
		}
		if p.hasUnsyncedMerge() {
			s.recordPeerState(p, stateMergeWithoutLeader)
		}
	}
}

// hasUnsyncedMerge reports whether p is a leader with a committed merge command that is not yet
// durable locally.
func (p *peer) hasUnsyncedMerge() bool {
	if !p.group.IsLeader() {
		return false
	}
	entries, _ := p.group.Entries(p.group.DurableIndex(), p.group.CommitIndex())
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
