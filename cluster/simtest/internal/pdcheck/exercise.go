package pdcheck

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"ordeal/checker"
	"ordeal/cluster/internal/nodeid"
	"ordeal/harness"
	"ordeal/internal/kv/event"
	"ordeal/internal/phrase"
	"ordeal/internal/xrand"
	"ordeal/pd"
	"ordeal/pd/core"
	"ordeal/pd/schedule"
	"ordeal/world"
	"ordeal/world/sim"
)

const (
	// rounds is the length of an exercise before its calm. In each round, the mock cluster changes,
	// sends its heartbeats, and executes PD's commands.
	rounds = 120
	// roundTime is the time between two rounds on PD's clock.
	roundTime = 200 * time.Millisecond
	// One in restartOdds rounds restarts PD.
	restartOdds = 40
	// memberNode is the node of the only real PD member.
	memberNode = 100
	// adminNode is the sender of the administrator's requests.
	adminNode = nodeid.SetupNode
)

// The actions of a round. Action a of round r has the number r*actionsPerRound + a.
const (
	restartAction = iota
	requestAction
	// changeAction is the first of at most changesPerRoundMax changes of the mocks.
	changeAction
	// overtakeAction is the first of the changes that overtake a command of PD.
	overtakeAction     = changeAction + changesPerRoundMax
	changesPerRoundMax = 3
	actionsPerRound    = 10
)

// Env connects an exercise to its run.
type Env struct {
	// Proc performs the exercise.
	Proc world.Proc
	// World traces the messages of PD.
	World *sim.World
	// Step supplies the random numbers, and selects and records the actions and faults.
	Step *harness.StepRun
	// Events receives the events of PD. No other PD may use it.
	Events *pd.Events
	// Checked counts one evaluation of each property.
	Checked func(...checker.Property)
}

// fault is a kind of fault of a mock.
type fault struct {
	// variant is the variant of package nemesis that has the same effect on a real node, or "" for
	// a state that a node reaches without any fault.
	variant string
	// impairs is the effect on the node in the record of faults, or "" if variant is "".
	impairs world.ImpairmentKind
	// text describes the fault, and has one verb for the node.
	text string
}

// activeFault is a fault that a node has now.
type activeFault struct {
	*fault
	node world.NodeID
	// until is the round in which the fault ends.
	until int
	// end completes the fault's record.
	end func(checker.Outcome, string)
}

// exercise is the state that a PD member and its mocks share.
type exercise struct {
	Env
	// round counts the rounds so far.
	round int
	// action is the number of the current action, or 0.
	action int
	// rng supplies the random numbers of the current action, or of the round between actions.
	// Omitting an action thus leaves the choices of the others unchanged.
	rng *rand.Rand
	// active holds at most one fault of each node.
	active []activeFault
	// notes lists the actions that are not faults.
	notes []world.FaultRecord
	// violation is the first wrong decision, or nil.
	violation *checker.Violation
}

// newExercise returns an exercise before its first round.
func newExercise(env Env) *exercise {
	e := &exercise{Env: env, rng: env.Step.Rand(0)}
	env.Step.RecordLater(func() []world.FaultRecord { return e.notes })
	return e
}

// report records a wrong decision.
func (e *exercise) report(v *checker.Violation) { e.violation = cmp.Or(e.violation, v) }

// run starts the member, and calls play in each round until play is done, or until the first wrong
// decision, which it returns.
func (e *exercise) run(st *stepper, play func() (done bool, err error)) (err error) {
	defer func() { err = cmp.Or(err, st.disk.Close()) }()
	defer e.endFaults(func(activeFault) bool { return true })
	for done := false; !done; {
		e.Proc.Sleep(roundTime)
		e.round++
		e.rng = e.Step.Rand(-e.round)
		e.endFaults(func(f activeFault) bool { return f.until <= e.round })
		if err := st.nextRound(); err != nil {
			return harness.NodesStart.Violation("PD: %v", err)
		}
		if done, err = play(); err != nil {
			return err
		}
		if e.violation != nil {
			return e.violation
		}
	}
	e.notes = nil // they cannot explain the failure of a later step
	return nil
}

