package nemesis

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"time"

	"ordeal/internal/xrand"
	"ordeal/nemesis/target"
	"ordeal/world"
)

// blackout returns the power losses of all stores that a run includes whatever its episodes are. All
// stores lose power simultaneously, several times under load and once more after the system has
// recovered from all other faults. The final reads then detect any write that was acknowledged but not
// synced. A single blackout could miss it by luck. If the target has ManyRuns, half of the runs have
// only the last blackout, and the others have none, because it can hide the effects of other faults.
// It is never omitted after a failed sync of a process, whose loss the page cache hides until then.
func (g *generator) blackout(variants []Variant, earlier Schedule) Schedule {
	if !includes(variants, kills.Name) || g.opts.Light {
		return nil
	}
	many := g.opts.supports(needManyRuns)
	hidesLoss := g.opts.supports(needProcesses) &&
		slices.ContainsFunc(earlier, func(e Entry) bool { return failsSyncs(e.Fault) })
	if many && xrand.OneIn(g.rng, 2) && !hidesLoss {
		return nil
	}
	last := g.lastBlackout()
	if many || g.end < earlyBlackoutsPhaseMin {
		return Schedule{last}
	}
	var s Schedule
	for i := range time.Duration(earlyBlackouts) {
		at := (g.end * (i + 1) / (earlyBlackouts + 1)).Truncate(time.Millisecond)
		s = append(s, Entry{At: at, For: blackoutDuration, Fault: last.Fault})
	}
	return append(s, last)
}

// lastBlackout returns the power loss of all stores in the quiet period, which overlaps no other fault.
func (g *generator) lastBlackout() Entry {
	return Entry{At: g.end + g.quiet/2, For: min(blackoutDuration, g.quiet/2), Fault: killFault{Nodes: everyStore}}
}

const (
	// blackoutDuration is the duration of a blackout.
	blackoutDuration = 500 * time.Millisecond
	// Runs whose fault phase lasts at least earlyBlackoutsPhaseMin have earlyBlackouts blackouts
	// before the final one.
	earlyBlackouts         = 3
	earlyBlackoutsPhaseMin = 15 * time.Second
)

// withLeaseFaults devotes the first half of a schedule to leader faults that last longer than a
// lease plus an election. The kinds of fault alternate. Each fault starts while the system is
// healthy, so that clients hold leases at that time. Random faults are rarely long enough or timed
// so well. A single store gets none, because it has no successor.
func (g *generator) withLeaseFaults(variants []Variant, generated Schedule) (s Schedule) {
	if g.opts.Lease == 0 || g.stores == 1 {
		return generated
	}
	leader := g.leader()
	faults := slices.DeleteFunc([]Fault{
		diskFault{Nodes: leader, DiskFault: world.DiskFault{Stalls: true}},
		Partition{First: leader, Second: rest, Clients: SideBoth},
		pauseFault{Nodes: leader},
	}, func(f Fault) bool {
		return g.opts.unsupportedReason(f) != "" || !includes(variants, VariantOf(f))
	})
	lasts := 2*g.opts.Lease + g.election()
	at := g.opts.Lease
	for len(faults) > 0 && at < g.end/2 && at+lasts <= g.end && len(s) < leaseFaultsMax {
		s = append(s, Entry{At: at, For: lasts, Fault: faults[len(s)%len(faults)]})
		at += lasts + 2*g.opts.Lease
	}
	if len(s) == 0 {
		return generated
	}
	// The generated faults resume one lease after the last lease fault has ended.
	return append(s, slices.DeleteFunc(generated, func(e Entry) bool { return e.At < at-g.opts.Lease })...)
}

// leaseFaultsMax bounds the number of lease faults in a long run.
const leaseFaultsMax = 30

// unreliableStream separates the random numbers of WithUnreliableNetwork from others of the same seed.
const unreliableStream = 0x6e6574

// usualNetwork is a data center network with occasional losses.
var usualNetwork = unreliableNet{
	Loss:      onePercent / 10,
	Duplicate: onePercent / 10,
	Reorder:   onePercent,
	Late:      time.Millisecond,
}

