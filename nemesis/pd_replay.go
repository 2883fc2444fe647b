package nemesis

import (
	"time"

	"ordeal/world"
)

var pdReplays = Family{
	Name: "pd-replay", About: "reports to the placement driver, and its orders, late, doubled, out of order, and from long ago", Weight: 1,
	storesMin: 1, needs: []Capability{needPDMessages}, draw: drawPDReplay, cause: restartHalf,
	heal: func(_ Fault, _ world.Proc, t Target) (Evidence, error) { return endTamper(t), nil },
	forms: []form{{text: "pd-replay late({Reorder:0..100}) duplicate({Duplicate:0..100}) replay({Replay:0..100}) within {Delay:1ns..}", is: PDReplay{},
		about: "of the messages between stores and PD, so many percent are late and overtaken, come twice, or bring a much older one along. Delays are up to TIME"}},
}

// PDReplay tampers with what stores and PD tell each other: reports that are late, doubled, in the
// wrong order, or older than the last split, and orders that come twice and late.
type PDReplay struct{ LinkFault }

// Apply begins.
func (f PDReplay) Apply(_ world.Proc, t Target) (Evidence, error) {
	capability[PDMessages](t).Tamper(f.LinkFault)
	return Evidence{}, nil
}

// endTamper is the heal of everything as well, where the target may lack the power.
func endTamper(t Target) Evidence {
	done := ask(t, PDMessages.EndTamper)
	if done == (LinkEffects{}) {
		return Evidence{}
	}
	return withEffect("%d old messages reached PD again; %d were delayed, %d duplicated",
		done.Replayed, done.Reordered, done.Duplicated)
}

// replayMin and replayMax bound by how much messages are late.
const replayMin, replayMax = 10 * time.Millisecond, 3 * time.Second

func drawPDReplay(d *generator) Fault {
	percent := func() uint64 { return d.rng.Uint64N(51) }
	t := LinkFault{Reorder: percent(), Duplicate: percent(), Replay: percent()}
	t.Delay = d.logUniform(replayMin, replayMax)
	if t.Reorder+t.Duplicate+t.Replay == 0 {
		t.Duplicate = 50
	}
	return PDReplay{t}
}

// restartHalf has a store restart in half of the cases: one that has just started may take an old message for a
// response.
func restartHalf(d *generator, _ Fault) string {
	if d.rng.IntN(2) == 0 {
		return "restart"
	}
	return ""
}