// act performs one of the actions of the round, unless the step omits it.
func (e *exercise) act(action int, perform func()) {
	number := e.round*actionsPerRound + action
	if action >= actionsPerRound || !e.Step.Performs(number) {
		return
	}
	ofRound := e.rng
	e.action, e.rng = number, e.Step.Rand(number)
	perform()
	e.action, e.rng = 0, ofRound
}

// describe returns the record of the current action. The format begins with a verb.
func (e *exercise) describe(variant, format string, args ...any) world.FaultRecord {
	what := phrase.Format(format, args...)
	return world.FaultRecord{Variant: variant, Action: e.action, Description: what.String()}.Concerning(what.Objects())
}

// note records an action that is no fault.
func (e *exercise) note(format string, args ...any) {
	r := e.describe("" /* variant */, format, args...)
	r.AtS = e.Proc.Now().Seconds()
	r.HealS = r.AtS
	r.TookEffect = true
	e.notes = append(e.notes, r)
}

// recordStart records the start of the member, which separates this exercise from earlier ones.
func (e *exercise) recordStart(format string, args ...any) {
	others := fmt.Sprintf(format, args...)
	e.Step.Record(e.describe("" /* variant */, "starts %s with an empty disk, %s", mention(nodeid.PDNode), others))
}

// inject gives a node a fault until the given round, in place of any other. It does nothing unless
// the step allows the fault.
func (e *exercise) inject(f *fault, node world.NodeID, until int) {
	if f.variant != "" && !e.Step.Allows(f.variant) {
		return
	}
	e.endFaults(func(other activeFault) bool { return other.node == node })
	r := e.describe(f.variant, f.text, mention(node))
	switch {
	case f.impairs == world.LinksCut && nodeid.IsPD(node):
		r.Impairments = []world.Impairment{{Kind: f.impairs, Node: memberNode, Peers: []world.NodeID{node}}}
	case f.impairs != "":
		r.Impairments = []world.Impairment{{Kind: f.impairs, Node: node}}
	}
	e.active = append(e.active, activeFault{fault: f, node: node, until: until, end: e.Step.Record(r)})
}

// has reports whether a node has a fault now.
func (e *exercise) has(node uint64, f *fault) bool {
	return slices.ContainsFunc(e.active, func(a activeFault) bool { return a.fault == f && uint64(a.node) == node })
}

// endFaults ends the active faults that match.
func (e *exercise) endFaults(matches func(activeFault) bool) {
	for _, f := range e.active {
		if matches(f) {
			f.end(checker.Ok, "")
		}
	}
	e.active = slices.DeleteFunc(e.active, matches)
}

// mention returns the name of a store or of a member.
func mention[ID ~uint64](node ID) phrase.Text {
	name, _ := nodeid.NodeName(world.NodeID(node))
	return phrase.Node(world.NodeID(node), name)
}

