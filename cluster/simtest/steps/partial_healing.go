package steps

import (
	"slices"
	"time"

	"ordeal/cluster/invariants"
	"ordeal/cluster/simtest/internal/state"
	"ordeal/harness"
	"ordeal/internal/phrase"
	"ordeal/nemesis"
	"ordeal/world"
)

// CheckHandover is the check that the step partial-healing makes of this store only.
var CheckHandover = state.PhaseCheck("unhealthy store keeps its leaders",
	"A store hands its active leaders over if its disk is much slower than the others', or if it alone "+
		"cannot reach PD.")

const (
	// failoverElections bounds the time until a healthy majority serves, in election timeouts. It covers a
	// handover, an election, and the transfers of the new leader.
	failoverElections = 2 * invariants.LeaderlessMax
	// clientDelayMax is what a client adds to that time. It may wait for several timeouts of its calls, and
	// for the locks of a transaction to expire.
	clientDelayMax = 10 * time.Second
	// The syncs of a slow disk take slowDiskTicks, and at least slowDiskFactor times as long as any others.
	// That is twice what the store requires.
	slowDiskTicks  = 2
	slowDiskFactor = 10
	// handoverHeartbeats is the number of store heartbeats in which a store must notice that it alone has
	// lost PD. It waits for four of its own, and for four of a follower.
	handoverHeartbeats = 12
)

// healPartially performs the step partial-healing.
func (r *Set) healPartially(step *harness.StepRun) error {
	k := r.Knobs
	return step.HealPartially(harness.Availability{
		Limit:     k.Late + k.WakeUpMax() + k.Elections(failoverElections) + clientDelayMax + r.SnapshotTime(),
		SyncDelay: max(k.Ticks(slowDiskTicks), slowDiskFactor*k.Disk.SyncMax),
		Prolonged: true,
		Meanwhile: func(p world.Proc, m *nemesis.Minority, regions []nemesis.Region, suspend func()) error {
			r.checkHandover(p, m, regions)
			if m.Fault != "" && !r.HasViolation() {
				suspend()
				r.Costs.MeasureIdleTraffic("while "+m.Describe().String(), p.Sleep)
			}
			return nil
		},
	})
}

// checkHandover checks that a minority that would be a bad leader gives up the regions that the clients use.
func (r *Set) checkHandover(p world.Proc, m *nemesis.Minority, regions []nemesis.Region) {
	if m.Fault != nemesis.MinoritySlowDisk && m.Fault != nemesis.MinorityWithoutPD {
		return
	}
	k := r.Knobs
	limit := k.Late + k.Elections(failoverElections) + k.Ticks(handoverHeartbeats*k.Store.StoreHeartbeatTicks) +
		r.SnapshotTime()
	in := r.Step.Injector()
	for _, region := range regions {
		r.CountChecks(CheckHandover, 1)
		// Only a store that writes can know that its disk is slow, and only an active leader hands over.
		applied, busy := r.appliedIndex(region.ID), time.Duration(0)
		for end := p.Now().Add(2 * limit); p.Now() < end && !r.HasViolation(); p.Sleep(in.Election) {
			now := in.RegionAt(region.Start)
			if now.ID != region.ID || !slices.Contains(m.Nodes, now.Leader) {
				break
			}
			if next := r.appliedIndex(region.ID); next > applied {
				applied = next
				busy += in.Election
			}
			if busy > limit {
				r.Violate(CheckHandover, "%s has led %s under writes for %v, although only %s",
					phrase.Store(now.Leader), phrase.Region(region.ID), busy, m.Describe())
			}
		}
	}
}

// appliedIndex returns the highest index that a peer of a region has applied.
func (r *Set) appliedIndex(region uint64) (index uint64) {
	for _, p := range r.Cluster.Peers(nil) {
		if p.Region.GetId() == region {
			index = max(index, p.Applied)
		}
	}
	return index
}
