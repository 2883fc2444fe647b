package checks

import (
	"context"
	"fmt"
	"math"
	"time"

	"ordeal/cluster/simtest/internal/state"
	"ordeal/harness"
	"ordeal/internal/engine"
	"ordeal/internal/xslices"
	"ordeal/nemesis/target"
	"ordeal/system/kvclient"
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
// The quietest window counts. While that exceeds a bound and PD has operators, the measurement
// continues, because PD may move a region long after the load has ended, and a snapshot is not idle
// traffic. If PD never stops scheduling, the windows with operators count anyway. A client that is
// still finishing its operation adds traffic, so such a window can only acquit the cluster: the
// measurement continues, and records nothing if there was no other window.
func (cm *CostMeter) MeasureIdleTraffic(situation string, wait func(time.Duration)) {
	meter := cm.meterTraffic()
	isClient := func(n target.Node) bool { return n.Role == target.RoleClient }
	clients := xslices.Select(cm.Cluster.Nodes(), isClient, func(n target.Node) world.NodeID { return n.ID })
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

// Some bugs change no result, such as retrying without backoff or responding to a response. They
// are visible only in the traffic of a cluster without clients, which may have a faulty minority.

// trafficMeter measures traffic in several time windows. For the traffic to stores and to PD, it
// finds the busiest link in the quietest window. Traffic caused by a bug persists in all windows.
type trafficMeter struct {
	// costs receives the results.
	costs *CostMeter
	// began is the start of the current window.
	began world.Time
	// before holds each link's packet count at the start of the window.
	before map[link]uint64
	// toStores is the busiest link between stores in their quietest window so far.
	toStores linkRate
	// toPD is the same for the links from stores to PD.
	toPD linkRate
}

// linkRate is the traffic of one link in one window.
type linkRate struct {
	// rate is in packets per tick and sender. It is infinite until a window has been measured.
	rate float64
	// where describes the link.
	where string
}

// link is one direction of the connection between two nodes.
type link struct{ from, to world.NodeID }

// meterTraffic returns a meter whose first window starts now.
func (cm *CostMeter) meterTraffic() *trafficMeter {
	m := &trafficMeter{
		costs:    cm,
		began:    cm.World.Now(),
		before:   map[link]uint64{},
		toStores: linkRate{rate: math.Inf(1)},
		toPD:     linkRate{rate: math.Inf(1)},
	}
	m.EndWindow() // reads the initial packet counts
	return m
}

// EndWindow ends the current window and starts the next.
// A window shorter than one tick is not measured.
func (m *trafficMeter) EndWindow() {
	cm := m.costs
	ticks := float64(cm.World.Now().Sub(m.began)) / float64(cm.Knobs.Store.TickInterval)
	m.began = cm.World.Now()
	peers := map[world.NodeID]float64{}
	for _, p := range cm.Cluster.Peers(nil) {
		peers[p.Store]++
	}

	// The traffic to PD may grow with the number of peers, whereas that to stores is batched.
	toStores := m.busiestLink(cm.Cluster.Stores(), ticks, nil)
	toPD := m.busiestLink(cm.Cluster.PDs(), ticks, peers)
	if ticks < 1 {
		return
	}
	if toStores.rate < m.toStores.rate {
		m.toStores = toStores
	}
	if toPD.rate < m.toPD.rate {
		m.toPD = toPD
	}
}

// busiestLink returns the busiest link from a store to one of the targets in the window that is
// ending, and resets the packet counts of all those links. ticks is the length of the window. A
// store counts as one sender, plus one for each of the peers that the map lists for it.
func (m *trafficMeter) busiestLink(targets []world.NodeID, ticks float64, peers map[world.NodeID]float64) linkRate {
	var busiest linkRate
	for _, from := range m.costs.Cluster.Stores() {
		senders := 1 + peers[from]
		for _, to := range targets {
			l := link{from: from, to: to}
			sent, _ := m.costs.World.Sent(from, to)
			rate := float64(sent-m.before[l]) / senders / ticks
			m.before[l] = sent
			if rate > busiest.rate {
				busiest = linkRate{rate: rate, where: fmt.Sprintf("from s%d to node %d", from, to)}
			}
		}
	}
	return busiest
}

// isWithinBounds reports whether Record would find no violation. Further windows cannot change
// that.
func (m *trafficMeter) isWithinBounds() bool {
	return m.toStores.rate <= CostPackets.Bound && m.toPD.rate <= CostPDCalls.Bound
}

// Record records the costs, if at least one window was measured. situation describes the state of
// the cluster, as in "without clients".
func (m *trafficMeter) Record(situation string) {
	if !math.IsInf(m.toStores.rate, 1) {
		m.costs.RecordCost(CostPackets, m.toStores.rate, situation+", "+m.toStores.where)
	}
	if !math.IsInf(m.toPD.rate, 1) {
		m.costs.RecordCost(CostPDCalls, m.toPD.rate, situation+", "+m.toPD.where)
	}
}

const (
	// entryOverheadFactor is the space that the WAL needs per byte of the smallest Raft entries.
	entryOverheadFactor = 4
	// reclaimRounds is the number of chances that the stores get to free their space. A round may
	// coincide with a snapshot or a consistency check, whose view keeps old values alive.
	reclaimRounds = 20
)

// MeasureIdleDisks deletes the value that MeasureWrites has overwritten, and records the size of
// the stores' files once they have had the time to free its space. The deletion is repeated in each
// round, so the stores are not entirely idle.
func (cm *CostMeter) MeasureIdleDisks() {
	regions := cm.Cluster.Regions()
	if len(regions) == 0 {
		return
	}
	// The first period may still be busy. The logs are compacted within it, too.
	round := cm.Knobs.Elections(2) + cm.Knobs.Ticks(2*cm.Knobs.Store.ReclaimTicks)
	least := math.Inf(1)
	subject := ""
	for i := 0; i < reclaimRounds && least > CostIdleDisk.Bound; i++ {
		cm.Do("costs", harness.RecoveryTimeout, func(p world.Proc) {
			kv := cm.Cluster.KV(p, kvclient.Leader)
			// If the value stays, it counts as data.
			_ = kv.Delete(context.Background(), cm.ScratchKey(regions[0]))
		})
		cm.Advance(round)
		if ratio, disk := cm.largestIdleDisk(); ratio < least {
			least = ratio
			subject = disk
		}
	}
	cm.RecordCost(CostIdleDisk, least, subject)
}

// largestIdleDisk returns the highest value of CostIdleDisk among the stores, and a description.
func (cm *CostMeter) largestIdleDisk() (largest float64, subject string) {
	// Allow each store an idle Raft log for every region.
	logs := uint64(len(cm.Cluster.Regions())) * cm.Knobs.Store.LogIdleBytes * entryOverheadFactor
	for _, d := range cm.Cluster.Disks() {
		files, pairs := d.Footprint()
		ratio := float64(files) / float64(pairs+logs+engine.SimIdleBytes)
		if ratio > largest {
			largest = ratio
			subject = fmt.Sprintf("%d bytes in files for %d bytes of data", files, pairs)
		}
	}
	return largest, subject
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
