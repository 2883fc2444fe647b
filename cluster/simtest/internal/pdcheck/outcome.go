package pdcheck

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"ordeal/checker"
	"ordeal/internal/kv/proto/metapb"
	"ordeal/internal/xslices"
	"ordeal/pd/core"
	"ordeal/pd/schedule"
)

// Checks that only forbid would pass a PD that does nothing. Each exercise therefore ends with a calm,
// in which PD must reach a state without work. How and how soon it gets there is a matter of policy.

const (
	// calmMax is the longest calm. PD usually needs a few seconds, so this outlasts any backoff.
	calmMax = 10 * time.Minute
	// idleMin is the time without work or operators that ends a calm.
	idleMin = 10 * roundTime
)

// convergingKinds lists the checkers and schedulers that keep running in a calm. Others may never run
// out of work. That includes split and merge, since the mocks keep their number of regions.
var convergingKinds = []schedule.Kind{
	schedule.KindJointState, schedule.KindReplica, schedule.KindIsolation,
	schedule.KindBalanceRegion, schedule.KindBalanceLeader, schedule.KindHotRegion,
}

// outcomeCheck follows a calm. The zero value is ready to use.
type outcomeCheck struct {
	// elapsed is the length of the calm so far, and idle that of its last part without work.
	elapsed, idle time.Duration
}

// isFinal is called after each round of the calm, and reports whether that has ended. It reports a
// violation if PD still has work after calmMax. mute lists the regions that have no leader to report them.
func (c *outcomeCheck) isFinal(l *leader, mute []uint64) bool {
	c.elapsed += roundTime
	c.idle += roundTime
	property, work := l.remainingWork(mute)
	if work == "" {
		// PD cannot know of its work before a lost store is down.
		isUndecided := func(s core.StoreInfo) bool { return s.State == core.StoreDisconnected }
		return c.idle >= idleMin && !slices.ContainsFunc(l.view, isUndecided)
	}
	c.idle = 0
	if c.elapsed < calmMax {
		return false
	}
	l.verify(property, work, "PD has work left in a cluster that has been calm for %v", calmMax)
	return true
}

// remainingWork describes the most urgent work that PD has yet to do, and returns the property that
// demands it. The description is "" if there is none. PD can do nothing for a mute region, whose last
// report may even be outdated.
func (l *leader) remainingWork(mute []uint64) (checker.Property, string) {
	roomy := l.roomyStores()
	for _, r := range l.byStart.Values() {
		if slices.Contains(mute, r.GetId()) {
			continue
		}
		if work := cmp.Or(l.missingRepair(r, roomy), l.missingIsolation(r, roomy)); work != "" {
			return Repair, fmt.Sprintf("%s, in %s", work, r)
		}
		if work := l.missingRelief(r, roomy); work != "" {
			return Space, fmt.Sprintf("%s, in %s", work, r)
		}
	}
	if work := l.missingTombstone(); work != "" {
		return Repair, work
	}
	for _, op := range l.running {
		if !slices.Contains(mute, op.Region) {
			return Convergence, fmt.Sprintf("it is running the operator %s", op)
		}
	}
	return Convergence, ""
}

// roomyStores returns the stores that are up, and would stay half empty even with a peer of every
// region. No reserve of space is a reason to avoid them.
func (l *leader) roomyStores() []uint64 {
	total := xslices.Sum(l.byStart.Values(), func(r *regionState) uint64 { return r.size })
	isRoomy := func(s core.StoreInfo) bool {
		stats := l.store(s.ID()).stats
		return s.State == core.StoreUp && stats.GetAvailable() >= total+stats.GetCapacity()/2
	}
	return xslices.Select(l.view, isRoomy, func(s core.StoreInfo) uint64 { return s.ID() })
}

// missingRepair describes a defect of r, or returns "". A region without a live leader and a healthy
// quorum, or in a cluster with too few roomy stores, may keep its defects.
func (l *leader) missingRepair(r *regionState, roomy []uint64) string {
	hasLeader := l.info(r.heartbeat.GetLeader().GetStoreId()).Alive
	if !hasLeader || l.tolerance(r, r.GetPeers()) < 0 || len(roomy) < l.cfg.Replicas {
		return ""
	}
	for _, p := range r.GetPeers() {
		switch {
		case !l.keepsPeers(p.GetStoreId()):
			return fmt.Sprintf("the peer on s%d must leave its store", p.GetStoreId())
		case p.GetRole() != metapb.PeerRole_Voter:
			return fmt.Sprintf("the peer on s%d has the role %s", p.GetStoreId(), p.GetRole())
		}
	}
	return difference("the number of peers", len(r.GetPeers()), l.cfg.Replicas)
}

// missingIsolation describes a move that would isolate the peers of r better, or returns "".
func (l *leader) missingIsolation(r *regionState, roomy []uint64) string {
	if !l.runs(schedule.KindIsolation) || len(l.rules.LocationLabels) == 0 {
		return ""
	}
	for _, p := range r.GetPeers() {
		if to := l.findTarget(r, p.GetStoreId(), roomy, 1 /* gainMin */); to != 0 {
			return fmt.Sprintf("the peer on s%d would be better isolated on s%d", p.GetStoreId(), to)
		}
	}
	return ""
}

// missingRelief describes a move of a peer of r off a store without any space, or returns "".
func (l *leader) missingRelief(r *regionState, roomy []uint64) string {
	for _, p := range r.GetPeers() {
		from := p.GetStoreId()
		stats := l.store(from).stats
		isFull := l.isUp(from) && stats.GetCapacity() > 0 && stats.GetAvailable() == 0
		if !isFull || !l.runs(schedule.KindBalanceRegion) {
			continue
		}
		if to := l.findTarget(r, from, roomy, 0 /* gainMin */); to != 0 {
			return fmt.Sprintf("the peer on the full s%d can move to s%d", from, to)
		}
	}
	return ""
}

// findTarget returns one of the roomy stores that can take r's peer on the store from, with an
// isolationGain of at least gainMin. It returns 0 if there is none, or if r needs a repair first.
func (l *leader) findTarget(r *regionState, from uint64, roomy []uint64, gainMin int) uint64 {
	if len(r.GetPeers()) != l.cfg.Replicas || !l.allHealthy(r) {
		return 0
	}
	return xslices.Find(roomy, func(to uint64) bool {
		after := replaced(r, []uint64{from}, []*metapb.Peer{{StoreId: to}})
		return r.peerOn(to) == nil && l.isolationGain(r, after) >= gainMin
	})
}

// missingTombstone describes an offline store that is known to be empty, or returns "".
func (l *leader) missingTombstone() string {
	for i := range l.view {
		s := l.store(l.view[i].ID())
		if s.admin != metapb.StoreState_Offline || s.peers.count > 0 {
			continue
		}
		if _, found := l.firstUnreported(s.adminSince); !found {
			return fmt.Sprintf("the offline s%d has no peers, but is no tombstone", l.view[i].ID())
		}
	}
	return ""
}
