package pdcheck

import (
	"slices"

	"ordeal/cluster/internal/nodeid"
	"ordeal/cluster/simtest/invariants"
	"ordeal/internal/kv/audit"
	"ordeal/internal/kv/engine"
	"ordeal/internal/kv/engine/simdisk"
	"ordeal/pd"
	"ordeal/world"
	"ordeal/world/sim"
)

// stepper runs a single PD member outside of the simulator, so that a model knows the inputs of
// each step. Its disk syncs at once.
type stepper struct {
	*exercise
	cfg  pd.Config
	disk *simdisk.Disk
	// beforeStep receives the inputs of each step. It may be nil.
	beforeStep func([]world.Event)
	// afterStep receives the outputs of each step. Sends includes the messages that wait for a
	// sync.
	afterStep func(*world.Effects)
	// pacer decides after which steps the member is audited.
	pacer audit.Pacer
	// engine is nil until the first start.
	engine *engine.Engine
	member *pd.Member
	now    world.Time
	// timers holds the member's pending timers.
	timers []timer
}

// newStepper returns the stepper of a member with an empty disk.
func newStepper(e *exercise, cfg pd.Config) *stepper {
	cfg.Events = e.Events
	return &stepper{exercise: e, cfg: cfg, disk: simdisk.New()}
}

// restartVariant is the variant of a restart of the member.
const restartVariant = "kill/pd"

// auditWorkPerStep is the average audit.Report.Work per step. It is higher than in a cluster,
// because one step handles a whole round.
const auditWorkPerStep = 64

// timer is a pending timer of the member.
type timer struct {
	at    world.Time
	token uint64
}

// nextRound advances the clock. It starts the member in the first round, and restarts it at random.
func (st *stepper) nextRound() (err error) {
	st.now = st.now.Add(roundTime)
	if st.member == nil {
		return st.restart()
	}
	st.act(restartAction, func() {
		if !st.isCalm() && st.rng.IntN(restartOdds) == 0 && st.Step.Allows(restartVariant) {
			st.Step.Record(st.describe(restartVariant, "kills %s, and restarts it at once", mention(nodeid.PDNode)))
			err = st.restart()
		}
	})
	return err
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
	st.World.Execute(memberNode, func() { st.member, err = pd.New(st.cfg, env, st.engine) })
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
		st.traceInputs(events)
		st.World.Execute(memberNode, func() { st.member.Step(st.now, events, &out) })
		if r := st.pacer.AfterStep(st.member, auditWorkPerStep); r != nil {
			st.Checked(invariants.SelfConsistent)
			if r.Mismatch != nil {
				st.report(invariants.SelfConsistent.Violation("on %s, %s", mention(nodeid.PDNode), r.Mismatch))
			}
		}
		for _, t := range out.Timers {
			st.timers = append(st.timers, timer{at: st.now.Add(t.Delay), token: t.Token})
		}
		events = nil
		for _, b := range out.Barriers {
			out.Sends = append(out.Sends, b.Then...)
			events = append(events, world.Event{Kind: world.EventSynced, Token: b.Token})
		}
		st.traceOutputs(&out)
		st.afterStep(&out)
		if len(events) == 0 {
			return
		}
	}
}

// traceInputs adds the packets that the member receives to the run's trace.
func (st *stepper) traceInputs(events []world.Event) {
	for _, ev := range events {
		switch ev.Kind {
		case world.EventMessage:
			st.World.TraceDelivery(sim.KindMessage, ev.From.Node, memberNode, 0 /* call */, ev.Payload)
		case world.EventRequest:
			st.World.TraceDelivery(sim.KindRequest, ev.From.Node, memberNode, ev.Call, ev.Payload)
		}
	}
}

// traceOutputs adds the member's packets that reach a mock to the run's trace.
func (st *stepper) traceOutputs(out *world.Effects) {
	for _, s := range out.Sends {
		if !st.has(uint64(s.To.Node), unreachable) {
			st.World.TraceDelivery(sim.KindMessage, memberNode, s.To.Node, 0 /* call */, s.Payload)
		}
	}
	for _, r := range out.Replies {
		st.World.TraceDelivery(sim.KindReply, memberNode, r.To.Node, r.Call, r.Payload)
	}
}
