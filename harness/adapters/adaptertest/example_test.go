package adaptertest_test

import (
	"testing"

	"ordeal/harness/adapters/adaptertest"
	"ordeal/harness/adapters/etcd"
	"ordeal/harness/process"
)

// Call Run from a test of the adapter. It starts real servers, so this example does not execute it.
func ExampleRun() {
	_ = func(t *testing.T) {
		adaptertest.Run(t, etcd.New(), process.Settings{Bin: "/usr/bin/etcd"})
	}
}
