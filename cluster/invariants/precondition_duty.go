package invariants

import (
	"fmt"
	"maps"
	"slices"

	"ordeal/internal/event"
	"ordeal/internal/proto/metapb"
	"ordeal/world"
)

// No client waits for background work, and other work often makes up for it. This file therefore
// demands each kind of it, within the period that the store's settings give it.

var checkDuty = newCheck("background work off schedule",
	"A store reports, measures, checks and wakes its regions within the periods of its settings, "+
		"and not much more often.")

const (
	// dutyTicks is the interval at which the duties of a store's replicas are checked. It grows by
	// a tick for every replicasPerDutyTick replicas.
	dutyTicks           = 3
	replicasPerDutyTick = 32
	// reportStreakMax is the number of consecutive ticks in which a leader may report without being
	// prompted.
	reportStreakMax = 4
)

// dutyKind is an index of duties.
type dutyKind int

const (
	dutyReport dutyKind = iota
	dutyReportCaughtUp
	dutyScan
	dutyCheck
	dutyVerify
	dutyRenew
	dutyConfirm
	dutyWake
	dutyHandOver
	dutyKinds
)

// duty is work that a leader or a hibernating follower must do.
type duty struct {
	// work completes the sentence "the replica has failed".
	work string
	// due returns the reason that r has to do the work, or "", and the ticks that r has for it.
	due func(pc *preconditions, r *replica) (reason string, ticks uint64)
}

// duties lists the duties by kind.
var duties = [dutyKinds]duty{
	dutyReport: {"to report to PD", func(pc *preconditions, r *replica) (string, uint64) {
		if r.hibernating {
			return when(pc.isActingLeader(r), "it leads"), r.store.HibernateReportTicks
		}
		// A store with more than a thousand regions stretches the interval.
		return when(len(r.store.replicas) <= 1000, "it leads"), r.store.RegionHeartbeatTicks
	}},
	dutyReportCaughtUp: {"to report to PD", func(_ *preconditions, r *replica) (string, uint64) {
		lags := func(m *metapb.Peer) bool { return m.GetId() != r.self().GetId() && !r.isCaughtUp(m) }
		wasPending := !r.hibernating && len(r.reporting.last.GetPendingPeers()) > 0
		isDue := wasPending && !slices.ContainsFunc(r.region.GetPeers(), lags)
		return when(isDue, "its pending peers have caught up"), dutyTicks
	}},
	dutyScan: {"to scan the region", func(_ *preconditions, r *replica) (string, uint64) {
		if r.hibernating || r.sizing.isScanning || r.frozen() != nil {
			return "", 0
		}
		return r.reasonToScan(), r.store.SplitCheckTicks
	}},
	dutyCheck: {"to check the region's consistency", func(pc *preconditions, r *replica) (string, uint64) {
		ticks := r.store.ConsistencyCheckTicks
		isDue := ticks > 0 && r.hasUncheckedEntries() && pc.isActingLeader(r) && r.frozen() == nil
		if r.hibernating {
			ticks = 2 * (ticks + r.store.HibernateReportTicks)
		}
		return when(isDue, "it has new entries"), ticks
	}},
	dutyVerify: {"to conclude a consistency check", func(_ *preconditions, r *replica) (string, uint64) {
		c := &r.schedule
		hasReported := func(m *metapb.Peer) bool { return slices.Contains(c.hashed, m.GetId()) }
		isDue := len(c.hashed) > 0 && c.agreedIndex < c.checkIndex && isMajority(r.region, hasReported)
		return when(isDue, "a majority has sent its hashes"), 0
	}},
	dutyRenew: {"to renew its hibernation", func(pc *preconditions, r *replica) (string, uint64) {
		return when(!pc.isActingLeader(r), "it follows"), r.store.HibernateReportTicks
	}},
	// A store looks up only a few regions at a time.
	dutyConfirm: {"to look the region up in PD", func(pc *preconditions, r *replica) (string, uint64) {
		s := r.store
		isUnconfirmed := r.hibernating && r.schedule.versionAtPD < epochOf(r.region).Version && pc.isActingLeader(r)
		isIdle := s.ticks-max(s.upkeep.lookedUpAt, s.upkeep.pdBlockedAt) > s.PDCallTicks
		return when(isUnconfirmed && isIdle, "PD may lack its version"), s.PDCallTicks
	}},
	dutyWake: {"to wake", func(pc *preconditions, r *replica) (string, uint64) {
		if !r.hibernating {
			return "", 0
		}
		return pc.reasonToWake(r), 0
	}},
	// A store wakes its leaders over three election timeouts.
	dutyHandOver: {"to wake", func(pc *preconditions, r *replica) (string, uint64) {
		isDue := r.hibernating && r.hasFasterVoter() && pc.isActingLeader(r)
		// A throttled store may forget the reports of other disks between two of its ticks.
		isDue = isDue && pc.View != nil && pc.View.Machine(r.store.Store).ResponsiveFor > 0
		return when(isDue, "a follower has a much faster disk"), 4 * r.store.ElectionTicks
	}},
}

