package state

import (
	"cmp"
	"errors"
	"math/rand/v2"
	"slices"
	"time"

	"ordeal/cluster"
	clustersim "ordeal/cluster/sim"
	"ordeal/harness"
	"ordeal/internal/phrase"
	"ordeal/internal/xrand"
	"ordeal/internal/xslices"
	"ordeal/nemesis"
	"ordeal/world"
)

// The primitives in this file disturb the healed cluster, so only a step of the stage After may call
// them. Each records its action, and does nothing if the step does not allow the action's fault
// family. A step whose checks depend on a fault must therefore call Allows first.

const (
	// NoFamily is the family of the actions that every step may perform, such as writes and repairs.
	NoFamily = ""
	// AddStoreFamily is the family of adding a store that the cluster does not need, to which PD then
	// moves replicas.
	AddStoreFamily = "replace"
	// DropFamily is the family of dropping messages by their type.
	DropFamily = "delay-messages"
)

// CurrentStep is the step that runs on the healed cluster.
type CurrentStep struct {
	*harness.StepRun
	// procs counts the procs that the step has spawned, by the number of their action.
	procs map[int]int
	// hasCutLinks is set from a partition until HealNetwork.
	hasCutLinks bool
	// hasBrokenDisks is set from a disk fault until HealDisks.
	hasBrokenDisks bool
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

// Allows reports whether the current step may perform actions of a fault family.
func (sc Script) Allows(family string) bool { return family == NoFamily || sc.Step.Allows(family) }

// NewAction returns the action that a text describes. It concerns the objects that the text mentions.
func NewAction(family string, number int, what phrase.Text) harness.Action {
	return harness.Action{Number: number, Family: family, Text: what.String(), Objects: what.Objects()}
}

// Act records an action of the current step if the step allows its family, and reports whether the
// caller may perform it. The format begins with a verb, as in "cuts the power of %s".
func (sc Script) Act(family, format string, args ...any) (allowed bool) {
	if !sc.Allows(family) {
		return false
	}
	sc.Step.Record(NewAction(family, sc.Action, phrase.Format(format, args...)))
	return true
}

// Note records an action that is no fault, such as a repair or the start of a load.
func (sc Script) Note(format string, args ...any) { sc.Act(NoFamily, format, args...) }

// errNotAllowed is the result of a request whose fault family the step does not allow.
var errNotAllowed = errors.New("the step does not allow the request")

// Request calls send, and records it as an action with its result. It may be called from a proc.
func (sc Script) Request(family string, what phrase.Text, send func() error) error {
	if !sc.Allows(family) {
		return errNotAllowed
	}
	end := sc.Step.Record(NewAction(family, sc.Action, what))
	err := send()
	// A request that has returned an error may still take effect.
	end(DescribeResult(err), false /* inert */)
	return err
}

// DescribeResult returns the result of an action that has returned err.
func DescribeResult(err error) string {
	if err != nil {
		return err.Error()
	}
	return "ok"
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

// familyFor returns pdFamily if n is a member of PD, and storeFamily otherwise.
func (sc Script) familyFor(n world.NodeID, storeFamily, pdFamily string) string {
	if sc.isPD(n) {
		return pdFamily
	}
	return storeFamily
}

// Crash powers off a node, which loses the writes that it has not synced.
func (sc Script) Crash(n world.NodeID) (restart func()) {
	if !sc.Act(sc.familyFor(n, "kill", "pd-kill"), "cuts the power of %s", sc.Mention(n)) {
		return func() {}
	}
	_, err := sc.Cluster.Crash(n)
	sc.Must(err, "power off node %d", n)
	return func() {
		sc.Note("restarts %s", sc.Mention(n))
		sc.Must(sc.Cluster.Restart(n), "restart node %d", n)
	}
}

// PowerCycle powers off a node and restarts it immediately.
func (sc Script) PowerCycle(n world.NodeID) {
	if sc.Act(sc.familyFor(n, "restart", "pd-kill"), "briefly cuts the power of %s", sc.Mention(n)) {
		_, err := sc.Cluster.Crash(n)
		sc.Must(err, "power off node %d", n)
		sc.Must(sc.Cluster.Restart(n), "restart node %d", n)
	}
}

// SlowDisk delays each sync of a store, until HealDisks is called.
func (sc Script) SlowDisk(store world.NodeID, delay time.Duration) {
	if sc.Act("disk", "delays each sync of %s by %v", phrase.Store(store), delay) {
		sc.BreakDisk(store, nemesis.DiskFault{Slow: delay})
	}
}

// FillDisk leaves a store with only its reserve, until HealDisks is called.
func (sc Script) FillDisk(store world.NodeID) {
	if sc.Act("disk", "fills the disk of %s up to its reserve", phrase.Store(store)) {
		sc.BreakDisk(store, nemesis.DiskFault{Low: true})
	}
}

// BreakDisk injects a fault that the caller has recorded.
func (sc Script) BreakDisk(store world.NodeID, f nemesis.DiskFault) {
	sc.Step.hasBrokenDisks = true
	sc.Must(sc.Cluster.InjectDiskFault(store, f), "inject a disk fault into %s", phrase.Store(store))
}

// HealDisks ends the faults of all disks.
func (sc Script) HealDisks() {
	if sc.Step.hasBrokenDisks {
		sc.Step.hasBrokenDisks = false
		sc.Note("heals all disks")
		sc.Cluster.HealDisks()
	}
}

// Partition cuts the links between n and the other nodes in both directions, until HealNetwork is
// called. others may include n.
func (sc Script) Partition(n world.NodeID, others ...world.NodeID) {
	others = xslices.Filter(others, func(other world.NodeID) bool { return other != n })
	family := sc.familyFor(n, "partition", "pd-partition")
	if len(others) == 0 || !sc.Act(family, "cuts %s off from %s", sc.Mention(n), sc.Mention(others...)) {
		return
	}
	sc.Step.hasCutLinks = true
	for _, other := range others {
		sc.Cluster.Cut(n, other)
		sc.Cluster.Cut(other, n)
	}
}

// CutOneWay drops the messages from one node to another, until HealNetwork is called.
func (sc Script) CutOneWay(from, to world.NodeID) {
	family := sc.familyFor(from, "partition", "pd-partition")
	if sc.Act(family, "drops the messages from %s to %s", sc.Mention(from), sc.Mention(to)) {
		sc.Step.hasCutLinks = true
		sc.Cluster.Cut(from, to)
	}
}

// HealNetwork restores all links that have been cut.
func (sc Script) HealNetwork() {
	if sc.Step.hasCutLinks {
		sc.Step.hasCutLinks = false
		sc.Note("ends all partitions")
		sc.Cluster.HealNetwork()
	}
}

// AddEmptyStore adds a store as an action of the given family. It returns 0 if it has added none.
func (sc Script) AddEmptyStore(family string) world.NodeID {
	if !sc.Allows(family) {
		return 0
	}
	n, err := sc.Cluster.AddEmptyStore()
	if !sc.Must(err, "add a store") {
		return 0
	}
	sc.Act(family, "adds the empty %s", phrase.Store(n))
	return n
}

// AddPeer requests a voter for a region on a store. It must be called from the proc p.
func (sc Script) AddPeer(p world.Proc, region uint64, store world.NodeID) error {
	what := phrase.Format("adds a replica of %s on %s", phrase.Region(region), phrase.Store(store))
	return sc.Request("conf-change", what, func() error { return sc.Cluster.AddPeer(p, region, store) })
}

// RemovePeer requests the removal of a region's replica on a store. It must be called from the proc p.
func (sc Script) RemovePeer(p world.Proc, region uint64, store world.NodeID) error {
	what := phrase.Format("removes the replica of %s from %s", phrase.Region(region), phrase.Store(store))
	return sc.Request("conf-change", what, func() error { return sc.Cluster.RemovePeer(p, region, store) })
}

// Merge attempts a merge of g, and records its evidence as the result. It must be called from the
// proc p.
func (sc Script) Merge(p world.Proc, g nemesis.Region, merge nemesis.Merge) {
	if !sc.Allows("merge") {
		return
	}
	what := phrase.Format("merges %s with a neighbor", phrase.Region(g.ID))
	end := sc.Step.Record(NewAction("merge", sc.Action, what))
	evidence, err := nemesis.Apply(p, sc.Cluster, merge)
	end(cmp.Or(evidence.Skipped, evidence.Text, DescribeResult(err)), evidence.Skipped != "")
}

// AllowsAll reports whether the current step may perform actions of all the fault families.
func (sc Script) AllowsAll(families []string) bool {
	return !slices.ContainsFunc(families, func(family string) bool { return !sc.Allows(family) })
}

// DropMessages drops the selected messages until the returned function is called. It does nothing if
// the step does not allow that.
func (sc Script) DropMessages(d clustersim.MessageDrop) (end func()) {
	name := func(t clustersim.MessageType) string { return string(t) }
	what := phrase.Format("every %s", xslices.Join(d.Types, " and ", name))
	if d.Region != 0 {
		what = phrase.Format("%s of %s", what, phrase.Region(d.Region))
	}
	if d.To != 0 {
		what = phrase.Format("%s to %s", what, phrase.Store(d.To))
	}
	if !sc.Act(DropFamily, "drops %s", what) {
		return func() {}
	}
	stop := sc.Cluster.DropMessages(d)
	return func() { sc.Note("stops dropping %s, after %d messages", what, stop()) }
}

// ForceCompaction makes the leader of a region drop its applied entries at its next tick.
func (sc Script) ForceCompaction(id uint64) {
	sc.Note("makes %s compact its whole log", phrase.Region(id))
	sc.Must(sc.Cluster.ForceCompaction(id), "compact the log of %s", phrase.Region(id))
}
