package store

import (
	"ordeal/internal/proto/ordealpb"
)

// One member of PD leads, and it alone accepts reports and answers questions. A store talks to the member that the
// others name as the leader. If none answers, since the leader is down or has lost its quorum, it tries one member
// after the other. The store notices that, as PD answers each of its heartbeats.

// findLeader tries the next member if the last heartbeat was not answered.
func (s *pdClient) findLeader() {
	s.moved = false
	if len(s.finder.Members()) == 1 && s.finder.Changed() == nil {
		return
	}
	if s.ticks-s.lastResponse > uint64(s.cfg.StoreHeartbeatTicks) {
		s.finder.Next(s.finder.Leader())
		s.lastResponse = s.ticks
	}
}

// onNotLeader: the member that was asked does not lead. If it names another one, the store talks to that one from the
// next tick on.
func (s *pdClient) onNotLeader(id uint64, no *ordealpb.NotPDLeader) {
	s.giveUp(id)
	if was := s.finder.Leader(); s.finder.Follow(no.GetLeader()) && s.finder.Leader() != was {
		s.lastResponse, s.moved = s.ticks, true
	}
}
