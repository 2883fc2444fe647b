package simtest

import (
	"fmt"
	"math"
	"slices"
	"time"

	"ordeal/internal/event"
	"ordeal/nemesis"
	"ordeal/world"
)

// A cluster at rest that no client uses must cost next to nothing, and still tell PD of its regions.

var checkIdleReports = phaseCheck("an idle region sends no heartbeats to PD",
	"The leader of each region reports to PD once in its interval, also while it hibernates.")

const (
	// idleTicksMax is how long a run waits for all peers to hibernate.
	idleTicksMax = 1000
	// Commits are counted in up to idleWindows of idleWindowTicks each. The quietest counts: the others may hold a last
	// compaction or consistency check.
	idleWindows, idleWindowTicks = 50, 10
	// idleTrafficWindows is how many windows without an operator are measured.
	idleTrafficWindows = 2
	// reportsEvery: one run of so many waits for heartbeats, which takes a minute by default.
	reportsEvery = 3
)

// watchIdle measures what the cluster does without clients.
func (r *run) watchIdle() {
	if !r.cfg.Bounded() {
		return
	}
	if r.knobs.hibernate.ticks > 0 {
		began, awake := r.w.Now(), event.Peer{}
		for end := began.Add(idleTicksMax * r.knobs.tick); r.w.Now() < end; r.advance(progressStep) {
			peers := r.cluster.Peers(nil)
			i := slices.IndexFunc(peers, func(p event.Peer) bool { return !p.Hibernating })
			if i < 0 {
				break
			}
			awake = peers[i]
		}
		r.measured(costAwake, float64(r.w.Now().Sub(began)/r.knobs.tick), fmt.Sprintf("region %d", awake.Region.GetId()))
	}
	r.measureIdleTraffic()
	r.measureIdleCommits(costIdleStores, r.cluster.Stores())
	r.measureIdleCommits(costIdlePD, r.cluster.PDs())
	if r.cfg.draws()%reportsEvery == 0 {
		r.awaitIdleReports()
	}
}

// measureIdleTraffic goes on while PD has operators: it may move a region long after the load has ended, and a snapshot is no
// idle traffic. If PD never stops, the windows count all the same.
func (r *run) measureIdleTraffic() {
	meter := r.meterTraffic()
	for i, quiet := 0, 0; i < idleWindows && quiet < idleTrafficWindows; i++ {
		started, running := r.watch.placement.operators(), len(r.cluster.PD().Operators())
		r.advance(idleWindowTicks * r.knobs.tick)
		if meter.endWindow(); running == 0 && started == r.watch.placement.operators() {
			quiet++
		}
	}
	meter.record(func(t traffic) *Cost { return t.idle })
}

func (r *run) measureIdleCommits(c *Cost, nodes []world.NodeID) {
	least := uint64(math.MaxUint64)
	for i := 0; i < idleWindows && least > 0; i++ {
		before := r.commits(nodes)
		r.advance(idleWindowTicks * max(r.knobs.tick, r.knobs.pdGroup.tick))
		least = min(least, r.commits(nodes)-before)
	}
	r.measured(c, float64(least), "without clients")
}

func (r *run) commits(nodes []world.NodeID) (sum uint64) {
	for _, n := range nodes {
		made, _ := r.w.Commits(n)
		sum += made
	}
	return sum
}

// awaitIdleReports waits until each region has sent a heartbeat to PD.
func (r *run) awaitIdleReports() {
	heard := map[uint64]bool{}
	r.watch.pds.RegionHeartbeat.On(func(e event.RegionReported) { heard[e.Region.GetId()] = true })
	limit := reportsMax * max(time.Duration(r.knobs.hibernate.reportTicks)*r.knobs.tick, regionReportEvery(r.knobs.tick))
	r.countChecks(checkIdleReports, len(r.cluster.Regions()))
	for end := r.w.Now().Add(limit); ; r.advance(idleStep) {
		silent := slices.DeleteFunc(r.cluster.Regions(), func(g nemesis.Region) bool { return heard[g.ID] })
		if len(silent) == 0 {
			return
		}
		if r.w.Now() >= end {
			r.violate(checkIdleReports, "PD has heard nothing of region %d for %v (%s)", silent[0].ID, limit, r.cluster.Describe(silent[0].ID))
			return
		}
	}
}
