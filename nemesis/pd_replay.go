package nemesis

import (
	"time"

	"ordeal/world"
)

var pdReplays = Family{
	Name:      "pd-replay",
	About:     "messages between stores and PD are delayed, duplicated, reordered and replayed",
	weight:    1,
	storesMin: 1,
	needs:     []requirement{needPDFaults},
	generate:  randomPDReplay,
	cause:     maybeRestartFamily,
	heal:      func(_ Fault, _ world.Proc, t Target) (Evidence, error) { return endTamper(t), nil },
	forms: []form{{
		text: "pd-replay late({Reorder:0..100}) duplicate({Duplicate:0..100}) replay({Replay:0..100}) " +
			"within {Delay:1ns..}",
		prototype: pdReplay{},
		about: "reorders, duplicates or replays the given percentages of the messages between stores and " +
			"PD, with delays of up to TIME",
		step: "disturbs the messages between stores and PD, with delays of up to {Delay}[; reorders " +
			"{Reorder}%][; duplicates {Duplicate}%][; replays {Replay}%]",
	}},
}

// pdReplay tampers with the messages between stores and PD. Heartbeats arrive late, twice, out of
// order, or from before the last split, and PD's commands arrive late or twice.
type pdReplay struct{ LinkFault }

// apply starts tampering until the fault is healed.
func (f pdReplay) apply(_ world.Proc, t Target) (Evidence, error) {
	capability[PDFaults](t).Tamper(f.LinkFault)
	return Evidence{}, nil
}

// endTamper stops tampering. HealAll also calls it, so the target may lack the capability.
func endTamper(t Target) Evidence {
	done := callOptional(t, PDFaults.EndTamper)
	return withEffect("%d messages to PD were replayed, %d delayed and %d duplicated",
		done.Replayed, done.Reordered, done.Duplicated).onlyIf(done != LinkEffects{})
}

const (
	// replayMin and replayMax bound the generated message delay.
	replayMin = 10 * time.Millisecond
	replayMax = 3 * time.Second
	// tamperPercentMax bounds each of the generated percentages.
	tamperPercentMax = 50
)

// randomPDReplay chooses the three percentages independently. If all are zero, it duplicates
// messages, so that the fault can have an effect.
func randomPDReplay(g *generator) Fault {
	percent := func() uint64 { return g.between(0, tamperPercentMax) }
	f := LinkFault{Reorder: percent(), Duplicate: percent(), Replay: percent()}
	f.Delay = g.logUniform(replayMin, replayMax)
	if f.Reorder+f.Duplicate+f.Replay == 0 {
		f.Duplicate = tamperPercentMax
	}
	return pdReplay{LinkFault: f}
}

// maybeRestartFamily adds a restart half of the time, because a store that has just started may
// mistake an old message for a response.
func maybeRestartFamily(g *generator, _ Fault) string {
	if g.rng.IntN(2) == 0 {
		return "restart"
	}
	return ""
}
