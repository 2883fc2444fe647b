package state

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"ordeal/checker"
	"ordeal/cluster"
	"ordeal/harness"
	"ordeal/internal/phrase"
	"ordeal/internal/xrand"
	"ordeal/internal/xslices"
	"ordeal/nemesis"
	"ordeal/nemesis/target"
	"ordeal/world"
	"ordeal/world/sim"
)

// Script provides the primitives from which steps and checks are built. For example, this is a step
// that checks that the cluster recovers from the loss of a leader's store:
//
//	sc.Inject(nemesis.PowerLoss(sc.Cluster, g.Leader))
//	sc.Advance(limit)
//	sc.Heal()
//	sc.Settle(checks.Settles, "after %s restarted", phrase.Store(g.Leader))
//
// The primitives that disturb the cluster need a step. A primitive that waits runs the
// simulation, so it must not be called from a proc or an event handler. All limits are in virtual
// time.
//
// Outside of steps, a proc's name seeds its random numbers, so renaming it changes the trace hash.
type Script struct {
	*Run
	// Action is the number of the actions that the script records, or 0; see Numbered.
	Action int
}

// Must fails the run if a command that cannot fail in a healthy cluster has returned an error.
// It reports whether err is nil.
func (sc Script) Must(err error, format string, args ...any) bool {
	if err != nil {
		sc.Fail("%s: %v", phrase.Format(format, args...), err)
	}
	return err == nil
}

// Verify reports a violation of c unless the problem string is empty. The format and its arguments
// describe the situation.
func (sc Script) Verify(c *Check, problem, format string, args ...any) {
	sc.VerifyText(c, phrase.Format("%s", problem), format, args...)
}

// VerifyText is like Verify for a problem that may mention regions and stores.
func (sc Script) VerifyText(c *Check, problem phrase.Text, format string, args ...any) {
	if problem.String() != "" {
		sc.Violate(c, "%s: %s", phrase.Format(format, args...), problem)
	}
}

// ReportViolation fails the run with v unless that is nil. The format and its arguments describe the
// situation.
func (sc Script) ReportViolation(v *checker.Violation, format string, args ...any) {
	if v != nil {
		sc.Handle.Violate(v.Prefix("%s: ", phrase.Format(format, args...)))
	}
}

// Settle waits until the cluster is quiescent, and reports a violation of c if that takes too long.
// The format and its arguments describe when the cluster should have become quiescent. A run that
// has already failed does not wait.
func (sc Script) Settle(c *Check, format string, args ...any) {
	if limit := SettleTimeout + sc.SnapshotTime(); !sc.HasViolation() && sc.Cluster.WaitQuiescent(limit) != "" {
		sc.VerifyText(c, sc.Cluster.ExplainQuiescence(), "the cluster is not quiescent %v %s",
			limit, phrase.Format(format, args...))
	}
}

// OnState runs f in a proc when the region reaches the declared state.
// Region 0 means any region.
func (sc Script) OnState(state string, region uint64, f func(world.Proc, target.Match)) (cancel func()) {
	cancel, err := sc.Cluster.Await(target.Condition{State: state}, region, f)
	if !sc.Must(err, "wait for state %s of %s", state, phrase.Region(region)) {
		return func() {}
	}
	return cancel
}

// Advance runs the simulation for the duration d.
func (sc Script) Advance(d time.Duration) { sc.Handle.WaitWhile(func() bool { return true }, d) }

// Poll evaluates a condition at the given interval until the condition is true or the limit has
// passed. It returns the condition's last value.
// It evaluates the condition first, so it does not wait if the condition already holds.
func (sc Script) Poll(limit, step time.Duration, done func() bool) bool {
	for end := sc.World.Now().Add(limit); !done(); sc.Advance(step) {
		if sc.World.Now() >= end {
			return false
		}
	}
	return true
}

// Spawn runs f in n procs on a node. The returned function waits for the procs, and reports whether
// all of them have returned within its limit. Otherwise it cuts the current check short.
// Each proc receives its index, from 0 to n-1.
func (sc Script) Spawn(
	on world.NodeID, name string, n int, f func(world.Proc, int),
) (wait func(limit time.Duration) bool) {
	await := sc.SpawnOverlapping(on, name, n, f)
	return func(limit time.Duration) bool {
		returned := await(limit)
		if !returned {
			sc.CutShort("the proc %s did not return within %v", name, limit)
		}
		return returned
	}
}

