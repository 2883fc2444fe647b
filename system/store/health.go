package store

import (
	"slices"

	"ordeal/internal/kv/diskhealth"
	"ordeal/internal/kv/proto/metapb"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/region"
	"ordeal/world"
)

// A store can be alive, and still be a bad leader. With a slow disk, it delays every write of its
// regions, although the other replicas are a fast majority. Without PD, it gets no IDs for splits,
// no timestamps and no commands. Raft notices neither, because its heartbeats need no disk and no
// PD.
//
// Each Raft message and liveness message therefore reports the delay of the sender's disk (see
// package diskhealth), and whether the sender reaches PD. A leader hands over to a follower that is
// clearly healthier. A slow disk wakes the hibernating leaders for that. Without PD, they wait for
// a request.
//
// Leaders do not bounce, because health is relative and ordered. If all disks are slow or PD is
// down, no store is healthier than another. Contact with PD counts first, and the disk only between
// stores that are equal in that. An unhealthy store also reports itself to PD, which then sends it
// no leaders.

const (
	// slowScore is the pdpb.StoreStats.SlowScore of a store whose disk is slow.
	slowScore = 100
	// pdContactHeartbeats is the number of store heartbeats for which a store must have lost or had
	// contact with PD. Stores notice the start and the end of an outage of PD at different times.
	pdContactHeartbeats = 4
	// reportLifetimeElections is the number of election timeouts after which the report of another
	// store is ignored.
	reportLifetimeElections = 3
	// wakeElections is the number of election timeouts over which a store with a slow disk spreads
	// the waking of its leaders.
	wakeElections = 3
)

// health compares this store's disk and its contact with PD with those of the others.
type health struct {
	*shared
	// disk compares the disks.
	disk *diskhealth.Monitor `restart:"volatile"`
	// others holds the latest reports of the other stores, in no particular order.
	others []reportedHealth `restart:"volatile"`
}

// reportedHealth is the contact with PD in the latest message of another store.
type reportedHealth struct {
	store uint64
	// at is the tick at which the message arrived.
	at uint64
	// reachesPD is set if the store has contact with PD. All its messages since the tick
	// reachesPDSince have then reported that.
	reachesPD      bool
	reachesPDSince uint64
}

// healthReport is a message that carries the results of health.report.
type healthReport interface {
	diskhealth.Report
	GetReachesPd() bool
}

// newHealth returns the health of a store that has just started.
func newHealth(cfg Config) health {
	return health{disk: diskhealth.NewMonitor(cfg.TickInterval, cfg.ElectionTicks)}
}

// onSynced records that a barrier that was requested at the given time has completed.
func (s *health) onSynced(requested world.Time) {
	s.disk.OnSynced(s.now.Sub(requested))
}

// tick measures the disk, and forgets old reports.
func (s *health) tick() {
	lifetime := uint64(reportLifetimeElections * s.cfg.ElectionTicks)
	s.others = slices.DeleteFunc(s.others, func(r reportedHealth) bool { return s.ticks-r.at > lifetime })
	s.measureDisk()
	if s.isSlow() {
		s.wakeLeaders()
	}
}

// measureDisk ticks the monitor of the disk, and makes its probes. A stalled store calls it too.
func (s *health) measureDisk() {
	s.disk.OnRead(s.eng.TakeLongestRead())
	// A probe that took the only barrier would stall the store.
	isBusy := s.turn.numPendingBarriers() > 0 || s.cfg.BarriersMax == 1
	probes := s.disk.Tick(s.now, isBusy)
	if probes.Read {
		s.eng.ProbeRead()
	}
	if probes.Sync {
		s.batch.Touch()
		s.turn.whenDurable(func() {})
	}
}

// wakeLeaders wakes this tick's share of the hibernating leaders that can hand over.
func (s *health) wakeLeaders() {
	stride := wakeElections * s.cfg.ElectionTicks
	for i := int(s.ticks % uint64(stride)); i < len(s.sortedPeers); i += stride {
		p := s.sortedPeers[i]
		if !p.hibernation.isHibernating() || !p.group.IsLeader() {
			continue
		}
		canLead := func(m *metapb.Peer) bool {
			return region.IsVoter(m) && s.isHealthier(m) && s.space.canAppend(p, m)
		}
		if slices.ContainsFunc(p.region.GetPeers(), canLead) {
			s.hibernator.wakeLater(p)
		}
	}
}

// report returns this store's health, as the fields of a message.
func (s *health) report() (syncMillis uint32, disk ordealpb.DiskHealth, reachesPD bool) {
	syncMillis, disk = s.disk.Report()
	return syncMillis, disk, s.pd.isInContact()
}

// onReport records the health in a message of another store.
func (s *health) onReport(store uint64, m healthReport) {
	s.disk.OnReport(store, m)
	r := s.reportOf(store)
	if r == nil {
		s.others = append(s.others, reportedHealth{store: store})
		r = &s.others[len(s.others)-1]
	}
	if !r.reachesPD {
		r.reachesPDSince = s.ticks
	}
	r.at = s.ticks
	r.reachesPD = m.GetReachesPd()
}

// reportOf returns the recent report of another store, or nil.
func (s *health) reportOf(store uint64) *reportedHealth {
	for i := range s.others {
		if s.others[i].store == store {
			return &s.others[i]
		}
	}
	return nil
}

// isReportedWithoutPD reports whether another store has recently reported no contact with PD.
func (s *health) isReportedWithoutPD(store uint64) bool {
	r := s.reportOf(store)
	return r != nil && !r.reachesPD
}

// lacksPD reports whether PD has not acknowledged this store's heartbeats for a long time.
func (s *health) lacksPD() bool { return s.pd.unacknowledgedHeartbeats() > pdContactHeartbeats }

// awakeTicks returns the time for which an idle leader must stay awake. Without PD, it needs the
// messages of its followers to learn whether they have PD.
func (s *health) awakeTicks() uint64 {
	if !s.lacksPD() {
		return 0
	}
	return uint64((pdContactHeartbeats+1)*s.cfg.StoreHeartbeatTicks + s.cfg.ElectionTicks)
}

// onHeld wakes a peer whose request waits for PD in vain. Such a request never reaches the Raft
// group, so a hibernating leader would reject all of them and never hand over.
func (s *health) onHeld(p *peer) {
	if s.lacksPD() {
		s.store().markReady(p)
	}
}

// isSlow reports whether this store's disk is much slower than those of the stores that share its
// regions.
func (s *health) isSlow() bool { return s.disk.IsSlow() }

// isHealthier reports whether a member of a region is on a store that would lead it clearly better.
func (s *health) isHealthier(m *metapb.Peer) bool {
	r := s.reportOf(m.GetStoreId())
	switch {
	case r == nil:
		return false
	case s.lacksPD() && r.reachesPD:
		return s.ticks-r.reachesPDSince >= uint64(pdContactHeartbeats*s.cfg.StoreHeartbeatTicks)
	}
	return s.disk.Prefers(r.store) && (r.reachesPD || s.lacksPD())
}

// tickLeader hands p's leadership to a healthier follower, if there is one.
func (s *health) tickLeader(p *peer) {
	if !s.lacksPD() && !s.isSlow() {
		return
	}
	if started := s.membership.handOver(p, s.isHealthier); !started {
		return
	}
	if s.lacksPD() {
		s.store().recordPeerState(p, stateHandedOverWithoutPD)
	} else {
		s.store().recordPeerState(p, stateHandedOverForSlowDisk)
	}
}
