package simtest

import (
	"cmp"
	"errors"
	"math/rand/v2"
	"slices"
	"time"

	"ordeal/cluster"
	"ordeal/harness"
	"ordeal/internal/phrase"
	"ordeal/internal/xrand"
	"ordeal/internal/xslices"
	"ordeal/nemesis"
	"ordeal/world"
)

// The primitives in this file disturb the healed cluster, so only a step of the stage After may call
// them. Each records its action, and does nothing if the step does not allow the action's fault
// family. A step whose checks depend on a fault must therefore call allows first.

const (
	// noFamily is the family of the actions that every step may perform, such as writes and repairs.
	noFamily = ""
	// addStoreFamily is the family of adding a store that the cluster does not need, to which PD then
	// moves replicas.
	addStoreFamily = "replace"
)

// currentStep is the step that runs on the healed cluster.
type currentStep struct {
	*harness.StepRun
	// procs counts the procs that the step has spawned, by the number of their action.
	procs map[int]int
	// hasCutLinks is set from a partition until healNetwork.
	hasCutLinks bool
	// hasBrokenDisks is set from a disk fault until healDisks.
	hasBrokenDisks bool
}

// actionProcsMax bounds the procs of one action whose random streams differ from all others.
const actionProcsMax = 1 << 20

// seed returns a proc of an action with random numbers from the step's seed. Its stream is negative,
// and so differs from those of the actions themselves.
func (s *currentStep) seed(p world.Proc, action int) world.Proc {
	if s.procs == nil {
		s.procs = map[int]int{}
	}
	s.procs[action]++
	return seededProc{Proc: p, rng: s.Rand(-(action*actionProcsMax + s.procs[action]))}
}

// seededProc is a proc whose random numbers do not depend on the procs that ran before it.
type seededProc struct {
	world.Proc
	rng *rand.Rand
}

// Rand implements world.Proc.
func (p seededProc) Rand() *rand.Rand { return p.rng }

// numbered returns a script whose actions have a number, by which a plan can select them.
func (sc script) numbered(action int) script {
	sc.action = action
	return sc
}

// choose decides whether the action with a number occurs: in one of odds cases, unless the plan omits
// it. It also returns the script and the random stream for that action.
func (sc script) choose(action, odds int) (_ script, _ *rand.Rand, occurs bool) {
	rng := sc.step.Rand(action)
	return sc.numbered(action), rng, xrand.OneIn(rng, odds) && sc.step.Performs(action)
}

// certain is the odds of an action that occurs unless the plan omits it.
const certain = 1

// allows reports whether the current step may perform actions of a fault family.
func (sc script) allows(family string) bool { return family == noFamily || sc.step.Allows(family) }

// newAction returns the action that a text describes. It concerns the objects that the text mentions.
func newAction(family string, number int, what phrase.Text) harness.Action {
	return harness.Action{Number: number, Family: family, Text: what.String(), Objects: what.Objects()}
}

// act records an action of the current step if the step allows its family, and reports whether the
// caller may perform it. The format begins with a verb, as in "cuts the power of %s".
func (sc script) act(family, format string, args ...any) (allowed bool) {
	if !sc.allows(family) {
		return false
	}
	sc.step.Record(newAction(family, sc.action, phrase.Format(format, args...)))
	return true
}

// note records an action that is no fault, such as a repair or the start of a load.
func (sc script) note(format string, args ...any) { sc.act(noFamily, format, args...) }

// errNotAllowed is the result of a request whose fault family the step does not allow.
var errNotAllowed = errors.New("the step does not allow the request")

// request calls send, and records it as an action with its result. It may be called from a proc.
func (sc script) request(family string, what phrase.Text, send func() error) error {
	if !sc.allows(family) {
		return errNotAllowed
	}
	end := sc.step.Record(newAction(family, sc.action, what))
	err := send()
	// A request that has returned an error may still take effect.
	end(describeResult(err), false /* inert */)
	return err
}

// describeResult returns the result of an action that has returned err.
func describeResult(err error) string {
	if err != nil {
		return err.Error()
	}
	return "ok"
}

// isPD reports whether a node is a member of PD.
func (sc script) isPD(n world.NodeID) bool { return slices.Contains(sc.cluster.PDs(), n) }