const (
	// One in poorNetworkOdds runs has a network with the following bounds instead.
	poorNetworkOdds  = 3
	poorDuplicateMax = 5 * onePercent
	poorReorderMax   = 20 * onePercent
	// poorLateMax lets a duplicate arrive after an election or a snapshot. A run halves it up to
	// poorLateHalvingsMax times.
	poorLateMax         = 4 * time.Second
	poorLateHalvingsMax = 8
	// One in lossyStartOdds runs loses up to startLossMax of the messages at the start.
	lossyStartOdds = 4
)

// WithUnreliableNetwork returns a generated plan with an unreliable network for its whole chaos phase, and
// perhaps for the start of the system. It returns p itself unless net/link is selected and the target
// has [target.Simulator]. The choices depend only on the seed, so the other faults are the same without them.
func (p Plan) WithUnreliableNetwork(seed uint64, selection Selection, duration time.Duration, opts Options) Plan {
	if !selection.permits(usualNetwork) || !opts.supports(needInterception) || duration <= 0 {
		return p
	}
	rng := rand.New(rand.NewPCG(seed, unreliableStream))
	network := usualNetwork
	if xrand.OneIn(rng, poorNetworkOdds) {
		network = unreliableNet{
			Loss:      xrand.Between(rng, 0, mildLossMax),
			Duplicate: xrand.Between(rng, 0, poorDuplicateMax),
			Reorder:   xrand.Between(rng, 0, poorReorderMax),
			Late:      poorLateMax >> xrand.Between(rng, 0, poorLateHalvingsMax),
		}
	}
	p.Schedule = append(Schedule{{For: duration, Fault: network}}, p.Schedule...)

	if opts.LossyStart && xrand.OneIn(rng, lossyStartOdds) {
		network.Loss = max(network.Loss, xrand.Between(rng, 0, startLossMax))
	}
	if opts.LossyStart {
		p.Start = Schedule{{For: startLossTime, Fault: network}}
	}
	return p
}

const (
	// In one of fileCrashOdds runs of a simulated store, crashes fall at any file operation. In most
	// others they fall only at the work on snapshots, which is rare.
	fileCrashOdds = 3
	// One in noFileCrashOdds of those other runs has no such crashes.
	noFileCrashOdds = 6
	// One in processCrashOdds of these faults never cuts the power.
	processCrashOdds = 8
)

// hasSimulatedDisks reports whether the target's stores are no processes. Such a store recovers in no
// time, so that its targeted crashes can overlap any other fault.
func (g *generator) hasSimulatedDisks() bool { return !g.opts.supports(needProcesses) }

// fileCrashes generates crashes at file operations for the whole run. They belong to no episode,
// because the rare operations occur only as a result of other faults.
func (g *generator) fileCrashes(enabled []Variant) Schedule {
	f := g.randomFileCrashes()
	hasManyRegions := len(g.opts.BusyRegions) > 0
	switch {
	case hasFewFamilies(enabled):
		f.Event = target.OnFileOp
	case g.opts.Light || hasManyRegions:
		return nil
	case f.Event == target.OnSnapshot && xrand.OneIn(g.rng, noFileCrashOdds):
		return nil
	}
	return Schedule{{At: 0, For: g.end, Fault: f}}
}

// snapshotFaultsDuring generates crashes and errors at the work on snapshots, if a race adds a replica to a
// region.
func (g *generator) snapshotFaultsDuring(race Schedule) (s Schedule) {
	const addsReplica = changesReplicas | needsSpareStore
	movesData := slices.ContainsFunc(race, func(e Entry) bool { return traitsOf(e.Fault)&addsReplica == addsReplica })
	if !g.hasSimulatedDisks() || !movesData {
		return nil
	}
	length := min(raceElections*g.election(), g.end)
	if includes(g.enabled(), targetedCrashes.Name) {
		f := g.randomFileCrashes()
		f.Event = target.OnSnapshot
		s = append(s, Entry{At: 0, For: length, Fault: f})
	}
	if includes(g.enabled(), fileErrors.Name) {
		s = append(s, Entry{At: 0, For: length, Fault: fileErrorFault{Nodes: everyStore}})
	}
	return s
}

