package store

import (
	"slices"
	"time"

	"ordeal/internal/proto/metapb"
	"ordeal/internal/proto/ordealpb"
)

// A store can be alive, and still be a bad leader. With a slow disk, it delays every write of its
// regions, although the other replicas are a fast majority. Without PD, it gets no IDs for splits, no
// timestamps and no commands. Raft notices neither, because its heartbeats need no disk and no PD.
//
// Each Raft message therefore reports how long the sender's syncs take, and whether it reaches PD. An
// active leader hands over to a follower that is clearly healthier. A hibernating one does so once it
// wakes.
//
// Leaders do not bounce, because health is relative and ordered. If all disks are slow or PD is down,
// no store is healthier than another. Contact with PD counts first, and the disk only between stores
// that are equal in that. An unhealthy store also reports itself to PD, which then sends it no leaders.

const (
	// syncPeriods is the number of periods in which a disk must have been slow. A period lasts one
	// election timeout, and counts only if the store has waited for a sync in it.
	syncPeriods = 3
	// syncMemoryPeriods is the number of periods without a sync after which the speed of a disk is unknown.
	syncMemoryPeriods = 30
	// slowFactor is how many times longer the syncs of a slow disk take than those of a fast one. They
	// must also take at least a tick.
	slowFactor = 5
	// slowScore is the pdpb.StoreStats.SlowScore of a store whose disk is slow.
	slowScore = 100
	// pdContactHeartbeats is the number of store heartbeats for which a store must have lost or had
	// contact with PD. Stores notice the start and the end of an outage of PD at different times.
	pdContactHeartbeats = 4
	// reportLifetimePeriods is the number of periods after which the report of another store is ignored.
	reportLifetimePeriods = 3
)

// health compares this store's disk and its contact with PD with those of the others.
type health struct {
	*Store
	// waited and syncs are the total wait and the number of the syncs of the current period.
	waited time.Duration `restart:"volatile"`
	syncs  int           `restart:"volatile"`
	// waits holds the mean wait in each of the last syncPeriods periods with syncs, oldest first.
	waits []time.Duration `restart:"volatile"`
	// idlePeriods counts the periods since the last one of them.
	idlePeriods int `restart:"volatile"`
	// others holds the latest reports of the other stores, in no particular order.
	others []reportedHealth `restart:"volatile"`
}

// reportedHealth is the health in the latest message of another store.
type reportedHealth struct {
	store uint64
	// at is the tick at which the message arrived.
	at uint64
	// syncWait is an upper bound of the store's recent mean waits, or 0 if unknown.
	syncWait time.Duration
	// reachesPD is set if the store has contact with PD. All its messages since the tick reachesPDSince
	// have then reported that.
	reachesPD      bool
	reachesPDSince uint64
}

// onSynced records that a barrier has completed after the given wait.
func (s *health) onSynced(wait time.Duration) {
	s.waited += wait
	s.syncs++
}

// tick ends the current period if that is due.
func (s *health) tick() {
	if s.ticks%uint64(s.cfg.ElectionTicks) != 0 {
		return
	}
	lifetime := uint64(reportLifetimePeriods * s.cfg.ElectionTicks)
	s.others = slices.DeleteFunc(s.others, func(r reportedHealth) bool { return s.ticks-r.at > lifetime })
	if s.syncs == 0 {
		if s.idlePeriods++; s.idlePeriods >= syncMemoryPeriods {
			s.waits = nil
		}
		return
	}
	s.waits = append(s.waits, s.waited/time.Duration(s.syncs))
	s.waits = s.waits[max(0, len(s.waits)-syncPeriods):]
	s.waited, s.syncs, s.idlePeriods = 0, 0, 0
}

// report adds this store's health to a message.
func (s *health) report(m *ordealpb.RaftMessage) {
	if len(s.waits) > 0 {
		m.SyncMillis = uint32(slices.Max(s.waits).Milliseconds()) + 1
	}
	m.ReachesPd = s.pd.isInContact()
}

// onReport records the health in a message of another store.
func (s *health) onReport(m *ordealpb.RaftMessage) {
	r := s.reportOf(m.GetFromPeer().GetStoreId())
	if r == nil {
		s.others = append(s.others, reportedHealth{store: m.GetFromPeer().GetStoreId()})
		r = &s.others[len(s.others)-1]
	}
	if !r.reachesPD {
		r.reachesPDSince = s.ticks
	}
	r.at = s.ticks
	r.syncWait = time.Duration(m.GetSyncMillis()) * time.Millisecond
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

// lacksPD reports whether PD has not acknowledged this store's heartbeats for a long time.
func (s *health) lacksPD() bool { return s.pd.unacknowledgedHeartbeats() > pdContactHeartbeats }

// awakeTicks returns the time for which an idle leader must stay awake. Without PD, it needs the messages of
// its followers to learn whether they have PD.
func (s *health) awakeTicks() uint64 {
	if !s.lacksPD() {
		return 0
	}
	return uint64((pdContactHeartbeats+1)*s.cfg.StoreHeartbeatTicks + s.cfg.ElectionTicks)
}

// onHeld wakes a peer whose request waits for PD in vain. Such a request never reaches the Raft group, so
// a hibernating leader would reject all of them and never hand over.
func (s *health) onHeld(p *peer) {
	if s.lacksPD() {
		s.markReady(p)
	}
}

// sustainedWait returns the wait that this store's syncs have reached in each of the last periods, or 0 if
// that is unknown or less than a tick.
func (s *health) sustainedWait() time.Duration {
	if len(s.waits) < syncPeriods || slices.Min(s.waits) < s.cfg.TickInterval {
		return 0
	}
	return slices.Min(s.waits)
}

// hasFasterDisk reports whether another store's disk is much faster than this one's.
func (s *health) hasFasterDisk(r reportedHealth) bool {
	return r.syncWait > 0 && slowFactor*r.syncWait <= s.sustainedWait()
}

// isSlow reports whether the disk of any store that shares a region with this one is much faster.
func (s *health) isSlow() bool { return slices.ContainsFunc(s.others, s.hasFasterDisk) }

// isHealthier reports whether a member of a region is on a store that would lead it clearly better.
func (s *health) isHealthier(m *metapb.Peer) bool {
	r := s.reportOf(m.GetStoreId())
	switch {
	case r == nil:
		return false
	case s.lacksPD() && r.reachesPD:
		return s.ticks-r.reachesPDSince >= uint64(pdContactHeartbeats*s.cfg.StoreHeartbeatTicks)
	}
	return s.hasFasterDisk(*r) && (r.reachesPD || s.lacksPD())
}

// tickLeader hands p's leadership to a healthier follower, if there is one.
func (s *health) tickLeader(p *peer) {
	if !s.lacksPD() && s.sustainedWait() == 0 {
		return
	}
	if started := s.membership.handOver(p, s.isHealthier); !started {
		return
	}
	if s.lacksPD() {
		s.recordPeerState(p, stateHandedOverWithoutPD)
	} else {
		s.recordPeerState(p, stateHandedOverForSlowDisk)
	}
}
