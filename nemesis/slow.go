package nemesis

import (
	"cmp"
	"slices"
	"time"

	"ordeal/internal/xrand"
	"ordeal/internal/xslices"
	"ordeal/nemesis/target"
	"ordeal/world"
)

// A server's timeouts are a thousand times as long as a packet or a sync takes in a test, so one part of
// a node never falls behind the others by a timeout. A slowdown has the effect of shorter timeouts,
// without a change of the server.

var (
	slowPackets = slowVariant("net/slow", "all packets between the nodes are slow", world.SlowPackets, form{
		text:  "slow packets {Nodes:nodes} by {By:1ns..1m}",
		needs: []requirement{needLinks},
		about: "delays each packet from the nodes to other nodes by up to TIME, and by an eighth of it on " +
			"average. Each connection keeps its order",
		step: "delays each packet from {Nodes} to other nodes by up to {By}",
	})
	slowSyncs = slowVariant("disk/slow", "all fsyncs are slow", world.SlowSyncs, form{
		text:  "slow syncs {Nodes:nodes} by {By:1ns..1m}",
		needs: []requirement{needDisks},
		about: "delays each fsync by up to TIME, and most by much less",
		step:  "delays each fsync of {Nodes} by up to {By}",
	})
	slowGoroutines = slowVariant("pause/slow", "the random pauses of goroutines are long", world.SlowGoroutines, form{
		text:  "slow goroutines {Nodes:nodes} by {By:1ns..1m}",
		needs: []requirement{needRandomPauses},
		about: "lets the random pauses of goroutines last up to TIME, instead of 256 ms",
		step:  "pauses random goroutines of {Nodes} for up to {By}",
	})
)

var (
	needSlowdowns    = processOnly(requirementOf[target.Slowdowns]("slowdowns of processes"))
	needRandomPauses = processOnly(traitRequirement("random pauses of goroutines, which need -simulated",
		func(t target.Traits) bool { return t.RandomPauses }))
)

func slowVariant(name, about string, part world.SlowPart, m form) Variant {
	m.prototype = slowdown{Part: part}
	return Variant{
		Name:      name,
		About:     about,
		storesMin: slowScales[part].storesMin,
		lasts:     true,
		needs:     []requirement{needSlowdowns},
		generate:  func(d *Dice) Fault { return d.randomSlowdown(part) },
		forms:     []form{m},
	}
}

func (v Variant) slowsDown() bool {
	return v.Name == slowPackets.Name || v.Name == slowSyncs.Name || v.Name == slowGoroutines.Name
}

// slowScales holds the bounds of the slowdowns of each part, as divisors of slowUnit. At the slowest, a request
// of four hops and eight syncs takes about a third of its timeout. Long pauses of goroutines may exceed that
// timeout, because they are rare.
var slowScales = [...]struct {
	// fastest and slowest bound the generated delays. The first is about the normal speed.
	fastest, slowest time.Duration
	// mild gives the longest delay with which every system must serve.
	mild      time.Duration
	storesMin int
}{
	world.SlowPackets:    {fastest: 64, mild: 32, slowest: 4, storesMin: 2},
	world.SlowSyncs:      {fastest: 128, mild: 64, slowest: 12, storesMin: 1},
	world.SlowGoroutines: {fastest: 6, mild: 4, slowest: 1, storesMin: 1},
}

// slowUnit returns the time to which the delays of a part are relative. That is the election time, unless
// each request meets the delays, and has a shorter timeout.
func slowUnit(t target.Target, part world.SlowPart) time.Duration {
	traits := target.TraitsOf(t)
	election := cmp.Or(traits.Election, simElectionTime)
	if part == world.SlowGoroutines || traits.RequestTimeout == 0 {
		return election
	}
	return min(election, traits.RequestTimeout)
}

// slowdown adds random delays with a heavy tail to one part of the work of some nodes.
type slowdown struct {
	Part world.SlowPart
	// Nodes selects the nodes, whether or not they are up.
	Nodes Selector
	// By is the longest delay.
	By time.Duration
}