// SpawnOverlapping is like Spawn for procs that check nothing, and may overlap with later work.
func (sc Script) SpawnOverlapping(
	on world.NodeID, name string, n int, f func(world.Proc, int),
) (wait func(limit time.Duration) bool) {
	running := n
	step := sc.Step
	for i := range n {
		sc.World.Go(on, name, func(p world.Proc) {
			if step != nil {
				p = step.seed(p, sc.Action)
			}
			f(p, i)
			running--
		})
	}
	return func(limit time.Duration) bool { return sc.Handle.WaitWhile(func() bool { return running > 0 }, limit) }
}

// Do runs f in a proc, and waits until it returns or limit has passed, which cuts the check short.
// The proc is not stopped at the limit, so f may still be running when Do returns.
func (sc Script) Do(name string, limit time.Duration, f func(world.Proc)) {
	sc.Spawn(cluster.SetupNode, name, 1, func(p world.Proc, _ int) { f(p) })(limit)
}

// Retry repeats f in a proc until it succeeds or limit has passed, and returns its last error.
// An attempt that starts in time gets up to DrainTimeout to finish.
func (sc Script) Retry(name string, limit time.Duration, f func(world.Proc) error) error {
	err := errors.New("no response")
	sc.Do(name, limit+DrainTimeout, func(p world.Proc) {
		for end := p.Now().Add(limit); err != nil && p.Now() < end; p.Sleep(ProbePause) {
			err = f(p)
		}
	})
	return err
}

// RetryUntil repeats an operation until it succeeds, or the time is past end.
// It makes at least one attempt, and returns the last error. Unlike the primitives above, it must be
// called from the proc p.
func RetryUntil(p world.Proc, end world.Time, do func() error) error {
	for ; ; p.Sleep(ProbePause) {
		if err := do(); err == nil || p.Now() >= end {
			return err
		}
	}
}

// UniqueValue returns a unique value. An invariant treats a repeated value as a repeated write.
func UniqueValue(p world.Proc) string { return fmt.Sprintf("written at %d", p.Now()) }

// UntilViolated calls functions in order until a violation is found. Later failures are mostly
// consequences, and are slow to detect.
func (sc Script) UntilViolated(parts ...func()) {
	for _, part := range parts {
		if sc.HasViolation() {
			return
		}
		part()
	}
}

// AwaitResolved calls the problem function once per IdlePollInterval until that function returns
// "". If the limit passes first, AwaitResolved reports a violation of c. It returns whether the
// problem was resolved. Unlike Poll, it does not poll the invariants while it waits.
// limit is a function because the time that a cluster needs may become known only while it works.
func (sc Script) AwaitResolved(c *Check, limit func() time.Duration, problem func() phrase.Text) bool {
	for began := sc.World.Now(); ; sc.World.Run(sc.World.Now().Add(IdlePollInterval)) {
		if why := problem(); why.IsEmpty() || sc.World.Now().Sub(began) >= limit() {
			sc.VerifyText(c, why, "%v"+harness.AfterHealing, limit())
			return why.IsEmpty()
		}
		sc.Handle.ReportProgress()
	}
}

// Only a step after the schedule may disturb the cluster. It injects a fault with Inject, and records
// whatever else it does with Act or Request. Each of them does nothing if the step does not allow the
// action's fault variant. A step whose checks depend on a fault must therefore call Allows first.

const (
	// NoVariant is the variant of the actions that every step may perform, such as writes and repairs.
	NoVariant = ""
	// AddStoreVariant is the variant of adding a store that the cluster does not need, to which PD then
	// moves replicas.
	AddStoreVariant = "member/resize"
)

// CurrentStep is the step that runs on the healed cluster.
type CurrentStep struct {
	*harness.StepRun
	// procs counts the procs that the step has spawned, by the number of their action.
	procs map[int]int
}

// actionProcsMax bounds the procs of one action whose random streams differ from all others.
const actionProcsMax = 1 << 20

// seed returns a proc of an action with random numbers from the step's seed. Its stream is negative,
// and so differs from those of the actions themselves.
func (s *CurrentStep) seed(p world.Proc, action int) world.Proc {
	if s.procs == nil {
		s.procs = map[int]int{}
	}
	s.procs[action]++
	return SeededProc{Proc: p, Rng: s.Rand(-(action*actionProcsMax + s.procs[action]))}
}

// SeededProc is a proc whose random numbers do not depend on the procs that ran before it.
type SeededProc struct {
	world.Proc
	Rng *rand.Rand
}

// Rand implements world.Proc.
func (p SeededProc) Rand() *rand.Rand { return p.Rng }

// Numbered returns a script whose actions have a number, by which a plan can select them.
func (sc Script) Numbered(action int) Script {
	sc.Action = action
	return sc
}

