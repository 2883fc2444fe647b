package pdcheck

import (
	"math/rand/v2"
	"slices"

	"ordeal/checker"
	"ordeal/cluster/invariants"
	"ordeal/internal/audit"
	"ordeal/internal/engine"
	"ordeal/internal/engine/simdisk"
	"ordeal/pd"
	"ordeal/world"
)

// stepper runs a single PD member without a simulator. Its disk syncs at once.
type stepper struct {
	cfg  pd.Config
	rng  *rand.Rand
	disk *simdisk.Disk
	// beforeStep receives the inputs of each step. It may be nil.
	beforeStep func([]world.Event)
	// afterStep receives the outputs of each step. Sends includes the messages that wait for a sync.
	afterStep func(*world.Effects)
	// report receives the mismatches that audits of the member find.
	report func(*checker.Violation)
	// pacer decides after which steps the member is audited.
	pacer audit.Pacer
	// engine is nil until the first start.
	engine *engine.Engine
	member *pd.Member
	now    world.Time
	// timers holds the member's pending timers.
	timers []timer
}

// auditWorkPerStep is the average audit.Report.Work per step. It is higher than in a cluster, because
// one step handles a whole round.
const auditWorkPerStep = 64

// timer is a pending timer of the member.
type timer struct {
	at    world.Time
	token uint64
}

// nextRound advances the clock. It starts the member in the first round, and restarts it at random.
func (st *stepper) nextRound() error {
	st.now = st.now.Add(roundTime)
	if st.member == nil || st.rng.IntN(restartOdds) == 0 {
		return st.restart()
	}
	return nil
}

// restart replaces the member with one that knows only what is on the disk.
func (st *stepper) restart() (err error) {
	if st.engine == nil {
		st.engine, err = st.disk.Open()
		if err != nil {
			return err
		}
	}
	env := world.Env{Addr: world.Addr{Node: memberNode}, Rand: st.rng, Nonce: st.rng.Uint64()}
	st.member, err = pd.New(st.cfg, env, st.engine)
	if err != nil {
		return err
	}
	st.timers = nil
	st.step(nil)
	return nil
}

// deliver passes events to the member, with the expired timers at random positions among them.
func (st *stepper) deliver(events []world.Event) {
	var pending []timer
	for _, t := range st.timers {
		if t.at > st.now {
			pending = append(pending, t)
			continue
		}
		position := st.rng.IntN(len(events) + 1)
		events = slices.Insert(events, position, world.Event{Kind: world.EventTimer, Token: t.token})
	}
	st.timers = pending
	st.step(events)
}

// step runs the member until it waits for no sync.
func (st *stepper) step(events []world.Event) {
	for {
		if st.beforeStep != nil {
			st.beforeStep(events)
		}
		var out world.Effects
		st.member.Step(st.now, events, &out)
		if r := st.pacer.AfterStep(st.member, auditWorkPerStep); r != nil && r.Mismatch != nil {
			st.report(invariants.SelfConsistent.Violation("on a PD member with mock peers, %s", r.Mismatch))
		}
		for _, t := range out.Timers {
			st.timers = append(st.timers, timer{at: st.now.Add(t.Delay), token: t.Token})
		}
		events = nil
		for _, b := range out.Barriers {
			out.Sends = append(out.Sends, b.Then...)
			events = append(events, world.Event{Kind: world.EventSynced, Token: b.Token})
		}
		st.afterStep(&out)
		if len(events) == 0 {
			return
		}
	}
}
