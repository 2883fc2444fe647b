package nemesis

import (
	"math/rand/v2"
	"slices"
	"time"
)

// A scenario is a combination of faults that produces a situation which the faults would rarely
// produce independently. Scenarios use their own random stream and are added on top of the other
// faults, so they do not change the rest of the schedule.
type scenario struct {
	// families lists the families that must be enabled.
	families []string
	// weight is the scenario's frequency, relative to the other possible ones.
	weight float64
	// generate returns the faults, all of which end in time.
	generate func(d *generator, at time.Duration) Schedule
}

// scenarios returns all scenarios. Seeds depend on their order. addScenarios falls back on the
// first possible one if a schedule would otherwise be empty.
func scenarios() []scenario {
	return []scenario{
		{families: []string{"delay-messages"}, weight: 4, generate: delayedMessagesScenario},
		{families: []string{"delay-messages", "disk", "when", "restart"}, weight: 2, generate: unsyncedRemovalScenario},
		{families: []string{"disk", "merge"}, weight: 2, generate: slowLeaderMergeScenario},
		{families: []string{"deposed-leader"}, weight: 2, generate: longestLogScenario},
		{families: []string{"disk", "kill"}, weight: 1, generate: crashAfterFailedSync},
		{families: []string{"when", "restart"}, weight: 1, generate: crashBeforeSync},
		{families: []string{"bit-rot", "merge"}, weight: 2, generate: corruptedMergeScenario},
		{families: []string{"when", "restart", "conf-change", "disk"}, weight: 2, generate: removedLeaderScenario},
		{families: []string{"pd-kill", "pd-partition", "pd-leader-transfer"}, weight: 2, generate: pdLeaderChurn},
	}
}

const (
	// scenarioGap is the mean time between scenarios.
	scenarioGap = 2 * time.Second
	// One run in scenarioOdds has no scenarios.
	scenarioOdds = 3
	// expectedScenariosMax bounds the expected number of scenarios.
	expectedScenariosMax = 500
	// scenarioStream separates the scenarios' random stream from that of other faults.
	scenarioStream = 0x5ce9e
)

// isScenarioOnly reports whether a family's faults are generated only in scenarios.
func isScenarioOnly(f Family) bool { return f.Name == delayedMessages.Name }

// addScenarios generates the scenarios that the enabled families allow. others is the number of
// other faults in the schedule.
func (g *generator) addScenarios(enabled []Family, others int) (s Schedule) {
	possible := slices.DeleteFunc(scenarios(), func(c scenario) bool { return !includes(enabled, c.families...) })
	if len(possible) == 0 || g.downMax() == 0 || g.opts.Light || isPaced(g.opts.Target) {
		return nil
	}
	g.rng = rand.New(rand.NewPCG(g.rng.Uint64(), scenarioStream))
	// If the scenarios are all that was requested, the run must have at least one.
	only := !slices.ContainsFunc(enabled, func(f Family) bool { return !isScenarioOnly(f) })
	if !only && g.rng.IntN(scenarioOdds) == 0 {
		return nil
	}
	weights := make([]float64, len(possible))
	for i, c := range possible {
		weights[i] = c.weight
	}
	gap := max(scenarioGap, g.end/expectedScenariosMax)
	for at := g.gap(gap); at < g.end && others+len(s)+entryBatchMax <= generatedMax; at += g.gap(gap) {
		s = append(s, g.generateScenario(possible[g.weightedIndex(weights)], at)...)
	}
	if only && len(s) == 0 {
		s = g.generateScenario(possible[0], 0)
	}
	return s
}

// generateScenario generates all faults of a scenario, or none.
func (g *generator) generateScenario(c scenario, at time.Duration) Schedule {
	was := g.timedEntries
	s := c.generate(g, at)
	for _, e := range s {
		unsupported := g.opts.unsupportedReason(e.Fault) != "" || g.awaitsUnknownState(e.Fault)
		if unsupported || e.end() > g.end || !g.keepsMajority(e) {
			g.timedEntries = was
			return nil
		}
		if e.For > 0 {
			g.timedEntries = append(g.timedEntries, e)
		}
	}
	return s
}

// awaitsUnknownState reports whether f waits for a state that the target never reports.
func (g *generator) awaitsUnknownState(f Fault) bool {
	w, ok := f.(When)
	return ok && g.opts.Target != nil && w.Cond.UnsupportedReason(g.opts.Target) != ""
}

// timedEntry returns an entry for f with a duration between low and high, capped by the remaining
// time.
func (g *generator) timedEntry(at, low, high time.Duration, f Fault) Entry {
	room := max(time.Millisecond, g.end-at-startDelayOf(f))
	return Entry{At: at, For: g.logUniform(min(low, room), min(high, room)), Fault: f}
}

// delayedMessagesScenario generates a delay-messages fault.
func delayedMessagesScenario(d *generator, at time.Duration) Schedule {
	return Schedule{d.timedEntry(at, 50*time.Millisecond, time.Second, randomDelayMessages(d))}
}

// scenarioWait is how long a scenario's conditional faults wait for their condition.
const scenarioWait = 1500 * time.Millisecond

