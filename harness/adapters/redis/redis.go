// Package redis is the adapter for Redis 7 with Sentinel. Each node runs a server and a sentinel.
// Redis acknowledges a write before replicating it, so a failover can lose acknowledged writes.
// Such failures are real and not false positives.
package redis

import (
	_ "embed"
	"time"

	"ordeal/harness"
	"ordeal/harness/adapters/spec"
	"ordeal/harness/process"
)

//go:embed ordeal.yaml
var file string

// New returns the adapter.
func New() process.Adapter { return adapter{spec.Embedded(file, Protocol)} }

// adapter extends the file with documented failures.
type adapter struct{ *spec.Adapter }

// Documented implements process.Documenter.
func (adapter) Documented(f process.Failure) *harness.Excuse {
	// failoverMax bounds the time from the end of a fault to the end of the failover that it causes.
	const failoverMax = 30 * time.Second
	_, fault := f.RecentFaults(failoverMax)
	lags := f.IsStaleRead() && f.Settings.Read == replica
	// A failover loses writes, but the replicas must then converge on the new master.
	failedOver := fault != "" && f.IsLoss() && !f.IsDivergence()
	if f.Nodes == 1 || !(lags || failedOver) {
		return nil
	}
	return &harness.Excuse{
		Name: "asynchronous replication",
		Note: "Redis replicates asynchronously, so a failover loses acknowledged writes, " +
			"and a former master or a replica returns stale values " +
			"(https://redis.io/docs/latest/operate/oss_and_stack/management/sentinel/)",
		Evidence: fault,
		Flag:     "-nodes=1",
	}
}
