package nemesis

import (
	"time"

	"ordeal/internal/xrand"
	"ordeal/nemesis/target"
	"ordeal/world"
)

// This file generates the conditional faults of real servers. Their states are observed from the
// outside, and the vulnerable moment follows at an unknown distance. Most conditions therefore have
// a random delay.

var needServerStates = processOnly(traitRequirement("state-triggered faults",
	func(t target.Traits) bool { return t.Triggers != nil }))

const (
	// One in anyStateOdds conditions begins with AnyState.
	anyStateOdds = 3
	// One in pairOdds conditions waits for a second state.
	pairOdds = 4
	// One in immediateOdds conditions has no delay. The others have one of up to an election time
	// divided by triggerDelayDivisor.
	immediateOdds       = 2
	triggerDelayDivisor = 16
)

// serverCondition returns a condition that usually begins with the given state. Each of its states
// may be AnyState instead, because many particular ones cannot occur with a run's settings.
func (g *generator) serverCondition(state string) target.Condition {
	c := target.Condition{State: state}
	if xrand.OneIn(g.rng, anyStateOdds) {
		c.State = target.AnyState
	}
	if xrand.OneIn(g.rng, pairOdds) {
		c.Then = target.AnyState
		if xrand.OneIn(g.rng, 2) {
			c.Then = g.randomState().State
		}
	}
	if !xrand.OneIn(g.rng, immediateOdds) {
		c.After = g.logUniform(time.Millisecond, g.election()/triggerDelayDivisor)
	}
	return c
}

// randomState returns one of the target's states, of which there must be at least one.
func (g *generator) randomState() target.TriggerState {
	return g.opts.States[g.rng.IntN(len(g.opts.States))]
}

// serverInterruption generates the fault to inject when a server reaches a state. The target need
// not support it.
func (g *generator) serverInterruption() Fault {
	matched := Selector{Kind: SelectMatchedStore}
	partition := func() Fault {
		return Partition{First: matched, Second: rest, Clients: SideBoth, OneWay: xrand.OneIn(g.rng, 2)}
	}
	diskFailure := func() Fault {
		failure := xrand.Pick(g.rng, world.DiskFault{Fails: true}, world.DiskFault{Full: true}, world.DiskFault{NoDescriptors: true})
		return diskFault{Nodes: matched, DiskFault: failure}
	}
	command := func() Fault {
		commands := callOptional(g.opts.target, target.AdminCommands.AdminCommands)
		if len(commands) == 0 {
			return pauseFault{Nodes: matched}
		}
		return adminCommand{What: nth(commands, g.ordinal()), Nodes: matched}
	}
	return g.chooseSelected(
		// This is more precise than a power loss, which waits for a write.
		weighted(6, func() Fault { return killProcess{Nodes: matched} }),
		weighted(2, func() Fault { return killFault{Nodes: matched} }),
		weighted(2, func() Fault { return stopFault{Nodes: matched} }),
		weighted(1, func() Fault { return pauseFault{Nodes: matched} }),
		weighted(2, partition),
		weighted(1, func() Fault { return diskFault{Nodes: matched, DiskFault: world.DiskFault{Stalls: true}} }),
		weighted(1, func() Fault { return transferLeaderFault{To: g.ordinal()} }),
		weighted(3, diskFailure),
		weighted(2, command),
	)
}

// serverRaces generates one race after another. Each causes a state, and interrupts the server in
// it. For example:
//
//	+1.000s for 0.080s when mentions-compaction after 0.004s within 0.500s: kill matched-store process
//	+1.001s admin-command compact store(2)
func (g *generator) serverRaces(all []Variant, at time.Duration) (s Schedule) {
	// A state must follow the end of its cause within this time.
	reaction := g.election() / 4
	for misses := 0; misses < faultTries && len(s) < g.episodeEntriesMax; {
		state := g.randomState()
		cause := Entry{At: at + time.Millisecond}
		if includes(all, causeVariant(state.By)) {
			cause.Fault = g.cause(state.By)
		}
		if cause.Fault != nil && hasDuration(cause.Fault) {
			cause.For = g.logUniform(g.election()/8, g.election())
		}
		f := When{Cond: g.serverCondition(state.State), Within: cause.For + reaction, Fault: g.serverInterruption()}
		race := Entry{At: at, For: g.randomShortLength(f.Fault), Fault: f}
		if !g.allows(f) || race.end() > g.episodeEnd {
			misses++
			continue
		}
		s = append(s, race)
		if cause.Fault != nil {
			s = append(s, cause)
		}
		at = race.end()
	}
	g.timedEntries = append(g.timedEntries, filter(s, func(e Entry) bool { return e.For > 0 })...)
	return s
}