// Choose decides whether the action with a number occurs: in one of odds cases, unless the plan omits
// it. It also returns the script and the random stream for that action.
func (sc Script) Choose(action, odds int) (_ Script, _ *rand.Rand, occurs bool) {
	rng := sc.Step.Rand(action)
	return sc.Numbered(action), rng, xrand.OneIn(rng, odds) && sc.Step.Performs(action)
}

// Certain is the odds of an action that occurs unless the plan omits it.
const Certain = 1

// Allows reports whether the current step may perform actions of a fault variant.
func (sc Script) Allows(variant string) bool { return variant == NoVariant || sc.Step.Allows(variant) }

// NewAction returns the action that a text describes. It concerns the objects that the text mentions.
func NewAction(variant string, number int, what phrase.Text) world.FaultRecord {
	return world.FaultRecord{Variant: variant, Action: number, Description: what.String()}.Concerning(what.Objects())
}

// Act records an action of the current step if the step allows its variant, and reports whether the
// caller may perform it. The format begins with a verb, as in "cuts the power of %s".
func (sc Script) Act(variant, format string, args ...any) (allowed bool) {
	if !sc.Allows(variant) {
		return false
	}
	sc.Step.Record(NewAction(variant, sc.Action, phrase.Format(format, args...)))
	return true
}

// Note records an action that is no fault, such as a repair or the start of a load.
func (sc Script) Note(format string, args ...any) { sc.Act(NoVariant, format, args...) }

// errNotAllowed is the result of a request whose fault variant the step does not allow.
var errNotAllowed = errors.New("the step does not allow the request")

// Request calls send, and records it as an action with its result. It may be called from a proc.
func (sc Script) Request(variant string, what phrase.Text, send func() error) error {
	if !sc.Allows(variant) {
		return errNotAllowed
	}
	end := sc.Step.Record(NewAction(variant, sc.Action, what))
	err := send()
	end(ResultOf(err))
	return err
}

// ResultOf returns the result of a request that has returned err. It may take effect despite an error.
func ResultOf(err error) (_ checker.Outcome, evidence string) {
	if err != nil {
		return checker.Unknown, err.Error()
	}
	return checker.Ok, "ok"
}

// isPD reports whether a node is a member of PD.
func (sc Script) isPD(n world.NodeID) bool { return slices.Contains(sc.Cluster.PDs(), n) }

// Mention returns the names of the nodes, separated by commas.
func (sc Script) Mention(nodes ...world.NodeID) phrase.Text {
	return phrase.Join(xslices.Map(nodes, func(n world.NodeID) phrase.Text {
		switch {
		case sc.isPD(n):
			return phrase.Node(n, cluster.PDName(n))
		case n == cluster.SetupNode:
			return phrase.Format("the administrator")
		case n >= cluster.FirstClient && n < cluster.FirstClient+ClientsMax:
			return phrase.Format("c%d", n-cluster.FirstClient)
		}
		return phrase.Store(n)
	}), ", ")
}

// Inject injects a fault that takes no time to inject, such as a partition. Unlike the step's injector, it
// needs no proc, so it may be called between two events. f may be nil. Heal ends the fault.
func (sc Script) Inject(f nemesis.Fault) {
	if result := sc.Step.Injector().Inject(instant{world: sc.World}, sc.Action, f); result.Err != nil {
		sc.Fail("%s: %v", nemesis.Text(f), result.Err)
	}
}

// Heal ends all faults that the step has injected. None of them may take time to heal.
func (sc Script) Heal() { sc.Must(sc.Step.Injector().HealAll(instant{world: sc.World}), "healing") }

// PowerCycle cuts the power of a node, and restarts it immediately.
func (sc Script) PowerCycle(n world.NodeID) {
	p := instant{world: sc.World}
	err := sc.Step.Injector().Inject(p, sc.Action, nemesis.PowerLoss(sc.Cluster, n)).Heal(p)
	sc.Must(err, "power cycle")
}

// instant is the proc of a fault that takes no time. Its other methods panic.
type instant struct {
	world.Proc
	world *sim.World
}

// Now implements world.Proc.
func (p instant) Now() world.Time { return p.world.Now() }

// AddEmptyStore adds a store as an action of the given variant. It returns 0 if it has added none.
func (sc Script) AddEmptyStore(variant string) world.NodeID {
	if !sc.Allows(variant) {
		return 0
	}
	n, err := sc.Cluster.AddEmptyStore()
	if !sc.Must(err, "add a store") {
		return 0
	}
	sc.Act(variant, "adds the empty %s", phrase.Store(n))
	return n
}
