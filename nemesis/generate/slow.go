package generate

import (
	"time"

	"ordeal/internal/xrand"
	"ordeal/internal/xslices"
	"ordeal/nemesis"
	"ordeal/nemesis/catalog"
	"ordeal/nemesis/fault"
	"ordeal/nemesis/target"
	"ordeal/world"
)

func slowsDown(v fault.Variant) bool {
	return v.Name == catalog.SlowPackets.Name || v.Name == catalog.SlowSyncs.Name ||
		v.Name == catalog.SlowGoroutines.Name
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
func (g *generator) slowdowns(enabled []fault.Variant) (s nemesis.Schedule) {
	variants := xslices.Filter(enabled, slowsDown)
	isCertain := len(variants) == len(enabled) // the run has no other faults
	if len(variants) == 0 || !isCertain && (g.Options.Light || xrand.OneIn(g.Rand, fastRunOdds)) {
		return nil
	}
	shortest := max(stretchElectionsMin*g.Election(), g.End/stretchesMax).Truncate(time.Millisecond)
	for at := time.Duration(0); at < g.End; {
		var faults []catalog.Slowdown
		length := shortest
		for _, v := range variants {
			if isCertain || !xrand.OneIn(g.Rand, fastPartOdds) {
				f := v.Generate(g.Dice).(catalog.Slowdown)
				faults = append(faults, f)
				length = max(length, g.stretchOf(f))
			}
		}
		if at+length+shortest/2 > g.End {
			length = g.End - at
		}
		for _, f := range faults {
			s = append(s, fault.Entry{At: at, For: length, Fault: f})
		}
		at += length
	}
	return s
}

// stretchOf returns the length of a stretch in proportion to the delay that a slowdown adds to each request.
func (g *generator) stretchOf(f catalog.Slowdown) time.Duration {
	if f.Part == world.SlowGoroutines {
		return 0 // longer pauses are also rarer
	}
	unit := catalog.SlowUnit(g.Options.Target, f.Part)
	share := target.TimeScale(f.By*catalog.SlowScales[f.Part].Slowest) / target.TimeScale(unit)
	return share.Scale(stretchElectionsMax * g.Election())
}

// termDelayAt estimates the time that the slowdowns at a given time add to a change of leader. That
// takes several packets and syncs in a row, whose delays add up to about the longest one of each.
func (g *generator) termDelayAt(at time.Duration) (delay time.Duration) {
	for _, e := range g.slow {
		if f := e.Fault.(catalog.Slowdown); f.Part != world.SlowGoroutines && e.At <= at && at < e.End() {
			delay += f.By
		}
	}
	return delay
}
