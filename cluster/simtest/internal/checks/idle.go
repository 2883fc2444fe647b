package checks

import (
	"math"
	"time"

	"ordeal/cluster/simtest/internal/state"
	"ordeal/internal/xslices"
	"ordeal/nemesis"
	"ordeal/world"
)

// A quiescent cluster without clients must use almost no resources.

const (
	// idleWindows is the maximum number of time windows in which traffic is measured. Only the
	// quietest window counts, because the others may contain a final compaction or consistency
	// check.
	idleWindows = 50
	// idleCommitWindows is that number for commits. Their bound is 0, so they must also outlast the
	// operators that were still running when the traffic had passed.
	idleCommitWindows = 2 * idleWindows
	// idleWindowTicks is the length of each window.
	idleWindowTicks = 10
	// idleTrafficWindows is the least number of windows in which traffic is measured.
	idleTrafficWindows = 2
)

// MeasureIdle measures the traffic and the disk writes of a cluster without clients.
func (cm *CostMeter) MeasureIdle() {
	cm.MeasureIdleTraffic("without clients", cm.Advance)
	cm.measureIdleCommits("the stores", cm.Cluster.Stores())
	cm.measureIdleCommits("PD", cm.Cluster.PDs())
}

// MeasureIdleTraffic measures the traffic of a cluster without clients, and calls wait to let time
// pass. situation describes the state of the cluster, as in "without clients".
//
// The quietest window counts. While that exceeds a bound and PD has operators, the measurement continues,
// because PD may move a region long after the load has ended, and a snapshot is not idle traffic. If PD
// never stops scheduling, the windows with operators count anyway. Windows in which a client is still
// finishing its operation do not.
func (cm *CostMeter) MeasureIdleTraffic(situation string, wait func(time.Duration)) {
	meter := cm.meterTraffic()
	isClient := func(n nemesis.Node) bool { return n.Role == nemesis.RoleClient }
	clients := xslices.Select(cm.Cluster.Nodes(), isClient, func(n nemesis.Node) world.NodeID { return n.ID })
	idle := 0  // the windows without requests
	quiet := 0 // those of them without operators
	isDecided := func() bool {
		return quiet >= idleTrafficWindows || (idle >= idleTrafficWindows && meter.isWithinBounds())
	}
	for i := 0; i < idleWindows && !isDecided(); i++ {
		started := cm.Observer.Placement.Operators
		running := len(cm.Cluster.PD().Operators())
		before, _ := cm.trafficFrom(clients...)
		wait(cm.Knobs.Ticks(idleWindowTicks))
		meter.EndWindow()
		if after, _ := cm.trafficFrom(clients...); after > before {
			continue
		}
		idle++
		if running == 0 && started == cm.Observer.Placement.Operators {
			quiet++
		}
	}
	if idle > 0 {
		meter.Record(situation)
	}
}

// measureIdleCommits records the disk commits of the nodes in their quietest window. name describes
// the nodes in a violation.
func (cm *CostMeter) measureIdleCommits(name string, nodes []world.NodeID) {
	least := uint64(math.MaxUint64)
	for i := 0; i < idleCommitWindows && least > 0; i++ {
		before := cm.commits(nodes)
		cm.Advance(idleWindowTicks * max(cm.Knobs.Store.TickInterval, cm.Knobs.PD.Tick))
		least = min(least, cm.commits(nodes)-before)
	}
	cm.RecordCost(CostIdle, float64(least), name+" without clients")
}

// commits returns the number of disk commits that the nodes have made so far, durable or not.
func (cm *CostMeter) commits(nodes []world.NodeID) (sum uint64) {
	for _, n := range nodes {
		made, _ := cm.World.Commits(n)
		sum += made
	}
	return sum
}

var checkMemory = state.NewCheck("idle node leaks memory",
	"An idle node holds only its persistent state, bounded histories, and a few records per peer.")

// MeasureMemory checks the memory that is reachable from each node. Background work may hold more
// for a while, so only an excess that persists is a leak.
func (cm *CostMeter) MeasureMemory() {
	cm.CountChecks(checkMemory, 1)
	limit := func() time.Duration { return state.SettleTimeout + cm.SnapshotTime() }
	cm.AwaitResolved(checkMemory, limit, cm.Cluster.FindLeak)
}
