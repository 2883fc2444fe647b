package harness

import (
	"cmp"
	"slices"

	"ordeal/nemesis/target"
	"ordeal/world"
	"ordeal/world/sim"
)

// simTarget is a simulated world as a target.Target. The world itself implements the capabilities
// that do not depend on the system under test.
type simTarget struct {
	*sim.World
	// nodes lists the servers and the clients, ordered by ID.
	nodes []target.Node
}

var _ interface {
	target.Links
	target.Pauses
	target.Disks
	target.Simulator
} = (*sim.World)(nil)

// SetTraits implements target.Described.
func (t *simTarget) SetTraits(traits *target.Traits) {
	traits.ManyRuns = true
	traits.WatchNodes = t.watchNodes
}

// add makes a node visible to faults.
func (t *simTarget) add(n target.Node) {
	t.nodes = append(t.nodes, n)
	slices.SortFunc(t.nodes, func(a, b target.Node) int { return cmp.Compare(a.ID, b.ID) })
}

// Nodes implements target.Target.
func (t *simTarget) Nodes() []target.Node { return t.nodes }

// Crash implements target.Target.
func (t *simTarget) Crash(n world.NodeID) (target.LostWrites, error) {
	lost, err := t.CrashNode(n)
	return target.LostWrites{Count: lost, Unit: "commit"}, err
}

// watchNodes implements target.Traits.WatchNodes.
func (t *simTarget) watchNodes(w *target.NodeWatcher) {
	t.OnPower(func(n world.NodeID, up bool, crash *world.Crash) {
		switch {
		case up:
			w.Started(n)
		case crash == nil:
			w.Stopped(n, target.StopRequested)
		default:
			w.Stopped(n, target.StopByItself)
		}
	})
}
