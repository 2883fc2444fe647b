package harness

import (
	"errors"
	"fmt"
	"time"

	"ordeal/nemesis/fault"
	"ordeal/nemesis/target"
	"ordeal/workloads"
	"ordeal/world"
	"ordeal/world/sim"
)

// nodesMax is the highest ID of a system's nodes. Higher IDs belong to the harness.
const nodesMax = 1000

// defaultNodeIDs holds the default node IDs of the harness.
var defaultNodeIDs = NodeIDs{FirstClient: 1001, Nemesis: 2001, Helper: 2002}

// Testbed is the environment in which a system's nodes run.
type Testbed struct {
	// Seed is the run's seed, for the system's own random choices.
	Seed uint64
	// Dir is an empty directory for the system's data in real time, and "" in a simulated world.
	Dir string
	// Out is the run's directory, or "". Files that the system writes there are kept.
	Out string
	// Events is the path for the run's runs.EventsFile, or "". If it ends in runs.CompressedSuffix, a system
	// that writes the file must compress it.
	Events string
	// Workload is the workload that the clients will run. Some systems must be configured for
	// transactions at startup.
	Workload workloads.Workload
	// StartTimeout is how long the system may take to become ready.
	StartTimeout time.Duration
	// RecoveryTimeout is how long the system may take to serve again after healing.
	RecoveryTimeout time.Duration
	// OnActivity is nil, except in the replay of a simulated failure. A node may call it whenever it
	// does something, so that the report can name the code that has caused the failure.
	OnActivity func(Activity)
	// RunsProcesses is for System.Start to set if the nodes are processes of this machine. Only then does
	// the machine's load excuse them.
	RunsProcesses bool

	// now reads the run's clock.
	now func() world.Time
	// log receives the arguments of Record.
	log *actionLog
	// spawn implements GoFault.
	spawn func(func(world.Proc))
	// sim holds the nodes that AddNode boots. It is nil in real time.
	sim *simTarget
	// target is the argument of SetTarget, or nil.
	target target.Target
}

// World returns the simulated world, or nil in real time. A system that adds nodes to it directly,
// instead of through AddNode, must also call SetTarget.
func (t *Testbed) World() *sim.World {
	if t.sim == nil {
		return nil
	}
	return t.sim.World
}

// SetTarget directs the faults at target, instead of the system and the nodes of AddNode.
func (t *Testbed) SetTarget(system target.Target) { t.target = system }

// Now returns the time on the run's clock. In real time, it is safe for concurrent use.
func (t *Testbed) Now() world.Time { return t.now() }

// Record adds an event of a node, such as a repair or a loss of data, to the run's record of
// faults. It sets the times of f, and is safe for concurrent use.
func (t *Testbed) Record(f world.FaultRecord) {
	f.Entry = fault.NoEntry
	t.log.add(f)
}

// AddNode boots a node in the simulated world. Its ID must be from 1 to 1000, and its disk may be
// nil if it has no persistent state. In real time, the error wraps errors.ErrUnsupported.
func (t *Testbed) AddNode(n world.Node) error {
	if t.sim == nil {
		return fmt.Errorf("add node %d: actors run only in simulated time: %w", n.ID, errors.ErrUnsupported)
	}
	if n.ID < 1 || n.ID > nodesMax {
		return fmt.Errorf("invalid node ID %d: want 1 to %d", n.ID, nodesMax)
	}
	if err := t.sim.AddNode(n); err != nil {
		return err
	}
	t.sim.add(target.Node{ID: n.ID, Name: n.Name})
	return nil
}

// GoFault starts a proc of the nemesis, which runs in parallel with all others. It lets a system
// set target.Traits.Go, and requires Config.Wall.
func (t *Testbed) GoFault(f func(world.Proc)) { t.spawn(f) }