// schedule is the state of a replica's periodic work.
type schedule struct {
	// dueSince holds the tick since which each duty is known to be due, or 0.
	dueSince [dutyKinds]uint64
	// reportedAt is the tick of the last heartbeat, and streak counts the consecutive ticks with
	// one.
	reportedAt uint64
	streak     int
	// versionAtPD is the highest version of the region that PD has returned.
	versionAtPD uint64
	// scheduledAt is the tick at which the leader last began a periodic consistency check while it
	// was awake.
	scheduledAt uint64
	// checkIndex is the index of the last applied check, and agreedIndex that of the last concluded
	// one.
	checkIndex, agreedIndex uint64
	// hashed lists the peers whose hashes for checkIndex the leader has received. isDisrupted is
	// true if the leader may have discarded any.
	hashed      []uint64
	isDisrupted bool
}

// finish records that a duty has been done.
func (c *schedule) finish(kind dutyKind) { c.dueSince[kind] = 0 }

// hasUncheckedEntries reports whether r has applied any entry after its last check and that check's
// result.
func (r *replica) hasUncheckedEntries() bool { return r.applied.index > r.schedule.checkIndex+1 }

// upkeep is the state of a store's background work. Its times are ticks.
type upkeep struct {
	// checkedAt is the time at which the duties were last checked.
	checkedAt uint64
	// heartbeatAt, measuredAt and lookedUpAt are the times of the last store heartbeat, measurement
	// of the free space, and lookup of a region in PD.
	heartbeatAt, measuredAt, lookedUpAt uint64
	// pdBlockedAt is the last time at which the store may have been unable to call PD.
	pdBlockedAt uint64
	// pacedAt is the last time at which a peer waited for the pacer.
	pacedAt uint64
	// reshapedAt is the last time at which a peer was created or destroyed, which shifts the turns
	// of the hibernating peers.
	reshapedAt uint64
	// slowUntil is the time after the last one at which the disk was slow, or 0.
	slowUntil uint64
	// judgments counts the verdicts on the disk since the last tick.
	judgments uint64
	// paced counts the peers that wait for the pacer, and wakes those that it has woken of its own
	// accord in this tick.
	paced, wakes int
	// owed and grown hold the messages that the turn must send, and the leaders that it must scan.
	owed  []owedMessage
	grown []*replica
}

// canCallPD reports whether the store certainly can send a request to PD.
func (s *storeModel) canCallPD() bool { return s.ticks-s.upkeep.pdBlockedAt > 1 }

// watchDuties checks the background work of each store after every few ticks.
func (pc *preconditions) watchDuties() {
	pc.trackUpkeep()
	pc.trackReportRates()
	pc.trackConsistencyChecks()
	event.On(&pc.Load, func(e event.Load) {
		s := pc.stores[e.Store]
		if s == nil {
			return
		}
		s.upkeep.paced = e.Paced
		if s.ticks-s.upkeep.checkedAt < dutyTicks+uint64(len(s.replicas)/replicasPerDutyTick) || !s.hasExactClock() {
			return
		}
		s.upkeep.checkedAt = s.ticks
		pc.verifyStore(checkDuty, s, "ended its turn", s.objectToUpkeep())
		var first overdue
		//tidy:maporder the replica with the lowest ID is reported
		for id, r := range s.replicas {
			if o := pc.findOverdue(r); o.replica != nil && (first.replica == nil || id < first.region.GetId()) {
				first = o
			}
		}
		if first.replica != nil {
			pc.verify(checkDuty, first.replica, first.failure, first.reason)
		}
	})
}

