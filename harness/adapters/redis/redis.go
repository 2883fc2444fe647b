// Package redis is the adapter for Redis 7 with Sentinel. Each node runs a server and a sentinel.
// Redis acknowledges a write before replicating it, so a failover can lose acknowledged writes.
// Such failures are real and not false positives.
package redis

import (
	_ "embed"

	"ordeal/harness/adapters/spec"
	"ordeal/harness/process"
)

//go:embed ordeal.yaml
var file string

// New returns the adapter.
func New() process.Adapter { return adapter{spec.Embedded(file, "redis", spec.NewProtocol(NewClient))} }

type adapter struct{ *spec.Adapter }

// Reads returns the supported read modes.
func (adapter) Reads() []process.Read {
	return []process.Read{
		{Name: "master", About: "default; reads from the master"},
		{Name: replica, About: "reads from the node's local server, which may lag"},
	}
}

const replica = "replica"
