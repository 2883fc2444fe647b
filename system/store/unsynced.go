package store

import "ordeal/raft"

// A power loss can erase state that a store has written but not yet synced. The functions in this
// file only report such windows, so that faults can target them.

// reportUnsyncedAcks records that responses of p's group are waiting for a sync. Append responses
// are recorded once per tick.
func (s *turn) reportUnsyncedAcks(p *peer, responses []*raft.Message) {
	for _, m := range responses {
		switch {
		case raft.IsVoteGranted(m):
			s.recordPeerState(p, stateVoteUnsynced)
		case raft.IsAppendAck(m) && s.lastAckRecorded != s.ticks:
			s.lastAckRecorded = s.ticks
			s.recordPeerState(p, stateResponseUnsynced)
		}
	}
}

// isDurable reports whether a barrier has completed.
func (s *turn) isDurable(barrier uint64) bool { return barrier <= s.synced }

// nextBarrier returns a lower bound for the next barrier's token. It exceeds the tokens of all
// existing barriers.
func (s *turn) nextBarrier() uint64 { return s.nextToken + 1 }
