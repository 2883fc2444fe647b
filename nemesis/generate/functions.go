package generate

import (
	"math/rand/v2"
	"time"

	"ordeal/nemesis"
	"ordeal/nemesis/catalog"
	"ordeal/nemesis/fault"
	"ordeal/nemesis/target"
	"ordeal/world"
)

// Generated plans cannot know where a server's bug is. A caller that suspects certain functions,
// such as those that a supposed fix has edited, can aim faults at them: pauses widen their races,
// and crashes reveal what they leave unsynced.

const (
	// functionPause lets a request arrive and be served.
	functionPause = 60 * time.Millisecond
	// functionPauseOdds makes a pause hit the second of two operations in a quarter of the calls.
	functionPauseOdds = 2
	// crashInterval is the time between the starts of two waits for a pause.
	crashInterval = 4 * BlackoutDuration
)

// PausesIn returns a schedule that pauses the goroutines in the given functions, on all nodes and
// before every kind of operation, for the given time. The names are those of [world.Site].
func PausesIn(functions []string, duration time.Duration) (s nemesis.Schedule) {
	for _, function := range functions {
		for point := world.AtAllocation; point <= world.AtWake; point++ {
			pause := world.GoroutinePause{
				Site:   world.Site{Function: function},
				Point:  point,
				Length: functionPause,
				Odds:   functionPauseOdds,
			}
			s = append(s, fault.Entry{For: duration,
				Fault: catalog.PauseGoroutine{Nodes: fault.EveryStore, GoroutinePause: pause}})
		}
	}
	return s
}

// CrashesAfterPauses returns a schedule of the given duration that repeatedly cuts the power of a
// node during or soon after its pause by [PausesIn]. The seed chooses the delays. The result is nil
// if the selection is neither empty nor includes kills.
func CrashesAfterPauses(allowed nemesis.Selection, duration time.Duration, seed uint64) (s nemesis.Schedule) {
	if len(allowed) > 0 && !allowed.Has(catalog.Kills) {
		return nil
	}
	rng := rand.New(rand.NewPCG(seed, 0))
	for at := crashInterval; at+crashInterval <= duration; at += crashInterval {
		delay := time.Duration(rng.Int64N(int64(3 * functionPause))).Round(time.Millisecond)
		cond := target.Condition{State: target.GoroutinePaused, After: delay}
		wait := fault.When{Cond: cond, Within: crashInterval,
			Fault: catalog.Kill{Nodes: fault.Selector{Kind: fault.SelectMatchedStore}}}
		s = append(s, fault.Entry{At: at, For: BlackoutDuration, Fault: wait})
	}
	return s
}