// Exercise runs a PD with a random configuration against mock stores, and returns its first wrong
// decision as a *checker.Violation. The result depends only on the step.
func Exercise(env Env) error {
	e := newExercise(env)
	link := &storeLink{report: e.report}
	st := newStepper(e, randomConfig(e.rng))
	st.afterStep = func(out *world.Effects) {
		e.Checked(Traffic)
		link.receive(out)
	}
	leaders := watchLeaders(e.Events, e.report)
	event.On(&e.Events.RegionHandled, func(pd.RegionHandled) { e.Checked(View) })
	event.On(&e.Events.OperatorStarted, func(pd.OperatorStarted) { e.Checked(Operator) })
	event.On(&e.Events.OperatorRequested, func(pd.OperatorRequested) { e.Checked(Responses) })
	event.On(&e.Events.StoreChanged, func(pd.StoreChanged) { e.Checked(StoreRemoval) })
	mock := newMockCluster(e, st.cfg.Replicas)
	e.act(changeAction, func() { e.inject(unreliable, memberNode, rounds+1) })
	var outcome outcomeCheck
	return e.run(st, func() (done bool, err error) {
		if st.member.Term() == 0 {
			return false, harness.NodesStart.Violation("PD: the only member was not elected")
		}
		l := leaders[memberNode]
		if e.isCalm() {
			st.deliver(link.beginRound(e.round-1, mock.nextCalmRound(l)))
		} else {
			st.deliver(link.beginRound(e.round-1, mock.nextRound()))
		}
		for i, cmd := range link.commands {
			mock.execute(cmd, overtakeAction+i)
		}
		if done = e.isCalm() && outcome.isFinal(l, mock.mute); done {
			e.Checked(Repair, Space, Convergence)
		}
		return done, nil
	})
}

// isCalm reports whether the mocks have stopped changing at random, and PD is no longer restarted.
func (e *exercise) isCalm() bool { return e.round > rounds }

// randomConfig returns a configuration whose timeouts last a few rounds, and whose limits are
// within reach of a few regions.
func randomConfig(rng *rand.Rand) pd.Config {
	cfg := pd.DefaultConfig()
	cfg.Tick = roundTime
	cfg.ScheduleEvery = 2 * roundTime
	cfg.Replicas = xrand.Pick(rng, 1, 2, 3, 3, 3, 3, 4, 5)
	cfg.StoreDisconnectAfter = 2 * roundTime
	cfg.StoreDownAfter = xrand.Pick[time.Duration](rng, 3, 8) * roundTime
	cfg.OperatorTimeout = xrand.Pick[time.Duration](rng, 6, 30, 30) * roundTime
	cfg.Limits = schedule.Limits{
		OperatorsMax:               xrand.Pick(rng, 3, 16, 16),
		OperatorsPerStoreMax:       xrand.Pick(rng, 1, 2, 8, 8, 8),
		LeaderTransfersMax:         xrand.Pick(rng, 1, 4),
		LeaderTransfersPerStoreMax: xrand.Pick(rng, 1, 4),
	}
	cfg.Rules = schedule.Rules{
		LocationLabels:     mockLabels[:xrand.Pick(rng, 0, 0, 1, 2)],
		TolerancePercent:   xrand.Pick(rng, 0, 0, 20),
		SplitBytes:         xrand.Pick[uint64](rng, 0, 16, 32) * mebibyte,
		SplitKeys:          xrand.Pick[uint64](rng, 0, 16, 32),
		MergeBytes:         xrand.Pick[uint64](rng, 0, 4*mebibyte),
		MergeKeys:          xrand.Pick[uint64](rng, 0, 4),
		SplitMergeInterval: xrand.Pick(rng, 0, 5*roundTime),
		MergeLoadMax:       xrand.Pick[uint64](rng, 0, 16),
		HotBytes:           xrand.Pick[uint64](rng, 0, 4, 16) * core.KeyCost,
	}
	if xrand.OneIn(rng, 2) {
		// These settings supply the thresholds that the rules leave at zero.
		cfg.Merging = pd.Merging{
			RegionBytesMax: 2 * mebibyte,
			RegionKeysMax:  8,
			SplitInterval:  5 * roundTime,
			LoadMax:        32,
		}
		cfg.Stores.RegionSplitBytes = 24 * mebibyte
		cfg.Stores.RegionSplitKeys = 24
	}
	cfg.Schedulers = nil
	for _, s := range schedule.Schedulers() {
		isPerStore := s.Check == nil && s.Schedule == nil
		if !isPerStore && s.Name != string(schedule.KindScatter) && rng.IntN(4) > 0 {
			cfg.Schedulers = append(cfg.Schedulers, s.Name)
		}
	}
	return cfg
}
