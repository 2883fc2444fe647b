package simtest

import (
	"ordeal/cluster/invariants"
	"ordeal/nemesis"
	"ordeal/system/store"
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

// outages runs the phases that take a store, its disk or some replicas away; see also
// single_voter.go. Each phase heals its fault before it returns.
type outages struct{ script }

// crashWhileHibernating crashes the busiest store twice, each time while all regions hibernate. The
// invariants check that its followers wake up both times.
func (o *outages) crashWhileHibernating() {
	on := o.busiestStore()
	for i := 0; i < 2 && on != 0 && len(o.cluster.Stores()) > 1 && !o.hasViolation(); i++ {
		o.awaitHibernation()
		restart := o.crash(on)
		// Keep the store down for longer than the invariant allows its followers to sleep.
		o.advance(o.knobs.WakeUpMax() + o.Schedule.MessageDelayMax() + 2*progressStep)
		restart()
	}
}

// stallDisk stalls the busiest store's disk and checks that other stores take over its regions.
func (o *outages) stallDisk() {
	led := o.busiestLeaderRegions()
	if len(led) == 0 {
		return
	}
	on := led[0].Leader
	// The store must first notice the stall, and its regions must then elect other leaders.
	limit := o.knobs.Net.Late + o.knobs.Elections(store.DiskStallTimeouts+2*invariants.LeaderlessMax)
	o.countChecks(checkStalledDisk, len(led))
	heal := o.breakDisks(nemesis.DiskFault{Stalls: true}, on)
	o.reportFinding(finding{check: checkStalledDisk, why: o.write(1, limit, led...)},
		"the disk of %s has been stalled for %v, and no other store has become leader", phrase.Store(on), limit)
	heal()
	o.settle(checkStallEnds, "after the disk of %s was stalled", phrase.Store(on))
}

// compactWhileDown crashes the busiest store and checks that a region compacts its log without it.
// The store must catch up after it restarts.
func (o *outages) compactWhileDown() {
	led := o.busiestLeaderRegions()
	if len(led) == 0 {
		return
	}
	g := led[0]
	entries := o.knobs.Store.LogEntriesMax
	o.countChecks(checkCompaction, 1)
	restart := o.crash(g.Leader)
	problem := o.forceCompaction(g)
	o.reportFinding(finding{why: problem}, "%s is down, and %s was written to",
		phrase.Store(g.Leader), phrase.Region(g.ID))
	for _, p := range o.cluster.Peers(nil) {
		tooLong := p.Applied > p.Truncated+invariants.LongLogFactor*entries
		if problem.String() == "" && p.Leader && p.Region.GetId() == g.ID && tooLong {
			o.violate(checkCompaction, "%s is down, and the log of %s has %d entries instead of %d",
				phrase.Store(g.Leader), phrase.Region(g.ID), p.Applied-p.Truncated, entries)
		}
	}
	restart()
	o.settle(nil, "after %s restarted", phrase.Store(g.Leader))
}
