package catalog

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"ordeal/internal/xrand"
	"ordeal/internal/xslices"
	"ordeal/nemesis/fault"
	"ordeal/nemesis/target"
	"ordeal/world"
)

// randomWhen returns a random conditional fault. It does not restrict the condition to one region,
// because a particular region would rarely reach the state in time.
func randomWhen(d *fault.Dice) fault.Fault {
	if d.Options.Supports(NeedServerStates) {
		c := ServerCondition(d, RandomState(d).State)
		return fault.When{Cond: c, Fault: ServerInterruption(d, RoleAt(d, c))}
	}
	f := fault.When{Fault: TriggeredFault(d)}
	points := len(d.Options.CrashPoints)
	if points > 0 && xrand.OneIn(d.Rand, 4) && !fault.ArmsFailpoint(f.Fault) {
		f.Cond = target.Condition{State: d.Options.CrashPoints[d.Rand.IntN(points)], AtFailpoint: true}
		return f
	}
	f.Cond = target.Condition{State: RandomState(d).State}
	if strings.HasPrefix(f.Cond.State, pdStatePrefix) && !xrand.OneIn(d.Rand, 4) {
		f.Fault = Kill{Nodes: d.PDMembers()}
	}
	return f
}

// pdStatePrefix is the prefix of PD's state names. These states involve no store, so their faults
// mostly target PD.
const pdStatePrefix = "pd-"

// causeOfState returns the variant that causes the condition a fault waits for.
func causeOfState(d *fault.Dice, conditional fault.Fault) string {
	f := conditional.(fault.When)
	if f.Cond.AtFailpoint {
		return CauseOfFailpoint(f.Cond.State)
	}
	if f.Cond.State == target.AnyState {
		return RandomState(d).By
	}
	ways := xslices.Filter(d.Options.States, func(s target.TriggerState) bool { return s.State == f.Cond.State })
	return xrand.Pick(d.Rand, ways...).By
}

// TriggeredFault generates the fault to inject when a condition becomes true, usually on a store
// involved in the match.
func TriggeredFault(d *fault.Dice) fault.Fault {
	near := d.Rand.Uint64N(2) // the matched region or the next one, which may be involved
	kill := func() fault.Fault {
		if d.DownMax() == 0 || xrand.OneIn(d.Rand, 8) {
			return Kill{Nodes: fault.EveryStore}
		}
		return Kill{Nodes: relatedStore(d)}
	}
	partition := func() fault.Fault {
		f := Partition{First: relatedStore(d), Second: fault.Rest, Clients: fault.SideBoth}
		f.OneWay = xrand.OneIn(d.Rand, 4)
		f.PD = xrand.Pick(d.Rand, fault.SideOut, fault.SideIn, fault.SideBoth)
		return f
	}
	failpoint := func() fault.Fault {
		if len(d.Options.CrashPoints) == 0 {
			return Kill{Nodes: relatedStore(d)}
		}
		f := CrashAt{Point: xrand.Pick(d.Rand, d.Options.CrashPoints...), Nodes: relatedStore(d)}
		chooseAct(d, &f)
		return f
	}
	return chooseSelected(d,
		fault.Weighted(1, kill),
		fault.Weighted(1, partition),
		fault.Weighted(1, failpoint),
		fault.Weighted(1, func() fault.Fault { return TransferLeader{Region: near, To: d.Ordinal()} }),
		fault.Weighted(1, func() fault.Fault {
			return ConfChange{Kind: RemoveReplica, Region: near, From: d.Ordinal()}
		}),
		fault.Weighted(1, func() fault.Fault { return Split{Region: near} }),
		// Unlike after a kill, the store returns before the others have replaced it as leader.
		fault.Weighted(3, func() fault.Fault { return Restart{Nodes: relatedStore(d), Times: 1 + d.Rand.Uint64N(2)} }),
		fault.Weighted(1, func() fault.Fault { return Merge{Region: 0, Right: xrand.OneIn(d.Rand, 2)} }),
	)
}

// selectedTries is the number of attempts to generate a fault that the user has selected.
const selectedTries = 32

// chooseSelected generates a fault with one of the options. It prefers one that the selection permits.
func chooseSelected(d *fault.Dice, options ...fault.Option[func() fault.Fault]) (f fault.Fault) {
	for range selectedTries {
		f = fault.Choose(d, options...)()
		if fault.IsPermitted(f, d.IsSelected) {
			break
		}
	}
	return f
}

// relatedStore returns a random selector for a store involved in the match. Only a few states
// involve a second region, without which a fault of its leader is skipped.
func relatedStore(d *fault.Dice) fault.Selector {
	kind := fault.Choose(d, fault.Weighted(3, fault.SelectMatchedStore), fault.Weighted(3, fault.SelectItsLeader),
		fault.Weighted(1, fault.SelectOtherLeader))
	return fault.Selector{Kind: kind}
}

