package nats

import (
	"slices"

	"ordeal/harness/process"
)

// Documented implements process.Documenter.
func (adapter) Documented(f process.Failure) string {
	switch {
	case f.IsStaleRead() && f.Settings.Read == direct:
		return "any replica may serve a direct get (https://docs.nats.io/nats-concepts/jetstream/key-value-store); " +
			"-read=leader reads from the leader"
	case f.IsLoss() && f.PowerLoss && !slices.Contains(f.Settings.Args, "sync_interval=always"):
		return "NATS acknowledges writes at once and syncs them every two minutes " +
			"(https://github.com/nats-io/nats-server/issues/7564); -args=sync_interval=always syncs each"
	}
	return ""
}
