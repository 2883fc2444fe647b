package state

import (
	"errors"
	"math/rand/v2"
	"slices"

	"ordeal/checker"
	"ordeal/cluster"
	"ordeal/harness"
	"ordeal/internal/phrase"
	"ordeal/internal/xrand"
	"ordeal/internal/xslices"
	"ordeal/nemesis/catalog"
	"ordeal/nemesis/fault"
	"ordeal/world"
	"ordeal/world/sim"
)

// Only a step after the schedule may disturb the cluster. It injects a fault with Inject, and
// records whatever else it does with Act or Request. Each of them does nothing if the step does not
// allow the action's fault variant. A step whose checks depend on a fault must therefore call
// Allows first.

const (
	// NoVariant is the variant of the actions that every step may perform, such as writes and
	// repairs.
	NoVariant = ""
	// AddStoreVariant is the variant of adding a store that the cluster does not need, to which PD
	// then moves replicas.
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

// seed returns a proc of an action with random numbers from the step's seed. Its stream is
// negative, and so differs from those of the actions themselves.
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

// Choose decides whether the action with a number occurs: in one of odds cases, unless the plan
// omits it. It also returns the script and the random stream for that action.
func (sc Script) Choose(action, odds int) (_ Script, _ *rand.Rand, occurs bool) {
	rng := sc.Step.Rand(action)
	return sc.Numbered(action), rng, xrand.OneIn(rng, odds) && sc.Step.Performs(action)
}

// Certain is the odds with which Choose makes an action occur unless the plan omits it.
const Certain = 1

// Allows reports whether the current step may perform actions of a fault variant.
func (sc Script) Allows(variant string) bool { return variant == NoVariant || sc.Step.Allows(variant) }

// NewAction returns the action that a text describes. It concerns the objects that the text
// mentions.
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

// ResultOf returns the result of a request that has returned err. It may take effect despite an
// error.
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
		case n == cluster.ProbeNode:
			return phrase.Format("a probe")
		case n >= cluster.FirstClient && n < cluster.FirstClient+ClientsMax:
			return phrase.Format("c%d", n-cluster.FirstClient)
		}
		return phrase.Store(n)
	}), ", ")
}

// Inject injects a fault that takes no time to inject, such as a partition. Unlike the step's
// injector, it needs no proc, so it may be called between two events. f may be nil. Heal ends the
// fault.
func (sc Script) Inject(f fault.Fault) {
	if result := sc.Step.Injector().Inject(instant{world: sc.World}, sc.Action, f); result.Err != nil {
		sc.Fail("%s: %v", fault.Text(f), result.Err)
	}
}

// Heal ends all faults that the step has injected. None of them may take time to heal.
func (sc Script) Heal() { sc.Must(sc.Step.Injector().HealAll(instant{world: sc.World}), "healing") }

// PowerCycle cuts the power of a node, and restarts it immediately.
func (sc Script) PowerCycle(n world.NodeID) {
	p := instant{world: sc.World}
	err := sc.Step.Injector().Inject(p, sc.Action, catalog.PowerLoss(sc.Cluster, n)).Heal(p)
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
