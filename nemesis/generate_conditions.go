package nemesis

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"ordeal/internal/xrand"
	"ordeal/internal/xslices"
	"ordeal/nemesis/target"
	"ordeal/world"
)

// conditionsShare bounds the weight of conditions, as a fraction of that of the other variants.
const conditionsShare = 1.0 / 6

// withConditions adds conditions to the variants of a run's episodes, if some of their faults can wait
// for a state of the target.
func (g *generator) withConditions(variants []Variant) []Variant {
	if conditions.Unavailable(g.stores, g.opts) != "" || g.fault(conditions) == nil {
		return variants
	}
	total := 0.0
	for _, weight := range weightsOf(variants) {
		total += weight
	}
	scaled := conditions
	scaled.weight = min(1, total*conditionsShare)
	return append(slices.Clip(variants), scaled)
}

// randomWhen returns a random conditional fault. It does not restrict the condition to one region,
// because a particular region would rarely reach the state in time.
func randomWhen(d *Dice) Fault {
	if d.opts.supports(needServerStates) {
		c := d.serverCondition(d.randomState().State)
		return When{Cond: c, Fault: d.serverInterruption(d.roleAt(c))}
	}
	f := When{Fault: d.triggeredFault()}
	points := len(d.opts.CrashPoints)
	if points > 0 && xrand.OneIn(d.rng, 4) && !armsFailpoint(f.Fault) {
		f.Cond = target.Condition{State: d.opts.CrashPoints[d.rng.IntN(points)], AtFailpoint: true}
		return f
	}
	f.Cond = target.Condition{State: d.randomState().State}
	if strings.HasPrefix(f.Cond.State, pdStatePrefix) && !xrand.OneIn(d.rng, 4) {
		f.Fault = Kill{Nodes: d.pdMembers()}
	}
	return f
}

// pdStatePrefix is the prefix of PD's state names. These states involve no store, so their faults
// mostly target PD.
const pdStatePrefix = "pd-"

// causeOfState returns the variant that causes the condition a fault waits for.
func causeOfState(d *Dice, fault Fault) string {
	f := fault.(When)
	if f.Cond.AtFailpoint {
		return causeOfFailpoint(f.Cond.State)
	}
	if f.Cond.State == target.AnyState {
		return d.randomState().By
	}
	ways := xslices.Filter(d.opts.States, func(s target.TriggerState) bool { return s.State == f.Cond.State })
	return xrand.Pick(d.rng, ways...).By
}

// triggeredFault generates the fault to inject when a condition becomes true, usually on a store
// involved in the match.
func (d *Dice) triggeredFault() Fault {
	near := d.rng.Uint64N(2) // the matched region or the next one, which may be involved
	kill := func() Fault {
		if d.downMax() == 0 || xrand.OneIn(d.rng, 8) {
			return Kill{Nodes: everyStore}
		}
		return Kill{Nodes: d.relatedStore()}
	}
	partition := func() Fault {
		f := Partition{First: d.relatedStore(), Second: rest, Clients: SideBoth}
		f.OneWay = xrand.OneIn(d.rng, 4)
		f.PD = xrand.Pick(d.rng, SideOut, SideIn, SideBoth)
		return f
	}
	failpoint := func() Fault {
		if len(d.opts.CrashPoints) == 0 {
			return Kill{Nodes: d.relatedStore()}
		}
		f := crashAt{Point: xrand.Pick(d.rng, d.opts.CrashPoints...), Nodes: d.relatedStore()}
		d.chooseAct(&f)
		return f
	}
	return d.chooseSelected(
		weighted(1, kill),
		weighted(1, partition),
		weighted(1, failpoint),
		weighted(1, func() Fault { return TransferLeader{Region: near, To: d.ordinal()} }),
		weighted(1, func() Fault { return ConfChange{Kind: RemoveReplica, Region: near, From: d.ordinal()} }),
		weighted(1, func() Fault { return Split{Region: near} }),
		// Unlike after a kill, the store returns before the others have replaced it as leader.
		weighted(3, func() Fault { return restartFault{Nodes: d.relatedStore(), Times: 1 + d.rng.Uint64N(2)} }),
		weighted(1, func() Fault { return Merge{Region: 0, Right: xrand.OneIn(d.rng, 2)} }),
	)
}

