package harness

import (
	"cmp"
	"slices"

	"ordeal/nemesis"
	"ordeal/world"
	"ordeal/world/sim"
)

// simTarget is a simulated world as a nemesis.Target. The world itself implements the capabilities
// that do not depend on the system under test.
type simTarget struct {
	*sim.World
	// nodes lists the servers and the clients, ordered by ID.
	nodes []nemesis.Node
}

var _ interface {
	nemesis.Links
	nemesis.LinkQuality
	nemesis.Pauses
	nemesis.Disks
	nemesis.Clocks
} = (*sim.World)(nil)

// ManyRuns implements nemesis.ManyRuns.
func (*simTarget) ManyRuns() {}

// add makes a node visible to faults.
func (t *simTarget) add(n nemesis.Node) {
	t.nodes = append(t.nodes, n)
	slices.SortFunc(t.nodes, func(a, b nemesis.Node) int { return cmp.Compare(a.ID, b.ID) })
}

// Nodes implements nemesis.Target.
func (t *simTarget) Nodes() []nemesis.Node { return t.nodes }

// Crash implements nemesis.Target.
func (t *simTarget) Crash(n world.NodeID) (nemesis.LostWrites, error) {
	lost, err := t.CrashNode(n)
	return nemesis.LostWrites{Count: lost, Unit: "commit"}, err
}

// WatchNodes implements nemesis.NodeEvents.
func (t *simTarget) WatchNodes(w *nemesis.NodeWatcher) {
	t.OnPower(func(n world.NodeID, up bool, crash *world.Crash) {
		switch {
		case up:
			w.Started(n)
		case crash == nil:
			w.Stopped(n, nemesis.StopRequested)
		default:
			w.Stopped(n, nemesis.StopByItself)
		}
	})
}