// IsSlowdown reports whether a fault only makes packets, syncs or goroutines slow. It always takes effect.
func IsSlowdown(f Fault) bool {
	_, ok := f.(slowdown)
	return ok
}

// Inject slows the nodes down until the fault is healed. The longest delay of all faults applies.
func (f slowdown) Inject(s *Scope) (Evidence, error) {
	nodes := s.Select(f.Nodes)
	isMild := f.By <= slowUnit(s.Target, f.Part)/slowScales[f.Part].mild
	for _, n := range nodes {
		sub := subject{kind: world.NodeSlowed, node: n, aspect: f.Part}
		set := func(all []time.Duration) error {
			return s.Capability[target.Slowdowns]().SlowDown(n, f.Part, slices.Max(append(all, 0)))
		}
		if err := s.Share(sub, f.By, set, func() {}); err != nil {
			return Evidence{}, err
		}
	}
	s.Amend(func(i *world.Impairment) { i.Mild = isMild })
	s.RecordDelay(world.NodeSlowed, f.By)
	return withEffect("%s slowed down", s.Names(nodes)), nil
}

func (d *Dice) randomSlowdown(part world.SlowPart) slowdown {
	unit, scale := slowUnit(d.opts.target, part), slowScales[part]
	return slowdown{Part: part, Nodes: everyStore, By: d.logUniform(unit/scale.fastest, unit/scale.slowest)}
}

const (
	// One in fastRunOdds runs has no slowdown. In the others, a part keeps its normal speed in one of
	// fastPartOdds stretches.
	fastRunOdds  = 6
	fastPartOdds = 3
	// stretchElectionsMin and stretchElectionsMax bound the length of a stretch, in election times.
	stretchElectionsMin = 4
	stretchElectionsMax = 8
	// stretchesMax bounds the stretches of a run. It makes those of a very long run longer.
	stretchesMax = 16
)

// slowdowns divides the run into stretches, and chooses the speed of each part in each of them. A slow
// system needs longer for the same number of requests and elections, so its stretches are longer.
func (g *generator) slowdowns(enabled []Variant) (s Schedule) {
	variants := xslices.Filter(enabled, Variant.slowsDown)
	isCertain := len(variants) == len(enabled) // the run has no other faults
	if len(variants) == 0 || !isCertain && (g.opts.Light || xrand.OneIn(g.rng, fastRunOdds)) {
		return nil
	}
	shortest := max(stretchElectionsMin*g.election(), g.end/stretchesMax).Truncate(time.Millisecond)
	for at := time.Duration(0); at < g.end; {
		var faults []slowdown
		length := shortest
		for _, v := range variants {
			if isCertain || !xrand.OneIn(g.rng, fastPartOdds) {
				f := v.generate(g.Dice).(slowdown)
				faults = append(faults, f)
				length = max(length, g.stretchOf(f))
			}
		}
		if at+length+shortest/2 > g.end {
			length = g.end - at
		}
		for _, f := range faults {
			s = append(s, Entry{At: at, For: length, Fault: f})
		}
		at += length
	}
	return s
}

// stretchOf returns the length of a stretch in proportion to the delay that a slowdown adds to each request.
func (g *generator) stretchOf(f slowdown) time.Duration {
	if f.Part == world.SlowGoroutines {
		return 0 // longer pauses are also rarer
	}
	share := timeScale(f.By*slowScales[f.Part].slowest) / timeScale(slowUnit(g.opts.target, f.Part))
	return share.scale(stretchElectionsMax * g.election())
}

// termDelayAt estimates the time that the slowdowns at a given time add to a change of leader. That
// takes several packets and syncs in a row, whose delays add up to about the longest one of each.
func (g *generator) termDelayAt(at time.Duration) (delay time.Duration) {
	for _, e := range g.slow {
		if f := e.Fault.(slowdown); f.Part != world.SlowGoroutines && e.At <= at && at < e.end() {
			delay += f.By
		}
	}
	return delay
}