// mention returns the names of the nodes, separated by commas.
func (sc script) mention(nodes ...world.NodeID) phrase.Text {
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

// familyFor returns pdFamily if n is a member of PD, and storeFamily otherwise.
func (sc script) familyFor(n world.NodeID, storeFamily, pdFamily string) string {
	if sc.isPD(n) {
		return pdFamily
	}
	return storeFamily
}

// crash powers off a node, which loses the writes that it has not synced.
func (sc script) crash(n world.NodeID) (restart func()) {
	if !sc.act(sc.familyFor(n, "kill", "pd-kill"), "cuts the power of %s", sc.mention(n)) {
		return func() {}
	}
	_, err := sc.cluster.Crash(n)
	sc.must(err, "power off node %d", n)
	return func() {
		sc.note("restarts %s", sc.mention(n))
		sc.must(sc.cluster.Restart(n), "restart node %d", n)
	}
}

// powerCycle powers off a node and restarts it immediately.
func (sc script) powerCycle(n world.NodeID) {
	if sc.act(sc.familyFor(n, "restart", "pd-kill"), "briefly cuts the power of %s", sc.mention(n)) {
		_, err := sc.cluster.Crash(n)
		sc.must(err, "power off node %d", n)
		sc.must(sc.cluster.Restart(n), "restart node %d", n)
	}
}

// slowDisk delays each sync of a store, until healDisks is called.
func (sc script) slowDisk(store world.NodeID, delay time.Duration) {
	if sc.act("disk", "delays each sync of %s by %v", phrase.Store(store), delay) {
		sc.breakDisk(store, nemesis.DiskFault{Slow: delay})
	}
}

// fillDisk leaves a store with only its reserve, until healDisks is called.
func (sc script) fillDisk(store world.NodeID) {
	if sc.act("disk", "fills the disk of %s up to its reserve", phrase.Store(store)) {
		sc.breakDisk(store, nemesis.DiskFault{Low: true})
	}
}

// breakDisk injects a fault that the caller has recorded.
func (sc script) breakDisk(store world.NodeID, f nemesis.DiskFault) {
	sc.step.hasBrokenDisks = true
	sc.must(sc.cluster.InjectDiskFault(store, f), "inject a disk fault into %s", phrase.Store(store))
}

// healDisks ends the faults of all disks.
func (sc script) healDisks() {
	if sc.step.hasBrokenDisks {
		sc.step.hasBrokenDisks = false
		sc.note("heals all disks")
		sc.cluster.HealDisks()
	}
}

// partition cuts the links between n and the other nodes in both directions, until healNetwork is
// called. others may include n.
func (sc script) partition(n world.NodeID, others ...world.NodeID) {
	others = xslices.Filter(others, func(other world.NodeID) bool { return other != n })
	family := sc.familyFor(n, "partition", "pd-partition")
	if len(others) == 0 || !sc.act(family, "cuts %s off from %s", sc.mention(n), sc.mention(others...)) {
		return
	}
	sc.step.hasCutLinks = true
	for _, other := range others {
		sc.cluster.Cut(n, other)
		sc.cluster.Cut(other, n)
	}
}

// cutOneWay drops the messages from one node to another, until healNetwork is called.
func (sc script) cutOneWay(from, to world.NodeID) {
	family := sc.familyFor(from, "partition", "pd-partition")
	if sc.act(family, "drops the messages from %s to %s", sc.mention(from), sc.mention(to)) {
		sc.step.hasCutLinks = true
		sc.cluster.Cut(from, to)
	}
}

// healNetwork restores all links that have been cut.
func (sc script) healNetwork() {
	if sc.step.hasCutLinks {
		sc.step.hasCutLinks = false
		sc.note("ends all partitions")
		sc.cluster.HealNetwork()
	}
}

// addEmptyStore adds a store as an action of the given family. It returns 0 if it has added none.
func (sc script) addEmptyStore(family string) world.NodeID {
	if !sc.allows(family) {
		return 0
	}
	n, err := sc.cluster.AddEmptyStore()
	if !sc.must(err, "add a store") {
		return 0
	}
	sc.act(family, "adds the empty %s", phrase.Store(n))
	return n
}

// addPeer requests a voter for a region on a store. It must be called from the proc p.
func (sc script) addPeer(p world.Proc, region uint64, store world.NodeID) error {
	what := phrase.Format("adds a replica of %s on %s", phrase.Region(region), phrase.Store(store))
	return sc.request("conf-change", what, func() error { return sc.cluster.AddPeer(p, region, store) })
}

// removePeer requests the removal of a region's replica on a store. It must be called from the proc p.
func (sc script) removePeer(p world.Proc, region uint64, store world.NodeID) error {
	what := phrase.Format("removes the replica of %s from %s", phrase.Region(region), phrase.Store(store))
	return sc.request("conf-change", what, func() error { return sc.cluster.RemovePeer(p, region, store) })
}

// merge attempts a merge of g, and records its evidence as the result. It must be called from the
// proc p.
func (sc script) merge(p world.Proc, g nemesis.Region, merge nemesis.Merge) {
	if !sc.allows("merge") {
		return
	}
	what := phrase.Format("merges %s with a neighbor", phrase.Region(g.ID))
	end := sc.step.Record(newAction("merge", sc.action, what))
	evidence, err := nemesis.Apply(p, sc.cluster, merge)
	end(cmp.Or(evidence.Skipped, evidence.Text, describeResult(err)), evidence.Skipped != "")
}
