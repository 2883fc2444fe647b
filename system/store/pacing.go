package store

import "math/bits"

// One event, such as the death or the return of a store, can concern thousands of idle regions. If
// all of them woke or campaigned at once, their messages would delay each other, the delays would
// cause timeouts, and the timeouts would wake still more regions.
//
// Work that no client waits for therefore passes through one queue. A peer needs a turn in it
//
//   - to leave its hibernation because of another store,
//   - to continue for each election timeout that it spends without a leader, and so to campaign or
//     to query PD,
//   - to wake for a consistency check, and
//   - to repeat a report that PD has lost.
//
// A queued peer is not ticked, and costs nothing. The store serves Config.WakesPerTick peers in each
// tick, and far fewer while Config.AwakeMax peers are awake. A store whose woken regions cannot
// finish their work thus stops waking others. When a peer's turn comes, its reason is examined
// again, so a false alarm that has ended wakes nothing.
//
// A peer skips the queue if a client or a candidate needs it, so a region in use fails over as fast
// as in a small cluster. The rate depends on the number of awake peers because a fixed rate would
// be too high for a slow machine, or too low for a fast one.

const (
	// crowdedDivisor divides Config.WakesPerTick while Config.AwakeMax peers are awake. The rate does
	// not drop to zero, because clients may keep that many peers awake forever.
	crowdedDivisor = 16
	// periodicReportsPerTick bounds the average number of periodic region heartbeats in one tick.
	periodicReportsPerTick = 128
)

// pacer bounds the rate at which the store's peers wake, campaign and report.
type pacer struct {
	*shared
	// queue holds the waiting peers, oldest first. It has each peer at most once.
	queue []*peer `restart:"volatile"`
	// budget is the number of peers that may still be served in this tick.
	budget int `restart:"volatile"`
}

// pacing is a peer's state in the pacer.
type pacing struct {
	// queued is set while the peer is in pacer.queue.
	queued bool
	// mayCampaign is set if the peer may pass the end of its current election timeout.
	mayCampaign bool
	// reportDue is set if the leader must send a region heartbeat when it is served.
	reportDue bool
	// checkDue is set if the leader must start a consistency check when it is served, unless it has
	// woken by then.
	checkDue bool
}

// tick renews the budget, and spends it on the oldest peers.
func (s *pacer) tick() {
	s.budget = s.cfg.WakesPerTick
	if len(s.activePeers) >= s.cfg.AwakeMax {
		s.budget = max(1, s.budget/crowdedDivisor)
	}
	for len(s.queue) > 0 && s.budget > 0 {
		p := s.queue[0]
		s.queue[0] = nil
		s.queue = s.queue[1:]
		p.pacing.queued = false
		if s.serve(p) {
			s.budget--
		}
	}
	if len(s.queue) == 0 {
		s.queue = nil // release the array
	}
}

// numQueued returns the number of waiting peers.
func (s *pacer) numQueued() int { return len(s.queue) }

// add serves p at once if the budget allows that, and otherwise queues it.
func (s *pacer) add(p *peer) {
	switch {
	case p.pacing.queued:
	case s.budget == 0:
		s.store().recordPeerState(p, statePaced)
		p.pacing.queued = true
		s.queue = append(s.queue, p)
	case s.serve(p):
		s.budget--
	}
}

// serve does the work that p has waited for, and reports whether any was left.
func (s *pacer) serve(p *peer) bool {
	if p.destroyed {
		return false
	}
	reports := p.pacing.reportDue
	if reports {
		p.pacing.reportDue = false
		s.pd.heartbeatRegion(p)
	}
	checks := p.pacing.checkDue && p.hibernation.isHibernating() && p.group.IsLeader()
	p.pacing.checkDue = false
	if checks {
		_ = s.hashes.proposeCheck(p, nil) // on failure, the next check retries
	}
	if p.hibernation.isHibernating() {
		return s.hibernator.reconsider(p) || reports
	}
	s.store().startTicks(p)
	p.pacing.mayCampaign = s.isElectionDue(p)
	return p.pacing.mayCampaign || reports || checks
}

// isElectionDue reports whether the next tick of the awake peer p completes an election timeout
// without a leader.
func (s *pacer) isElectionDue(p *peer) bool {
	return !p.group.IsLeader() && (p.leaderlessTicks+1)%uint64(s.cfg.ElectionTicks) == 0
}

// admitTick reports whether the awake peer p may be ticked. If not, p is queued.
func (s *pacer) admitTick(p *peer) bool {
	// Requests expire only in ticks.
	if s.isElectionDue(p) && !p.pacing.mayCampaign && p.load.requests == 0 {
		s.add(p)
		if !p.pacing.mayCampaign {
			return false
		}
	}
	p.pacing.mayCampaign = false
	return true
}

// isStalled reports whether p is awake, but cannot be ticked until it is served.
func (s *pacer) isStalled(p *peer) bool {
	return p.pacing.queued && !p.pacing.mayCampaign && p.load.requests == 0 && s.isElectionDue(p)
}

// expedite serves p at once if it is queued. Its entry remains, and is dropped in its turn.
func (s *pacer) expedite(p *peer) {
	if p != nil && p.pacing.queued {
		s.serve(p)
	}
}

// onVoteRequest lets a queued follower vote. It would otherwise still trust its leader, because its
// election timer is paused.
func (s *pacer) onVoteRequest(p *peer) {
	if !p.pacing.queued || p.group.IsLeader() {
		return
	}
	if p.hibernation.isHibernating() {
		s.serve(p)
		if !p.hibernation.isHibernating() {
			p.group.ForgetLeader()
		}
	} else if s.isElectionDue(p) {
		p.group.ForgetLeader()
	}
}

// reportLater makes the leader p send a region heartbeat when it is served.
func (s *pacer) reportLater(p *peer) {
	p.pacing.reportDue = true
	s.add(p)
}

// checkLater makes the hibernating leader p start a consistency check when it is served.
func (s *pacer) checkLater(p *peer) {
	p.pacing.checkDue = true
	s.add(p)
}

// reportTicks returns the interval of an awake leader's periodic region heartbeats. It grows by
// powers of two, so that a changing number of awake peers cannot make a leader miss every turn.
func (s *pacer) reportTicks() uint64 {
	interval := uint64(s.cfg.RegionHeartbeatTicks)
	return interval << bits.Len64(uint64(len(s.activePeers))/(interval*periodicReportsPerTick))
}
