package simtest

import (
	"ordeal/cluster"
	"ordeal/cluster/internal/workloadkv"
	clustersim "ordeal/cluster/simtest/sim"
	"ordeal/system/kvclient"
	"ordeal/workloads"
	"ordeal/world/sim"
)

// Cluster is a simulated cluster outside of a run, for the tests of workloads. Package clustertest
// has one too, but it also starts real servers, so its importers compile gRPC.
type Cluster = clustersim.Sim

// NewCluster adds the nodes of a cluster to w. The method Start of the result bootstraps the cluster.
func NewCluster(w *sim.World, cfg cluster.Config) (*Cluster, error) { return clustersim.New(w, cfg) }

// NewKV returns a client for workloads that sends its requests through c.
func NewKV(c *kvclient.Client) workloads.KV { return workloadkv.NewKV(c, nil) }
