package harness

import (
	"cmp"
	"math/rand/v2"

	"ordeal/checker"
	"ordeal/harness/runs"
	"ordeal/internal/xrand"
	"ordeal/nemesis/fault"
	"ordeal/workloads"
	"ordeal/world"
	"ordeal/world/sim"
)

// Configurer is implemented by a simulated System that derives further parameters of a run from its
// seed, such as the speed of the network.
type Configurer interface {
	// Configure is called before Start, with the parameters that follow from the Config.
	Configure(*Parameters)
}

// Parameters holds the choices of a run that a Configurer may replace.
type Parameters struct {
	// World configures the simulated world. Its network may only have latencies, because only the
	// faults of the plan may lose, duplicate or reorder messages.
	World sim.Config
	// NodeIDs must not overlap with the IDs of the system's nodes.
	NodeIDs NodeIDs
	// Knobs tune the workload.
	Knobs workloads.Knobs
	// Burst, if not nil, slows clients down between faults.
	Burst *workloads.Burst
	// WithoutClients is set if the system can run a workload that has no clients. Such a run has no
	// schedule, and skips the phases Load and Healed.
	WithoutClients bool
	// Engine checks the history; "" is checker.Auto.
	Engine checker.Engine
	// FaultRand generates the schedule.
	FaultRand *rand.Rand
	// FaultOptions tells the generator what the system supports. If it is nil, it is derived from
	// the system's capabilities.
	FaultOptions *fault.Options
	// Stores is the number of stores that the schedule assumes. If it is 0, the system's are
	// counted.
	Stores int
}

// NodeIDs identifies the nodes from which the harness acts on the system. They have no disk or
// actor, but their calls cross the network and can be partitioned.
type NodeIDs struct {
	// FirstClient is the node of client 0; the others follow.
	FirstClient world.NodeID
	// Nemesis runs the proc that injects the faults.
	Nemesis world.NodeID
	// Helper runs the other procs of the harness, such as the one that heals the system.
	Helper world.NodeID
}

const (
	// scheduleStream separates the random numbers of the schedule from others of the same seed.
	scheduleStream = 1
	// dataStream does so for the choices of a run's data.
	dataStream = 0x64617461
	// sharedDataStream decides whether a run with companions makes those choices. It has its own
	// stream, so that such a run keeps its data when shrinking removes the companions.
	sharedDataStream = 0x73686172
	// One in sharedDataOdds runs with several workloads makes these choices. Such runs look for
	// races between features, which large data only makes more expensive.
	sharedDataOdds = 4
)

// parameters returns the parameters of the run, with the changes of a Configurer.
func (c Config) parameters() Parameters {
	faultSeed := c.Seed
	if c.Wall {
		faultSeed = runs.WorkloadSeed(c.Seed, c.Workload)
	}
	p := Parameters{
		World:     sim.Config{Seed: runs.WorldSeed(c.Seed, c.SecondSeed)},
		NodeIDs:   defaultNodeIDs,
		Knobs:     c.Knobs,
		FaultRand: rand.New(rand.NewPCG(faultSeed, scheduleStream)),
	}
	if system, ok := c.System.(Configurer); ok && !c.Wall {
		system.Configure(&p)
	}
	p.World.Net = cmp.Or(p.World.Net, sim.ReliableNet())
	if system, ok := c.System.(Sized); ok {
		seed := runs.WorkloadSeed(c.Seed, c.Workload)
		p.Knobs.ValueLimit = system.ValueBytesMax()
		if len(c.Companions) == 0 || xrand.OneIn(rand.New(rand.NewPCG(seed, sharedDataStream)), sharedDataOdds) {
			p.Knobs = p.Knobs.WithRandomData(rand.New(rand.NewPCG(seed, dataStream)), p.Knobs.ValueLimit)
		}
	}
	return p
}
