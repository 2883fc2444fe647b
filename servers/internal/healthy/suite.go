package healthy

import (
	"slices"
	"time"

	"ordeal/checker/availability"
	"ordeal/harness"
	"ordeal/servers"
	"ordeal/servers/internal/machines"
	"ordeal/servers/internal/violations"
	"ordeal/workloads"
	"ordeal/world"
)

// ShardKeys is what the check of progress needs to know about the shards of a system.
type ShardKeys interface {
	// KeysOfOtherShards returns a key for each shard that holds none of the covered keys.
	KeysOfOtherShards(covered []string) []string
}

// Suite holds the steps and checks of one run.
type Suite struct {
	cluster *machines.Cluster
	params  machines.Params
	// shards is nil unless the system lists its shards.
	shards ShardKeys
	// findings receives the violations and the counts of the checks.
	findings *violations.Log
	// operations performs the generated operations.
	operations *operations
	// quiet is nil until Parts is called.
	quiet *quietSteps
	// unserved holds the attempts at the call that checkOtherCalls is repeating. The run's lock guards it.
	unserved []availability.History
	coverage viewCoverage
}

// NewSuite returns the suite of a run. shards may be nil. seed is the result of runs.WorkloadSeed.
func NewSuite(cluster *machines.Cluster, shards ShardKeys, log *violations.Log, seed uint64) *Suite {
	s := &Suite{cluster: cluster, params: cluster.Params(), shards: shards, findings: log}
	s.operations = newOperations(s, seed)
	return s
}

// Parts holds what a suite adds to a run. A check that the adapter does not support is empty.
type Parts struct {
	// Operations sends generated operations during the schedule.
	Operations harness.Steps
	// PartialHealing keeps a fault of a minority while the clients continue.
	PartialHealing harness.Steps
	// Audit ends the operations, and checks their effects.
	Audit harness.Phase
	// Upgrade stops the clients, and upgrades all nodes.
	Upgrade harness.Steps
	// Comparison compares the views of the replicas.
	Comparison harness.Phase
	// Progress makes calls through each node.
	Progress harness.Phase
	// QuietSteps need a system without clients.
	QuietSteps harness.Steps
	// PowerLoss is harness.Handle.PowerLoss, followed by another comparison.
	PowerLoss harness.Steps
	// CompareRunning is that field of a harness.Extension.
	CompareRunning func() error
	// Revise is that field of a harness.Extension.
	Revise func(*harness.Draft) error
	// Hold is that field of a harness.Extension.
	Hold func(world.NodeID)
}

// Parts returns the steps and checks of the suite. The nodes must have started.
func (s *Suite) Parts(run *harness.Handle) Parts {
	o := s.operations
	o.prepare()
	names := append([]string{run.Config().Workload}, run.Config().Companions...)
	s.quiet = &quietSteps{run: run, checks: &quietChecks{operations: o, workloads: names}}
	parts := Parts{
		Operations:     harness.Steps{o.stepKind()},
		PartialHealing: harness.Steps{s.quiet.partialHealingKind()},
		Upgrade:        harness.Steps{s.quiet.upgradeKind()},
		QuietSteps:     s.quiet.kinds(),
		PowerLoss:      harness.Steps{s.quiet.powerLossKind()},
		Revise:         s.quiet.revise,
		Hold:           o.hold,
	}
	if s.operations.generator != nil {
		audit := func() error {
			err := run.Await("audit", machines.StepTimeout, func(world.Proc) error { return s.operations.end() })
			if err != nil {
				s.quiet.obstacle = errUnrestored
			}
			return err
		}
		parts.Audit = harness.Phase{harness.Check{Name: "audit of operations", Run: audit}}
	}
	if s.hasViews() {
		compare := func() error { return run.Await("compare", machines.StepTimeout, s.CompareReplicas) }
		parts.Comparison = harness.Phase{harness.Check{Name: "comparison of replicas", Diagnostic: true, Run: compare}}
		parts.CompareRunning = func() error {
			return run.Await("compare", machines.StepTimeout, func(world.Proc) error { return s.compareRunning(run) })
		}
	}
	loads, _ := run.Config().Loads() // the harness has reported the error
	if slices.ContainsFunc(loads, workloads.Workload.IsKeyValue) {
		progress := func() error { return s.checkOtherCalls(run) }
		parts.Progress = harness.Phase{harness.Check{Name: "calls through each node", Run: progress}}
	}
	return parts
}

const (
	// A valid operation is retried for validElections election times, and at least for validMin.
	// Servers may refuse a change until their peers have been connected for some seconds.
	validElections = 5
	validMin       = 15 * time.Second
)

// ValidLimit returns the time within which a valid operation must succeed.
func (s *Suite) ValidLimit() time.Duration { return max(validMin, validElections*s.params.Election) }

// retryInterval returns the pause between two attempts at a call.
func (s *Suite) retryInterval() time.Duration { return s.params.Election / 4 }

// QuietTurn returns a turn on a store, for an operation that belongs to no step.
func (s *Suite) QuietTurn(m *machines.Machine) servers.Turn {
	return servers.Turn{Node: m.Node, Rand: s.operations.rand, Quiet: true}
}

// Perform performs an operation once, counts it, and notes it in the log of its store.
func (s *Suite) Perform(m *machines.Machine, op servers.Operation) error {
	_, err := s.operations.callOf(m, op).Do()
	return err
}

// AddReached adds the number of successes of each kind of operation to runs.Summary.Reached.
func (s *Suite) AddReached(reached map[string]uint64) { s.operations.addReached(reached) }

// Close stops the generated operations, and closes their generator.
func (s *Suite) Close() { s.operations.close() }