// randomFileCrashes returns a fault that crashes all stores of a simulated system.
func (g *generator) randomFileCrashes() CrashOn {
	f := CrashOn{Event: target.OnSnapshot, Nodes: everyStore, Process: xrand.OneIn(g.rng, processCrashOdds)}
	if xrand.OneIn(g.rng, fileCrashOdds) {
		f.Event = target.OnFileOp
	}
	return f
}

const (
	// interruptionGapDefault is the default of Options.InterruptionGap.
	interruptionGapDefault = 500 * time.Millisecond
	// interruptionSkew is the factor by which a run's mean gap may differ from that option.
	interruptionSkew = 2
	// One run in uninterruptedOdds has no interruptions, unless few variants are enabled.
	uninterruptedOdds = 5
	// interruptionsMax bounds the interruptions of a schedule.
	interruptionsMax = generatedMax / 8
	// interruptionWithin is how long an interruption waits for a call.
	interruptionWithin = 500 * time.Millisecond
	// interruptionWaitMax bounds interruptFault.Wait. It lets short locks expire and old versions
	// be collected.
	interruptionWaitMax = 800 * time.Millisecond
	// One in interruptionWaitOdds interruptions has a wait although it would have an effect without.
	interruptionWaitOdds = 3
	// One in singleKeyOdds splits and merges may hit a call that has a single key.
	singleKeyOdds = 4
)

// interruptions generates the interruptions of clients for the whole run. They belong to no episode:
// they neither block the runner nor stop a store, so they fit every pattern.
func (g *generator) interruptions() (s Schedule) {
	gap := cmp.Or(g.opts.InterruptionGap, interruptionGapDefault)
	gap = g.logUniform(gap/interruptionSkew, gap*interruptionSkew)
	gap = max(gap, 2*g.end/interruptionsMax) // so that they last until the end
	first := min(g.gap(gap), g.end/2).Truncate(time.Millisecond)
	for at := first; at < g.end && len(s) < interruptionsMax; at += g.gap(gap) {
		f := randomInterruption(g).(When)
		f.Within = min(f.Within, g.end-at)
		s = append(s, Entry{At: at, Fault: f})
	}
	return s
}

// randomInterruption returns an interruption at no particular step, because only the target knows which steps
// its clients take.
func randomInterruption(g *generator) Fault {
	f := interruptFault{Call: xrand.Pick(g.rng, holdRequest, holdResponse, loseResponse, lateRequest)}
	events := []clientEvent{noEvent, eventDeadline}
	if !g.opts.Light {
		events = append(events, eventTransfer, eventSplit, eventMerge, eventConfChange)
	}
	events = filter(events, func(e clientEvent) bool { return g.selection.permits(interruptFault{Call: f.Call, Event: e}) })
	f.Event = events[g.rng.IntN(len(events))]
	if f.Event == noEvent || f.Call == lateRequest || xrand.OneIn(g.rng, interruptionWaitOdds) {
		f.Wait = g.logUniform(time.Millisecond, interruptionWaitMax)
	}
	step := target.AnyState
	changesRange := f.Event == eventSplit || f.Event == eventMerge
	if changesRange && !xrand.OneIn(g.rng, singleKeyOdds) {
		step = target.MultiKeyStep
	}
	return When{Cond: target.Condition{State: step, AtClient: true}, Within: interruptionWithin, Fault: f}
}

const (
	// One in rollbackOdds rollouts includes rollbacks, if the system allows them.
	rollbackOdds = 2
	// One in staysMixedOdds rollouts leaves its last store to FinishUpgrade. The mixed cluster must
	// then recover from the faults, and its leaders are switched even if the faults have prevented
	// that. The other rollouts become final during the faults.
	staysMixedOdds = 2
	// If kills are enabled, one in hardEndingOdds steps does not stop its node gracefully, and one
	// in firstStartCrashOdds steps is followed by a crash within firstStartMax, when the new
	// process may still be converting its files.
	hardEndingOdds      = 2
	firstStartCrashOdds = 4
	firstStartMax       = 300 * time.Millisecond
	// switchesMax bounds the leader switches between two steps. Switches are half an election time
	// apart, or restartSwitchElections election times if they restart the leader.
	switchesMax            = 4
	restartSwitchElections = 3
)

// randomUpgrade returns the upgrade of a random store. Generated schedules use rollout instead.
func randomUpgrade(g *generator) Fault { return upgradeFault{Nodes: g.store()} }

