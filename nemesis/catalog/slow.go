package catalog

import (
	"cmp"
	"slices"
	"time"

	"ordeal/nemesis/fault"
	"ordeal/nemesis/target"
	"ordeal/world"
)

// A server's timeouts are a thousand times as long as a packet or a sync takes in a test, so one part of
// a node never falls behind the others by a timeout. A slowdown has the effect of shorter timeouts,
// without a change of the server.

// The variants of Slowdown.
var (
	SlowPackets = slowVariant("net/slow", "all packets between the nodes are slow", world.SlowPackets, fault.Form{
		Text:  "slow packets {Nodes:nodes} by {By:1ns..1m}",
		Needs: []fault.Requirement{needLinks},
		About: "delays each packet from the nodes to other nodes by up to TIME, and by an eighth of it on " +
			"average. Each connection keeps its order",
		Step: "delays each packet from {Nodes} to other nodes by up to {By}",
	})
	SlowSyncs = slowVariant("disk/slow", "all fsyncs are slow", world.SlowSyncs, fault.Form{
		Text:  "slow syncs {Nodes:nodes} by {By:1ns..1m}",
		Needs: []fault.Requirement{needDisks},
		About: "delays each fsync by up to TIME, and most by much less",
		Step:  "delays each fsync of {Nodes} by up to {By}",
	})
	SlowGoroutines = slowVariant("pause/slow", "the random pauses of goroutines are long", world.SlowGoroutines,
		fault.Form{
			Text:  "slow goroutines {Nodes:nodes} by {By:1ns..1m}",
			Needs: []fault.Requirement{needRandomPauses},
			About: "lets the random pauses of goroutines last up to TIME, instead of 256 ms",
			Step:  "pauses random goroutines of {Nodes} for up to {By}",
		})
)

var (
	// NeedSlowdowns is the requirement of Slowdown.
	NeedSlowdowns    = fault.ProcessOnly(fault.Requires[target.Slowdowns]("slowdowns of processes"))
	needRandomPauses = fault.ProcessOnly(fault.RequiresTrait("random pauses of goroutines, which need -simulated",
		func(t target.Traits) bool { return t.RandomPauses }))
)

func slowVariant(name, about string, part world.SlowPart, m fault.Form) fault.Variant {
	m.Prototype = Slowdown{Part: part}
	return fault.Variant{
		Name:      name,
		About:     about,
		StoresMin: SlowScales[part].storesMin,
		Lasts:     true,
		Needs:     []fault.Requirement{NeedSlowdowns},
		Generate:  func(d *fault.Dice) fault.Fault { return randomSlowdown(d, part) },
		Forms:     []fault.Form{m},
	}
}

// SlowScales holds the bounds of the slowdowns of each part, as divisors of SlowUnit. At the slowest, a request
// of four hops and eight syncs takes about a third of its timeout. Long pauses of goroutines may exceed that
// timeout, because they are rare.
var SlowScales = [...]struct {
	// fastest and slowest bound the generated delays. The first is about the normal speed.
	fastest, Slowest time.Duration
	// mild gives the longest delay with which every system must serve.
	mild      time.Duration
	storesMin int
}{
	world.SlowPackets:    {fastest: 64, mild: 32, Slowest: 4, storesMin: 2},
	world.SlowSyncs:      {fastest: 128, mild: 64, Slowest: 12, storesMin: 1},
	world.SlowGoroutines: {fastest: 6, mild: 4, Slowest: 1, storesMin: 1},
}

// SlowUnit returns the time to which the delays of a part are relative. That is the election time, unless
// each request meets the delays, and has a shorter timeout.
func SlowUnit(t target.Target, part world.SlowPart) time.Duration {
	traits := target.TraitsOf(t)
	election := cmp.Or(traits.Election, target.SimElectionTime)
	if part == world.SlowGoroutines || traits.RequestTimeout == 0 {
		return election
	}
	return min(election, traits.RequestTimeout)
}

// Slowdown adds random delays with a heavy tail to one part of the work of some nodes.
type Slowdown struct {
	Part world.SlowPart
	// Nodes selects the nodes, whether or not they are up.
	Nodes fault.Selector
	// By is the longest delay.
	By time.Duration
}

// IsSlowdown reports whether a fault only makes packets, syncs or goroutines slow. It always takes effect.
func IsSlowdown(f fault.Fault) bool {
	_, ok := f.(Slowdown)
	return ok
}

// Inject slows the nodes down until the fault is healed. The longest delay of all faults applies.
func (f Slowdown) Inject(s *fault.Scope) (fault.Evidence, error) {
	nodes := s.Select(f.Nodes)
	isMild := f.By <= SlowUnit(s.Target, f.Part)/SlowScales[f.Part].mild
	for _, n := range nodes {
		sub := fault.Subject{Kind: world.NodeSlowed, Node: n, Aspect: f.Part}
		set := func(all []time.Duration) error {
			return s.Capability[target.Slowdowns]().SlowDown(n, f.Part, slices.Max(append(all, 0)))
		}
		if err := s.Share(sub, f.By, set, func() {}); err != nil {
			return fault.Evidence{}, err
		}
	}
	s.Amend(func(i *world.Impairment) { i.Mild = isMild })
	s.RecordDelay(world.NodeSlowed, f.By)
	return fault.WithEffect("%s slowed down", s.Names(nodes)), nil
}

func randomSlowdown(d *fault.Dice, part world.SlowPart) Slowdown {
	unit, scale := SlowUnit(d.Options.Target, part), SlowScales[part]
	return Slowdown{Part: part, Nodes: fault.EveryStore, By: d.LogUniform(unit/scale.fastest, unit/scale.Slowest)}
}