// overdue describes a duty that a replica has not done in time.
type overdue struct {
	*replica
	failure, reason string
}

// findOverdue updates the times since which r's duties are due, and returns one that is overdue, if
// any.
func (pc *preconditions) findOverdue(r *replica) (found overdue) {
	s, c := r.store, &r.schedule
	// A leader does no periodic work while it waits for consent to hibernate.
	steadySince := max(r.activeSince, r.changedTick, r.sleep.requestedAt+s.ElectionTicks/2)
	if r.hibernating {
		steadySince = max(r.sleep.since, s.upkeep.reshapedAt)
	} else if !pc.isActingLeader(r) {
		return found
	}
	for kind := range duties {
		reason, limit := duties[kind].due(pc, r)
		switch since := &c.dueSince[kind]; {
		case reason == "":
			*since = 0
		case *since == 0:
			*since = s.ticks
		case s.ticks > max(*since, steadySince)+limit && (!r.hibernating || s.upkeep.paced == 0):
			failure := fmt.Sprintf("has failed for %d ticks %s", s.ticks-max(*since, steadySince), duties[kind].work)
			found = overdue{replica: r, failure: failure, reason: reason}
		}
	}
	return found
}

// objectToUpkeep returns the work of the whole store that is overdue, or "".
func (s *storeModel) objectToUpkeep() string {
	u := &s.upkeep
	switch {
	case u.heartbeatAt > 0 && s.ticks-u.heartbeatAt >= s.StoreHeartbeatTicks:
		return fmt.Sprintf("its last store heartbeat is %d ticks old", s.ticks-u.heartbeatAt)
	case s.ticks-u.measuredAt >= s.StoreHeartbeatTicks:
		return fmt.Sprintf("it has not measured its free space for %d ticks", s.ticks-u.measuredAt)
	case u.judgments == 0:
		return "it has not measured the speed of its disk in this tick"
	case s.splitsByLoad() && s.ticks-s.hot.endedAt >= s.LoadSplitTicks:
		return fmt.Sprintf("its window of load has lasted %d ticks", s.ticks-s.hot.endedAt)
	}
	for _, store := range slices.Sorted(maps.Keys(s.links)) {
		l := s.links[store]
		if len(l.dependents) > 0 && s.ticks-max(l.probedAt, l.neededSince) >= s.probeTicks() {
			return fmt.Sprintf("it has stopped probing store %d, on which hibernating peers rely", store)
		}
	}
	return ""
}

// trackUpkeep records the work of each store, and the obstacles to it.
func (pc *preconditions) trackUpkeep() {
	// stamp sets a time of a store's upkeep to the current tick.
	stamp := func(store world.NodeID, time func(*upkeep) *uint64) {
		if s := pc.stores[store]; s != nil {
			*time(&s.upkeep) = s.ticks
		}
	}
	reshaped := func(u *upkeep) *uint64 { return &u.reshapedAt }
	blocked := func(u *upkeep) *uint64 { return &u.pdBlockedAt }
	event.On(&pc.PeerCreated, func(e event.PeerCreated) { stamp(e.Store, reshaped) })
	event.On(&pc.TombstoneWritten, func(e event.TombstoneWritten) { stamp(e.Store, reshaped) })
	event.On(&pc.Quarantined, func(e event.Quarantined) { stamp(e.Store, reshaped) })
	event.On(&pc.Measured, func(e event.Measured) {
		if e.Limit == event.LimitPDCalls && e.Value >= e.Bound/2 {
			stamp(e.Store, blocked)
		}
	})
	event.On(&pc.Ticked, func(e event.Ticked) {
		if pc.View == nil || !pc.View.Machine(e.Store).Healthy { // a failpoint may fail the calls
			stamp(e.Store, blocked)
		}
	})
	event.On(&pc.PDRequestSent, func(e event.PDRequestSent) {
		if s := pc.stores[e.Store]; s != nil && e.Lookup != 0 {
			s.upkeep.lookedUpAt = s.ticks
		}
	})
	event.On(&pc.StoreHeartbeatBuilt, func(e event.StoreHeartbeatBuilt) {
		s := pc.stores[e.Store]
		s.upkeep.heartbeatAt = s.ticks
	})
	event.On(&pc.DiskMeasured, func(e event.DiskMeasured) {
		s := pc.stores[e.Store]
		s.upkeep.measuredAt = s.ticks
	})
}