// NeedServerStates is met by a real server whose states can trigger faults.
var NeedServerStates = fault.ProcessOnly(fault.RequiresTrait("state-triggered faults",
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

// ServerCondition returns a condition that usually begins with the given state. Each of its states
// may be AnyState instead, because many particular ones cannot occur with a run's settings.
//
// A server's states are observed from the outside, and its vulnerable window follows at an unknown
// distance. Many conditions therefore have a random delay.
func ServerCondition(d *fault.Dice, state string) target.Condition {
	c := target.Condition{State: state}
	if xrand.OneIn(d.Rand, anyStateOdds) {
		c.State = target.AnyState
	}
	if xrand.OneIn(d.Rand, pairOdds) {
		c.Then = target.AnyState
		if xrand.OneIn(d.Rand, 2) {
			c.Then = RandomState(d).State
		}
	}
	if !xrand.OneIn(d.Rand, immediateOdds) {
		c.After = d.LogUniform(time.Millisecond, d.Election()/triggerDelayDivisor)
	}
	return c
}

// RandomState returns one of the target's states, of which there must be at least one.
func RandomState(d *fault.Dice) target.TriggerState {
	return xrand.Pick(d.Rand, d.Options.States...)
}

// RoleAt returns a selector for one of the stores that take part in the last state of a condition.
func RoleAt(d *fault.Dice, c target.Condition) fault.Selector {
	state := cmp.Or(c.Then, c.State)
	hasPeer := func(s target.TriggerState) bool { return s.State == state && s.HasPeer }
	// The leader takes part in most activities, but only the other two are certain to.
	roles := []fault.Option[fault.Selector]{fault.Weighted(4, fault.MatchedStore)}
	if slices.ContainsFunc(d.Options.States, hasPeer) {
		roles = append(roles, fault.Weighted(4, fault.MatchedPeer))
	}
	if d.Options.Supports(fault.NeedLeader) {
		roles = append(roles, fault.Weighted(1, fault.LeaderSelector(0)))
	}
	return fault.Choose(d, roles...)
}

// ServerInterruption generates the fault to inject into a store when a server reaches a state. The
// target need not support it.
func ServerInterruption(d *fault.Dice, store fault.Selector) fault.Fault {
	partition := func() fault.Fault {
		return Partition{First: store, Second: fault.Rest, Clients: fault.SideBoth, OneWay: xrand.OneIn(d.Rand, 2)}
	}
	diskFailure := func() fault.Fault {
		failures := []world.DiskFault{{Fails: true}, {Full: true}, {NoDescriptors: true}}
		return Disk{Nodes: store, DiskFault: xrand.Pick(d.Rand, failures...)}
	}
	command := func() fault.Fault {
		commands := target.Optional(d.Options.Target, target.AdminCommands.AdminCommands)
		if len(commands) == 0 {
			return Pause{Nodes: store}
		}
		return AdminCommand{What: xslices.Nth(commands, d.Ordinal()), Nodes: store}
	}
	return chooseSelected(d,
		// This is more precise than a power loss, which waits for a write.
		fault.Weighted(3, func() fault.Fault { return Kill{Nodes: store, Process: true} }),
		fault.Weighted(1, func() fault.Fault { return Kill{Nodes: store} }),
		fault.Weighted(1, func() fault.Fault { return Kill{Nodes: store, Graceful: true} }),
		fault.Weighted(1, func() fault.Fault { return Pause{Nodes: store} }),
		fault.Weighted(1, partition),
		fault.Weighted(1, func() fault.Fault { return DiskStall(store) }),
		fault.Weighted(1, func() fault.Fault { return TransferLeader{To: d.Ordinal()} }),
		fault.Weighted(1, diskFailure),
		fault.Weighted(1, command),
	)
}

// Conditions declares the syntax of conditions, and lets them take part in episodes as a variant does.
// It belongs to no family and cannot be selected: a conditional fault has the variant of its inner fault.
var Conditions = fault.Variant{
	Name:      fault.ConditionsName,
	About:     "faults triggered by a state of a store or by a failpoint",
	StoresMin: 3,
	AnyStores: NeedServerStates,
	Traits:    fault.NeedsSpareStore,
	Needs:     []fault.Requirement{needStates},
	Generate:  randomWhen,
	Cause:     causeOfState,
	Forms: []fault.Form{{
		Text:      fmt.Sprintf("when {Cond} [until {Until}] within {Within:1ns..%v}: {Fault}", fault.WhenMax),
		Prototype: fault.When{},
		About: "injects FAULT when a store reaches the given state (such as merging) in any region, or, " +
			"with \"at\", the given failpoint. Append region(N) to the state to restrict it to one " +
			"region, `then STATE` to wait for a second state, `skip(N)` to pass over N occurrences of that one, " +
			"and `after TIME` to delay the fault. With `until`, the fault ends early at a further condition",
		Step: "waits for \"{Cond}\", and then {Fault}[, until \"{Until}\"]",
	}, awaitForm},
	Precondition:     func(o fault.Options) bool { return len(o.States) > 0 },
	PreconditionText: "observable states, but there are none",
}

// awaitForm is the form of [Await], which is a condition without a fault.
var awaitForm = fault.Form{
	Text:      fmt.Sprintf("await {State} [on store({Store:1..1000000})] within {Within:1ns..%v}", fault.WhenMax),
	Prototype: Await{},
	Written:   true,
	Traits:    fault.StandsAlone,
	About: "stops the clock of the schedule until a store reaches the state. All later faults and scripted " +
		"calls, and the ends of the active faults, then follow that event at their distance from this entry",
	Step: "waits for \"{State}\"[ on {Store}], and so does all that follows",
}

// Await is an entry that ties the rest of a schedule to an event instead of a time. It injects nothing,
// but stops the clock until the event. If the event does not occur, the entry is skipped, and the
// schedule continues.
type Await struct {
	// State is one of StateWatch.States.
	State string
	// Store, if not 0, is the ID of the store that must reach the state.
	Store uint64
	// Within is the maximum time to wait.
	Within time.Duration
}

// Inject implements fault.Fault. It is the runner that waits.
func (Await) Inject(s *fault.Scope) (fault.Evidence, error) {
	return fault.Evidence{Skipped: "only a schedule can wait"}, nil
}
