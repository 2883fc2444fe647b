package simtest

import (
	"slices"
	"time"

	"ordeal/cluster/invariants"
	"ordeal/harness"
	"ordeal/nemesis"
	"ordeal/system/store"
	"ordeal/world"
	"ordeal/world/phrase"
)

// Random faults are short and overlap. These phases test the effect of a single long outage of the
// store that leads the most regions.

var (
	checkStallEnds = phaseCheck("store does not recover from a disk stall",
		"A store resumes serving when its disk recovers.").countedAs(checkStalledDisk)
	checkStalledDisk = phaseCheck("leader with a stalled disk is not replaced",
		"Another peer takes over from a leader whose disk is stalled.")
	checkCompaction = phaseCheck("log grows without bound",
		"A log is compacted even while a store is down.")
)

// crashWhileHibernating crashes the busiest store twice, each time while all regions hibernate. The
// invariants check that its followers wake up both times.
func (r *run) crashWhileHibernating() {
	on := r.busiestStore()
	for i := 0; i < 2 && on != 0 && len(r.cluster.Stores()) > 1 && !r.hasViolation(); i++ {
		r.awaitHibernation()
		restart := r.crash(on)
		r.advance(r.knobs.WakeUpMax() + r.Schedule.MessageDelayMax() + 2*progressStep)
		restart()
	}
}

// awaitHibernation waits until all regions hibernate. It gives up after a while, because PD may be
// moving a region.
func (r *run) awaitHibernation() {
	r.poll(10*time.Second, progressStep, func() bool {
		hibernating, peers := r.cluster.CountHibernating()
		return hibernating == peers
	})
}

// stallDisk stalls the busiest store's disk and checks that other stores take over its regions.
func (r *run) stallDisk() {
	led := r.busiestLeaderRegions()
	if len(led) == 0 {
		return
	}
	on, limit := led[0].Leader, r.knobs.Net.Late+r.knobs.Elections(store.DiskStallTimeouts+2*invariants.LeaderlessMax)
	r.countChecks(checkStalledDisk, len(led))
	heal := r.breakDisks(nemesis.DiskFault{Stalls: true}, on)
	r.reportFinding(finding{checkStalledDisk, r.write(1, limit, led...)},
		"the disk of %s has been stalled for %v, and no other store has become leader", phrase.Store(on), limit)
	heal()
	r.settle(checkStallEnds, "after the disk of %s was stalled", phrase.Store(on))
}

// compactWhileDown crashes the busiest store and checks that a region compacts its log without it.
// The store must catch up after it restarts.
func (r *run) compactWhileDown() {
	led := r.busiestLeaderRegions()
	if len(led) == 0 {
		return
	}
	g, entries := led[0], r.knobs.Store.LogEntriesMax
	r.countChecks(checkCompaction, 1)
	restart := r.crash(g.Leader)
	problem := r.forceCompaction(g)
	r.reportFinding(finding{why: problem}, "%s is down, and %s was written to", phrase.Store(g.Leader), phrase.Region(g.ID))
	for _, p := range r.cluster.Peers(nil) {
		if problem.String() == "" && p.Leader && p.Region.GetId() == g.ID && p.Applied > p.Truncated+invariants.LongLogFactor*entries {
			r.violate(checkCompaction, "%s is down, and the log of %s has %d entries instead of %d",
				phrase.Store(g.Leader), phrase.Region(g.ID), p.Applied-p.Truncated, entries)
		}
	}
	restart()
	r.settle(nil, "after %s restarted", phrase.Store(g.Leader))
}

// forceCompaction writes to a region until its log must be compacted even if a follower lags, and
// waits for the compaction. It returns a description of a write that failed, or "".
func (r *run) forceCompaction(g nemesis.Region) phrase.Text {
	problem := r.write(invariants.LongLogFactor*int(r.knobs.Store.LogEntriesMax)+1, harness.RecoveryTimeout, g)
	r.advance(r.knobs.Elections(invariants.CompactMax))
	return problem
}

// busiestStore returns the store that leads the most regions, or 0 if no region has a leader.
func (r *run) busiestStore() (most world.NodeID) {
	leads := map[world.NodeID]int{}
	for _, g := range r.cluster.Regions() {
		if leads[g.Leader]++; g.Leader != 0 && (most == 0 || leads[g.Leader] > leads[most]) {
			most = g.Leader
		}
	}
	return most
}

// busiestLeaderRegions returns up to three regions that the busiest store leads, and that would
// still have a quorum without that store.
func (r *run) busiestLeaderRegions() []nemesis.Region {
	on := r.busiestStore()
	led := slices.DeleteFunc(r.cluster.Regions(), func(g nemesis.Region) bool {
		return on == 0 || g.Leader != on || len(g.Peers) < 3
	})
	return led[:min(len(led), 3)]
}
