package adaptertest_test

import (
	"testing"

	"ordeal/servers"
	"ordeal/servers/adapters/adaptertest"
	"ordeal/servers/adapters/internal/etcd"
)

// Call Run from a test of the adapter. It starts real servers, so this example does not execute it.
func ExampleRun() {
	_ = func(t *testing.T) {
		adaptertest.Run(t, etcd.New(), servers.Settings{Bin: "/usr/bin/etcd"})
	}
}
