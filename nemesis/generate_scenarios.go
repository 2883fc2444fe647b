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
	weight   float64
	// generate returns the faults, all of which end in time.
	generate func(d *generator, at time.Duration) Schedule
}

func scenarios() []scenario {
	return []scenario{
		{[]string{"delay-messages"}, 4, delayedMessagesScenario},
		{[]string{"delay-messages", "disk", "when", "restart"}, 2, unsyncedRemovalScenario},
		{[]string{"disk", "merge"}, 2, slowLeaderMergeScenario},
		{[]string{"deposed-leader"}, 2, longestLogScenario},
		{[]string{"disk", "kill"}, 1, crashAfterFailedSync},
		{[]string{"when", "restart"}, 1, crashBeforeSync},
		{[]string{"bit-rot", "merge"}, 2, corruptedMergeScenario},
		{[]string{"when", "restart", "conf-change", "disk"}, 2, removedLeaderScenario},
		{[]string{"pd-kill", "pd-partition", "pd-leader-transfer"}, 2, pdLeaderChurn},
	}
}

const (
	// scenarioGap is the mean time between scenarios. One run in scenarioOdds has none.
	scenarioGap  = 2 * time.Second
	scenarioOdds = 3
	// expectedScenariosMax bounds the expected number of scenarios.
	expectedScenariosMax = 500
	// scenarioStream separates the scenarios' random stream from that of other faults.
	scenarioStream = 0x5ce9e
)

// isScenarioOnly reports whether a family's faults are generated only in scenarios.
func isScenarioOnly(f Family) bool { return f.Name == delayedMessages.Name }

// addScenarios generates the scenarios that the enabled families allow. others is the number of other
// faults in the schedule.
func (g *generator) addScenarios(enabled []Family, others int) (s Schedule) {
	possible := slices.DeleteFunc(scenarios(), func(c scenario) bool { return !includes(enabled, c.families...) })
	if len(possible) == 0 || g.downMax() == 0 || g.opts.Light || isPaced(g.opts.Target) {
		return nil
	}
	g.rng = rand.New(rand.NewPCG(g.rng.Uint64(), scenarioStream))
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
		if g.opts.unsupportedReason(e.Fault) != "" || g.awaitsUnknownState(e.Fault) || e.end() > g.end || !g.keepsMajority(e) {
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

// restartWhen returns a fault that waits for a state and then briefly cuts a store's power.
func restartWhen(state string, who SelectorKind) Fault {
	return When{Condition{State: state}, scenarioWait, Restart{Nodes: Selector{Kind: who}, Times: 1}}
}

// unsyncedRemovalScenario crashes a store that is about to notify a peer of its removal but has not synced
// the removal.
func unsyncedRemovalScenario(d *generator, at time.Duration) Schedule {
	slow := d.logUniform(20*time.Millisecond, 100*time.Millisecond)
	return Schedule{
		{At: at, Fault: restartWhen("removal-unsynced", SelectMatchedStore)},
		d.timedEntry(at, scenarioWait, 2*scenarioWait, Disk{NodeSelector{Stores: Selector{Kind: SelectAll}}, DiskFault{Slow: slow}}),
		d.timedEntry(at+time.Millisecond, 500*time.Millisecond, time.Second, DelayMessages{What: HeldVotes, Region: d.region(), On: d.ordinal()}),
	}
}

// slowLeaderMergeScenario crashes a leader after its followers have frozen the region for a merge, but
// before its own disk has recorded that.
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
	fails := d.timedEntry(at, 50*time.Millisecond, 500*time.Millisecond, Disk{NodeSelector{Stores: n}, DiskFault{Fails: true}})
	return Schedule{fails,
		d.timedEntry(fails.end()+d.logUniform(10*time.Millisecond, time.Second), 20*time.Millisecond, 300*time.Millisecond, Kill{n})}
}

// crashBeforeSync crashes a store while a response or vote is waiting for its fsync.
func crashBeforeSync(d *generator, at time.Duration) Schedule {
	return Schedule{{At: at, Fault: restartWhen([]string{"response-unsynced", "vote-unsynced"}[d.rng.IntN(2)], SelectMatchedStore)}}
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
		d.timedEntry(at, scenarioWait, 2*scenarioWait, Disk{NodeSelector{Stores: Selector{Kind: SelectAll}}, DiskFault{Slow: slow}}),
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
			e = d.timedEntry(at, 20*time.Millisecond, 500*time.Millisecond, KillPD{d.randomPDSelector(3, 1, 1)})
		default:
			e = d.timedEntry(at, 200*time.Millisecond, time.Second, PDPartition{Nodes: d.randomPDSelector(3, 1, 0), Members: d.opts.PDs > 1, Stores: d.mask(d.stores)})
		}
		if !d.fits(e) {
			break
		}
		s = append(s, e)
		at = e.end() + d.logUniform(10*time.Millisecond, 300*time.Millisecond)
	}
	return s
}
