package simtest

import (
	"math"
	"slices"
	"time"

	"ordeal/cluster/simtest/knobs"
	"ordeal/internal/event"
	"ordeal/nemesis"
	"ordeal/world"
	"ordeal/world/phrase"
)

// A quiescent cluster without clients must use almost no resources, yet still report its regions to
// PD.

var checkIdleReports = phaseCheck("idle region sends no heartbeats to PD",
	"Each region's leader reports to PD once per interval, even while it hibernates.")

const (
	// idleTicksMax is the number of ticks that a run waits for all peers to hibernate.
	idleTicksMax = 1000
	// Commits are counted in several time windows. idleWindows is the maximum number of windows,
	// and idleWindowTicks is the length of each. Only the quietest window counts, because the
	// others may contain a final compaction or consistency check.
	idleWindows, idleWindowTicks = 50, 10
	// idleTrafficWindows is the number of operator-free windows that are measured.
	idleTrafficWindows = 2
)

var checkHibernation = phaseCheck("idle regions do not hibernate", "An idle region needs no ticks.")

// HibernationSample counts the hibernating peers on running stores at one point of a run.
type HibernationSample struct {
	// When is SampleStart, SampleChaos or SampleEnd.
	When        string `json:"when"`
	Hibernating int    `json:"hibernating"`
	Peers       int    `json:"peers"`
}

// These are the points at which hibernation is sampled: before the workload and faults start, after
// both have ended, and at the end of the run.
const (
	SampleStart = "start"
	SampleChaos = "chaos"
	SampleEnd   = "end"
)

const (
	// hibernateTimeout is the virtual time that thousands of idle regions may take to hibernate.
	hibernateTimeout = 60 * time.Second
	// hibernatePct is the percentage of peers that must hibernate by then. The remainder allows for
	// regions that PD is moving.
	hibernatePct = 90
)

// sampleHibernation records a HibernationSample.
func (r *run) sampleHibernation(when string) {
	hibernating, peers := r.cluster.CountHibernating()
	r.hibernationSamples = append(r.hibernationSamples, HibernationSample{When: when, Hibernating: hibernating, Peers: peers})
}

// awaitMostHibernate waits until most regions hibernate, if the cluster has too many regions to
// keep them all awake. In such a cluster, hibernation is as essential as correctness.
func (r *run) awaitMostHibernate(when string) {
	if r.cfg.Regions > knobs.ManyRegions {
		var hibernating, peers int
		enough := func() bool {
			hibernating, peers = r.cluster.CountHibernating()
			return hibernating*100 >= peers*hibernatePct
		}
		if r.countChecks(checkHibernation, 1); !r.poll(hibernateTimeout, progressStep, enough) {
			r.violate(checkHibernation, "only %d of %d peers hibernate after %v of idleness (%s)", hibernating, peers, hibernateTimeout, when)
		}
	}
	r.sampleHibernation(when)
}

// awaitAllHibernate checks that all peers hibernate.
func (r *run) awaitAllHibernate() {
	var awake []event.Peer
	if r.countChecks(checkHibernation, 1); !r.poll(r.knobs.Ticks(idleTicksMax), progressStep, func() bool {
		awake = slices.DeleteFunc(r.cluster.Peers(nil), func(p event.Peer) bool { return p.Hibernating })
		return len(awake) == 0
	}) {
		r.violate(checkHibernation, "%s is awake after %d idle ticks", phrase.Region(awake[0].Region.GetId()), idleTicksMax)
	}
}

// measureIdle measures the traffic and the disk writes of a cluster without clients.
func (r *run) measureIdle() {
	r.measureIdleTraffic()
	r.measureIdleCommits("the stores", r.cluster.Stores())
	r.measureIdleCommits("PD", r.cluster.PDs())
}

// measureIdleTraffic measures idle traffic. It keeps measuring while PD has operators, because PD
// may move a region long after the load has ended, and a snapshot is not idle traffic. If PD never
// stops scheduling, the windows with operators count anyway.
func (r *run) measureIdleTraffic() {
	meter := r.meterTraffic()
	for i, quiet := 0, 0; i < idleWindows && quiet < idleTrafficWindows; i++ {
		started, running := r.observer.placement.operators, len(r.cluster.PD().Operators())
		r.advance(r.knobs.Ticks(idleWindowTicks))
		if meter.endWindow(); running == 0 && started == r.observer.placement.operators {
			quiet++
		}
	}
	meter.record("without clients")
}

func (r *run) measureIdleCommits(name string, nodes []world.NodeID) {
	least := uint64(math.MaxUint64)
	for i := 0; i < idleWindows && least > 0; i++ {
		before := r.commits(nodes)
		r.advance(idleWindowTicks * max(r.knobs.Store.TickInterval, r.knobs.PD.Tick))
		least = min(least, r.commits(nodes)-before)
	}
	r.recordCost(costIdle, float64(least), name+" without clients")
}

func (r *run) commits(nodes []world.NodeID) (sum uint64) {
	for _, n := range nodes {
		made, _ := r.w.Commits(n)
		sum += made
	}
	return sum
}

var checkMemory = phaseCheck("idle node leaks memory",
	"An idle node holds only its persistent state, bounded histories, and a few records per peer.")

// measureMemory checks the memory that is reachable from each node. Background work may hold more
// for a while, so only an excess that persists is a leak.
func (r *run) measureMemory() {
	r.countChecks(checkMemory, 1)
	r.awaitResolved(checkMemory, func() time.Duration { return settleTimeout + r.snapshotTime() }, r.cluster.FindLeak)
}

// awaitIdleReports waits until each region has sent a heartbeat to PD.
func (r *run) awaitIdleReports() {
	reported := map[uint64]bool{}
	r.observer.pds.RegionHeartbeat.On(func(e event.RegionReported) { reported[e.Region.GetId()] = true })
	limit := knobs.ReportsMax * r.knobs.Ticks(max(r.knobs.Store.HibernateReportTicks, r.knobs.Store.RegionHeartbeatTicks))
	r.countChecks(checkIdleReports, len(r.cluster.Regions()))
	var silent []nemesis.Region
	if !r.poll(limit, idlePollInterval, func() bool {
		silent = slices.DeleteFunc(r.cluster.Regions(), func(g nemesis.Region) bool { return reported[g.ID] })
		return len(silent) == 0
	}) {
		id := silent[0].ID
		r.violate(checkIdleReports, "PD has received no heartbeat from %s for %v (%s)", phrase.Region(id), limit, r.cluster.Describe(id))
	}
}