// selectedTries is the number of attempts to generate a fault that the user has selected.
const selectedTries = 32

// chooseSelected generates a fault with one of the options. It prefers one that the selection permits.
func (d *Dice) chooseSelected(options ...option[func() Fault]) (f Fault) {
	for range selectedTries {
		f = choose(d, options...)()
		if IsPermitted(f, d.IsSelected) {
			break
		}
	}
	return f
}

// relatedStore returns a random selector for a store involved in the match. Only a few states
// involve a second region, without which a fault of its leader is skipped.
func (d *Dice) relatedStore() Selector {
	kind := choose(d, weighted(3, SelectMatchedStore), weighted(3, SelectItsLeader), weighted(1, SelectOtherLeader))
	return Selector{Kind: kind}
}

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
//
// A server's states are observed from the outside, and its vulnerable window follows at an unknown
// distance. Many conditions therefore have a random delay.
func (d *Dice) serverCondition(state string) target.Condition {
	c := target.Condition{State: state}
	if xrand.OneIn(d.rng, anyStateOdds) {
		c.State = target.AnyState
	}
	if xrand.OneIn(d.rng, pairOdds) {
		c.Then = target.AnyState
		if xrand.OneIn(d.rng, 2) {
			c.Then = d.randomState().State
		}
	}
	if !xrand.OneIn(d.rng, immediateOdds) {
		c.After = d.logUniform(time.Millisecond, d.election()/triggerDelayDivisor)
	}
	return c
}

// randomState returns one of the target's states, of which there must be at least one.
func (d *Dice) randomState() target.TriggerState {
	return xrand.Pick(d.rng, d.opts.States...)
}

// roleAt returns a selector for one of the stores that take part in the last state of a condition.
func (d *Dice) roleAt(c target.Condition) Selector {
	state := cmp.Or(c.Then, c.State)
	hasPeer := func(s target.TriggerState) bool { return s.State == state && s.HasPeer }
	// The leader takes part in most activities, but only the other two are certain to.
	roles := []option[Selector]{weighted(4, matchedStore)}
	if slices.ContainsFunc(d.opts.States, hasPeer) {
		roles = append(roles, weighted(4, matchedPeer))
	}
	if d.opts.supports(needLeader) {
		roles = append(roles, weighted(1, leaderSelector(0)))
	}
	return choose(d, roles...)
}

// serverInterruption generates the fault to inject into a store when a server reaches a state. The
// target need not support it.
func (d *Dice) serverInterruption(store Selector) Fault {
	partition := func() Fault {
		return Partition{First: store, Second: rest, Clients: SideBoth, OneWay: xrand.OneIn(d.rng, 2)}
	}
	diskFailure := func() Fault {
		failures := []world.DiskFault{{Fails: true}, {Full: true}, {NoDescriptors: true}}
		return diskFault{Nodes: store, DiskFault: xrand.Pick(d.rng, failures...)}
	}
	command := func() Fault {
		commands := callOptional(d.opts.target, target.AdminCommands.AdminCommands)
		if len(commands) == 0 {
			return pauseFault{Nodes: store}
		}
		return adminCommand{What: xslices.Nth(commands, d.ordinal()), Nodes: store}
	}
	return d.chooseSelected(
		// This is more precise than a power loss, which waits for a write.
		weighted(3, func() Fault { return Kill{Nodes: store, Process: true} }),
		weighted(1, func() Fault { return Kill{Nodes: store} }),
		weighted(1, func() Fault { return Kill{Nodes: store, Graceful: true} }),
		weighted(1, func() Fault { return pauseFault{Nodes: store} }),
		weighted(1, partition),
		weighted(1, func() Fault { return diskStall(store) }),
		weighted(1, func() Fault { return TransferLeader{To: d.ordinal()} }),
		weighted(1, diskFailure),
		weighted(1, command),
	)
}