// rollout returns a rolling upgrade. Its steps are spread evenly over the run, so that versions are
// mixed for most of it, and leaders move between the versions after each step. variants lists the
// enabled variants.
func (g *generator) rollout(variants []Variant) (s Schedule) {
	steps := g.rolloutSteps()
	staysMixed := g.stores > 1 && g.rng.IntN(staysMixedOdds) == 0
	if staysMixed {
		steps = withoutLastStore(steps)
	}
	slot := g.end / time.Duration(len(steps))
	for i, step := range steps {
		// Each step falls in the second quarter of its slot.
		jitter := time.Duration(g.rng.Float64() * float64(slot/4))
		at := (slot*time.Duration(i) + slot/4 + jitter).Truncate(time.Millisecond)
		crashes := includes(variants, kills.Name)
		if crashes && g.rng.IntN(hardEndingOdds) == 0 {
			step.How = xrand.Pick(g.rng, endProcess, endPower)
		}
		s = append(s, Entry{At: at, Fault: step})
		if crashes && !step.Nodes.selectsPD() && g.rng.IntN(firstStartCrashOdds) == 0 {
			delay := g.logUniform(time.Millisecond, firstStartMax)
			crash := Entry{At: at + delay, For: faultDurationMin, Fault: killFault{step.Nodes}}
			if crash.end() <= g.end && g.keepsMajority(crash) {
				s = append(s, crash)
			}
		}
		if i < len(steps)-1 || staysMixed {
			s = append(s, g.leaderSwitches(at, slot*3/4)...)
		}
	}
	return s
}

// withoutLastStore removes the last step that concerns a store.
func withoutLastStore(steps []upgradeFault) []upgradeFault {
	last := len(steps) - 1
	for steps[last].Nodes.selectsPD() {
		last--
	}
	return slices.Delete(steps, last, last+1)
}

// rolloutSteps upgrades all nodes in a random order. It may interrupt that to roll back some of the
// upgraded nodes, which it then upgrades again.
func (g *generator) rolloutSteps() (steps []upgradeFault) {
	t := g.opts.target
	u := capability[target.Upgrades](t)
	nodes := slices.Clone(u.Versions())
	g.rng.Shuffle(len(nodes), func(i, j int) { nodes[i], nodes[j] = nodes[j], nodes[i] })
	add := func(nodes []target.NodeVersion, rollback bool) {
		for _, n := range nodes {
			steps = append(steps, upgradeFault{Nodes: selectorFor(t, n.Node), Rollback: rollback})
		}
	}
	if !g.opts.supports(needRollbacks) || g.rng.IntN(rollbackOdds) > 0 {
		add(nodes, false)
		return steps
	}
	// turn is the number of nodes that are upgraded before the rollbacks, at least half of those
	// that may be.
	turn := len(nodes)
	if u.Rollbacks() == target.RollbackMixed {
		turn--
	}
	turn -= xrand.Between(g.rng, 0, turn/2)
	early, late := nodes[:turn], nodes[turn:]
	// With RollbackMixed, a node can return only while another of its role has not been upgraded.
	back := filter(early, func(n target.NodeVersion) bool {
		return u.Rollbacks() == target.RollbackAlways ||
			slices.ContainsFunc(late, func(o target.NodeVersion) bool { return o.Role == n.Role })
	})
	if len(back) > 0 {
		back = back[g.rng.IntN(len(back)):]
	}
	add(early, false)
	add(back, true)
	add(slices.Concat(back, late), false)
	return steps
}

// leaderSwitches returns at least one switch within the given time after from, unless the target
// does not support them.
func (g *generator) leaderSwitches(from, within time.Duration) (s Schedule) {
	if g.stores < 2 || g.opts.unsupportedReason(switchLeaders{}) != "" {
		return nil
	}
	gap := g.election() / 2
	if !g.opts.supports(needTransfers) {
		gap = restartSwitchElections * g.election()
	}
	n := min(max(1, within/gap), switchesMax)
	for i := range n {
		at := from + within*(i+1)/(n+1)
		s = append(s, Entry{At: at.Truncate(time.Millisecond), Fault: switchLeaders{To: g.ordinal()}})
	}
	return s
}