// trackReportRates records the region heartbeats and what prompts them, and checks that they are
// not sent in every tick.
func (pc *preconditions) trackReportRates() {
	prompt := func(r *replica) { r.schedule.streak = 0 }
	event.On(&pc.Elected, func(e event.Elected) { pc.withReplica(e.Store, e.Region, prompt) })
	event.On(&pc.Hibernated, func(e event.Hibernation) { pc.withReplica(e.Store, e.Region, prompt) })
	event.On(&pc.RegionChanged, func(e event.RegionChanged) {
		pc.withReplica(e.Store, e.Region.GetId(), func(r *replica) {
			prompt(r)
			r.schedule.hashed, r.schedule.isDisrupted = nil, true
		})
	})
	event.On(&pc.PacketReceived, func(e event.PacketReceived) {
		response := e.Packet.GetPd()
		if response == nil {
			return
		}
		pc.withReplica(e.Store, response.GetRegionHeartbeat().GetRegionId(), prompt)
		known := response.GetGetRegionById().GetRegion()
		pc.withReplica(e.Store, known.GetId(), func(r *replica) {
			r.schedule.versionAtPD = max(r.schedule.versionAtPD, epochOf(known).Version)
		})
	})
	event.On(&pc.RegionHeartbeatBuilt, func(e event.RegionHeartbeatBuilt) {
		r := pc.replica(e.Store, e.Heartbeat.GetRegion().GetId())
		if r == nil {
			return
		}
		c := &r.schedule
		c.finish(dutyReport)
		c.finish(dutyReportCaughtUp)
		r.sleep.reports++
		switch r.store.ticks - c.reportedAt {
		case 0:
		case 1:
			c.streak++
		default:
			c.streak = 1
		}
		c.reportedAt = r.store.ticks
		pc.verify(checkDuty, r, "reported to PD in every tick", when(c.streak > reportStreakMax, "nothing has changed"))
	})
}

// trackConsistencyChecks follows the consistency checks, and checks that the periodic ones are due.
func (pc *preconditions) trackConsistencyChecks() {
	pc.onAction(&pc.CheckScheduled, func(r *replica) {
		s, c := r.store, &r.schedule
		c.finish(dutyCheck)
		if r.hibernating || !s.hasExactClock() {
			return // the pacer may have delayed the check
		}
		isEarly := c.scheduledAt > 0 && s.ticks-c.scheduledAt < s.ConsistencyCheckTicks
		isDue := s.ConsistencyCheckTicks > 0 && r.hasUncheckedEntries() && !isEarly
		pc.verify(checkDuty, r, "began a consistency check", when(!isDue, "none is due"))
		c.scheduledAt = s.ticks
	})
	event.On(&pc.Applied, func(e event.Applied) {
		r := pc.replica(e.Store, e.Region)
		if r != nil && r.prediction.command != nil && r.prediction.command.admin.GetComputeHash() != nil {
			r.schedule.checkIndex, r.schedule.hashed, r.schedule.isDisrupted = e.Index, nil, false
			r.schedule.finish(dutyCheck)
			r.sizing.isChecked = r.sizing.later.bytes > 0
		}
	})
	event.On(&pc.HashAgreed, func(e event.HashAgreed) {
		pc.withReplica(e.Store, e.Region.GetId(), func(r *replica) { r.schedule.agreedIndex = e.Index })
	})
}

// onHashReport records a follower's hash for the check at index.
func (pc *preconditions) onHashReport(r *replica, from, index uint64) {
	switch c := &r.schedule; {
	case index > c.checkIndex:
		c.hashed, c.isDisrupted = nil, true
	case index == c.checkIndex && !c.isDisrupted && pc.isActingLeader(r):
		c.hashed = append(c.hashed, from)
	}
}
