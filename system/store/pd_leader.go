package store

import "ordeal/internal/proto/ordealpb"

// Only the PD leader accepts reports and serves requests. A store uses the member that the others
// name as the leader. If that member stops responding to store heartbeats, because it is down or
// has lost its quorum, the store tries each member in turn.

// findLeader switches to the next member if the last heartbeat got no response.
func (s *pdClient) findLeader() {
	s.heartbeatDue = false
	if len(s.finder.Members()) == 1 && s.finder.LatestMembers() == nil {
		return
	}
	if s.ticks-s.lastResponse > uint64(s.cfg.StoreHeartbeatTicks) {
		s.finder.Next(s.finder.Leader())
		s.lastResponse = s.ticks
	}
}

// onNotLeader handles a NotLeader response. If it names another member, the store uses that member
// from the next tick.
func (s *pdClient) onNotLeader(id uint64, notLeader *ordealpb.NotPDLeader) {
	s.failCall(id)
	previous := s.finder.Leader()
	known := s.finder.Follow(notLeader.GetLeader())
	if known && s.finder.Leader() != previous {
		s.lastResponse = s.ticks
		s.heartbeatDue = true
	}
}