// slowDisks returns an entry that adds a delay to the fsyncs of all stores for at least as long as
// a conditional fault waits, if time allows. That widens the window between a write and its sync.
func (g *generator) slowDisks(at, delay time.Duration) Entry {
	f := Disk{Nodes: everyStore, DiskFault: DiskFault{Slow: delay}}
	return g.timedEntry(at, scenarioWait, 2*scenarioWait, f)
}

// restartWhen returns a fault that waits for a state and then briefly cuts a store's power.
func restartWhen(state string, who SelectorKind) Fault {
	return When{Condition{State: state}, scenarioWait, Restart{Nodes: Selector{Kind: who}, Times: 1}}
}

// unsyncedRemovalScenario crashes a store that is about to notify a peer of its removal but has not
// synced the removal.
func unsyncedRemovalScenario(d *generator, at time.Duration) Schedule {
	slow := d.logUniform(20*time.Millisecond, 100*time.Millisecond)
	return Schedule{
		{At: at, Fault: restartWhen("removal-unsynced", SelectMatchedStore)},
		d.slowDisks(at, slow),
		d.timedEntry(at+time.Millisecond, 500*time.Millisecond, time.Second,
			DelayMessages{What: HeldVotes, Region: d.region(), On: d.ordinal()}),
	}
}

// slowLeaderMergeScenario crashes a leader after its followers have frozen the region for a merge,
// but before its own disk has recorded that.
func slowLeaderMergeScenario(d *generator, at time.Duration) Schedule {
	return Schedule{{At: at, Fault: Merge{Region: d.region(), Right: d.rng.IntN(2) == 0, Race: RaceDisk}}}
}

// longestLogScenario makes a deposed leader campaign with the longest log.
func longestLogScenario(d *generator, at time.Duration) Schedule {
	f := DivergentLog{Region: d.region(), Clients: d.mask(d.opts.Clients), After: deposedTailMax, Campaigns: true}
	return Schedule{d.timedEntry(at, 500*time.Millisecond, 1500*time.Millisecond, f)}
}

// crashAfterFailedSync cuts a store's power after it has restarted from a failed fsync.
func crashAfterFailedSync(d *generator, at time.Duration) Schedule {
	n := d.store()
	disk := Disk{Nodes: n, DiskFault: DiskFault{Fails: true}}
	fails := d.timedEntry(at, 50*time.Millisecond, 500*time.Millisecond, disk)
	crashAt := fails.end() + d.logUniform(10*time.Millisecond, time.Second)
	return Schedule{fails, d.timedEntry(crashAt, 20*time.Millisecond, 300*time.Millisecond, Kill{n})}
}

// crashBeforeSync crashes a store while a response or vote is waiting for its fsync.
func crashBeforeSync(d *generator, at time.Duration) Schedule {
	state := []string{"response-unsynced", "vote-unsynced"}[d.rng.IntN(2)]
	return Schedule{{At: at, Fault: restartWhen(state, SelectMatchedStore)}}
}

// corruptedMergeScenario makes a replica detect corruption while its region is frozen for a merge.
func corruptedMergeScenario(d *generator, at time.Duration) Schedule {
	return Schedule{d.timedEntry(at, 500*time.Millisecond, 1500*time.Millisecond,
		BitRot{Nodes: d.store(), Block: d.ordinal(), Merged: true})}
}

// removedLeaderScenario makes the second of two voters take over leadership while that voter is
// being removed. It does so through a leadership transfer, or by restarting the first voter. Disks
// are slowed to widen the window.
func removedLeaderScenario(d *generator, at time.Duration) Schedule {
	leader := Selector{Kind: SelectItsLeader}
	over := d.pickFault(TransferLeader{}, Restart{Nodes: leader, Times: 1}, Restart{Nodes: leader, Times: 2})
	slow := d.logUniform(10*time.Millisecond, 50*time.Millisecond)
	return Schedule{
		{At: at, Fault: When{Condition{State: "second-voter-removing"}, scenarioWait, over}},
		d.slowDisks(at, slow),
		{At: at + time.Millisecond, Fault: ConfChange{Kind: ShrinkRegion, Region: d.region()}},
	}
}

// pdLeaderChanges is the number of PD leader changes in pdLeaderChurn.
const pdLeaderChanges = 4

// pdLeaderChurn injects PD faults in quick succession, because a single one rarely hits a newly
// elected leader.
func pdLeaderChurn(d *generator, at time.Duration) (s Schedule) {
	for range pdLeaderChanges {
		var e Entry
		switch d.rng.IntN(3) {
		case 0:
			e = Entry{At: at, Fault: TransferPD{To: d.ordinal(), DropRequest: d.rng.IntN(3) == 0}}
		case 1:
			e = d.timedEntry(at, 20*time.Millisecond, 500*time.Millisecond, Kill{d.randomPDSelector(3, 1, 1)})
		default:
			f := pdPartition(d.randomPDSelector(3, 1, 0), d.opts.PDs > 1, d.mask(d.stores))
			e = d.timedEntry(at, 200*time.Millisecond, time.Second, f)
		}
		if !d.fits(e) {
			break
		}
		s = append(s, e)
		at = e.end() + d.logUniform(10*time.Millisecond, 300*time.Millisecond)
	}
	return s
}
