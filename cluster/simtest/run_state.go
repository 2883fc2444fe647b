package simtest

import (
	"time"

	clustersim "ordeal/cluster/sim"
	"ordeal/cluster/simtest/knobs"
	"ordeal/harness"
	"ordeal/internal/xslices"
	"ordeal/nemesis"
	"ordeal/pd/core"
	"ordeal/workloads"
	"ordeal/world"
	"ordeal/world/sim"
)

// runState is the state that all components of a run share. Its methods record violations and
// inspect the cluster, and never advance the simulation.
//
// The fields are set in stages: the knobs by system.Configure; the simulator, the cluster and the
// observer by system.Start; the handle by system.Extend; and the plan by run.revise.
type runState struct {
	// cfg is the run's configuration, with the numbers of stores and replicas filled in.
	cfg Config
	// workload is the one that cfg names.
	workload workloads.Workload
	// knobs holds the settings that the seed has selected.
	knobs knobs.Knobs
	// faultOptions tells the generator of faults what the cluster supports.
	faultOptions nemesis.Options
	// handle advances time, and receives the violations.
	handle *harness.Handle
	// plan holds the run's faults and steps.
	plan nemesis.Plan
	// w is the simulator, whose clock is the run's virtual time.
	w *sim.World
	// cluster is the cluster under test.
	cluster *clustersim.Sim
	// observer receives the cluster's events and checks the invariants.
	observer *observer
	// checkCounts counts the evaluations of each phase check.
	checkCounts map[*check]uint64
	// step is the step that is running on the healed cluster, or nil. Checks run without one, so they
	// cannot disturb the cluster.
	step *currentStep
	// outcome is the reason why the current due check is incomplete or does not apply, or nil.
	outcome error
}

// hasViolation reports whether a violation has been found so far.
// Unlike the harness, it knows at once of the violations of PD's operators; see reportPlacement.
func (rs *runState) hasViolation() bool {
	return rs.handle.Violated() || len(rs.observer.placement.violations) > 0
}

// snapshotTime returns the time that one store needs to send all data once per replica, at its
// maximum rate. This is the worst case, in which one store leads all regions and all other stores
// are new.
func (rs *runState) snapshotTime() time.Duration {
	bytes := xslices.Sum(rs.cluster.PD().Regions(), func(x *core.RegionInfo) uint64 { return x.ApproximateSize })
	return rs.sendTime(bytes)
}

// sendTime is like snapshotTime for the given amount of data.
func (rs *runState) sendTime(bytes uint64) time.Duration {
	s := &rs.knobs.Store
	ticks := bytes * uint64(rs.cfg.Replicas) / uint64(min(s.SnapshotBytesPerTick, s.SnapshotBusyBytesPerTick))
	return time.Duration(ticks) * rs.knobs.Store.TickInterval
}

// findRegion returns the current state of a region and its index, or the zero region and -1.
// The index is the position in key order, by which faults address regions.
func (rs *runState) findRegion(id uint64) (nemesis.Region, int) {
	for i, g := range rs.cluster.Regions() {
		if g.ID == id {
			return g, i
		}
	}
	return nemesis.Region{}, -1
}

// busiestStore returns the store that leads the most regions, or 0 if no region has a leader.
func (rs *runState) busiestStore() (most world.NodeID) {
	leads := map[world.NodeID]int{}
	for _, g := range rs.cluster.Regions() {
		leads[g.Leader]++
		if g.Leader != 0 && (most == 0 || leads[g.Leader] > leads[most]) {
			most = g.Leader
		}
	}
	return most
}

// busiestLeaderRegions returns up to three regions that the busiest store leads, and that would
// still have a quorum without that store.
func (rs *runState) busiestLeaderRegions() []nemesis.Region {
	const (
		regionsMax = 3
		// peersMin is the size of the smallest region that keeps its quorum without one peer.
		peersMin = 3
	)
	busiest := rs.busiestStore()
	if busiest == 0 {
		return nil
	}
	led := xslices.Filter(rs.cluster.Regions(), func(g nemesis.Region) bool {
		return g.Leader == busiest && len(g.Peers) >= peersMin
	})
	return led[:min(len(led), regionsMax)]
}
