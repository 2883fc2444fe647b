// Package redis has the adapters for Redis 7 with Sentinel, in which each node runs a server and a
// sentinel, and for Redis Cluster.
//
// Redis acknowledges a write before replicating it, so a failover can lose acknowledged writes.
// Such failures are real and not false positives.
package redis

import (
	_ "embed"
	"slices"
	"time"

	"ordeal/harness/known"
	"ordeal/internal/xslices"
	"ordeal/servers"
	"ordeal/servers/adapters/spec"
	"ordeal/world"
)

//go:embed ordeal.yaml
var file string

// New returns the adapter for Redis with Sentinel.
func New() servers.Adapter { return adapter{spec.Embedded(file, Protocol)} }

// adapter extends the file with documented failures.
type adapter struct{ *spec.Adapter }

// asynchronous is the name of the documented failure.
const asynchronous = "asynchronous replication"

// failoverMax bounds the time from the end of a fault to the end of the failover that it causes.
const failoverMax = 30 * time.Second

// Documented implements known.Documenter.
func (adapter) Documented(c known.Circumstances) *known.Excuse {
	_, fault := c.RecentFaults(failoverMax)
	lags := c.IsStaleRead() && c.ReadMode == replica
	// A failover loses writes, but the replicas must then converge on the new master.
	hasNewMaster := c.LeaderChanged(failoverMax) || followsTransfer(c)
	failedOver := fault != "" && hasNewMaster && c.IsLoss() && !c.IsDivergence()
	if c.DataNodes == 1 || !(lags || failedOver) {
		return nil
	}
	return &known.Excuse{
		Name: asynchronous,
		Note: "Redis replicates asynchronously, so a failover loses acknowledged writes, " +
			"and a former master or a replica returns stale values " +
			"(https://redis.io/docs/latest/operate/oss_and_stack/management/sentinel/)",
		Evidence: fault,
		Flag:     "-nodes=1",
	}
}

// followsTransfer reports whether a manual failover has taken effect shortly before a failure.
func followsTransfer(c known.Circumstances) bool {
	c.Faults = xslices.Filter(c.Faults, func(fault world.FaultRecord) bool { return fault.TookEffect })
	variants, _ := c.RecentFaults(failoverMax)
	return slices.Contains(variants, servers.TransferVariant)
}

//go:embed cluster.yaml
var clusterFile string

// NewCluster returns the adapter for Redis Cluster.
func NewCluster() servers.Adapter { return clusterAdapter{spec.Embedded(clusterFile, Protocol)} }

// clusterAdapter extends the file of Redis Cluster with documented failures.
type clusterAdapter struct{ *spec.Adapter }

// Documented implements known.Documenter. Neither a move nor a manual failover may lose writes, so it
// requires a fault that disturbs nodes, and a new master. A master that takes over during a move has not
// received the marks of the open slot, which is another cause of losses.
func (clusterAdapter) Documented(c known.Circumstances) *known.Excuse {
	isPlanned := func(fault world.FaultRecord) bool {
		return fault.Variant == "conf-change/move" || fault.Variant == servers.TransferVariant
	}
	failedOver := c.LeaderChanged(failoverMax) && !c.FailedOverInMove(slotOf, failoverMax)
	c.Faults = slices.DeleteFunc(slices.Clone(c.Faults), isPlanned)
	_, fault := c.RecentFaults(failoverMax)
	// Violations of the list of shards have no operations.
	if fault == "" || len(c.Ops) == 0 || !c.IsLoss() || !failedOver {
		return nil
	}
	return &known.Excuse{
		Name: asynchronous,
		Note: "Redis Cluster replicates asynchronously, so a failover loses acknowledged writes, " +
			"and a former master returns stale values " +
			"(https://redis.io/docs/latest/operate/oss_and_stack/reference/cluster-spec/#write-safety)",
		Evidence: fault,
		Flag:     "-nodes=3",
	}
}
