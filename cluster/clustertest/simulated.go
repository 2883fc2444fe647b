package clustertest

import (
	"ordeal/cluster"
	"ordeal/cluster/simtest/sim"
	worldsim "ordeal/world/sim"
)

// Simulated is a simulated cluster. It is a target for the faults of package nemesis.
type Simulated = sim.Sim

// Simulate adds the nodes of a cluster to w. The method Start of the result bootstraps the cluster.
func Simulate(w *worldsim.World, cfg cluster.Config) (*Simulated, error) { return sim.New(w, cfg) }
