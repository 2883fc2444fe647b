package harness

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/harness/internal/stacks"
)

func TestSystemPanicked(t *testing.T) {
	t.Parallel()
	const turn = "@world/sim.(*World).Execute @world/sim.(*World).Run @harness.(*environment).waitWhile"
	// Functions are listed from the innermost. An @ stands for the module's path.
	for functions, want := range map[string]bool{
		"@system/store.(*Store).apply " + turn:                                                         true,
		"go.etcd.io/raft/v3.(*raftLog).commitTo @raft.(*Group).Step " + turn:                           true,
		"main.(*server).Step " + turn:                                                                  true,
		"@world/sim.(*World).mustNotStep main.(*server).Step " + turn:                                  true,
		"@pd.load @cluster.(*Sim).addPD @world/sim.(*World).Execute @cluster.(*Sim).Restart":           true,
		"@system/kvclient.(*Client).Get @cluster.kv.Get @workloads.register":                           true,
		"example.com/kv.(*Client).Get @workloads.register":                                             true,
		"github.com/cockroachdb/pebble.(*DB).flush @internal/kv/engine.fatal":                          true,
		"example.com/kv.(*Conn).Get @servers/adapters/kv.(*client).Get @workloads.register":            false,
		"main.(*client).Get @workloads.get @servers.(*client).Request":                                 false,
		"slices.Max @workloads.register":                                                               false,
		"@pd.(*Member).Counters @cluster/simtest.(*run).pdLeaderRotation":                              false,
		"@cluster/simtest/invariants.watch @internal/kv/event.Publish[...] @pd.(*Member).Step " + turn: false,
		"google.golang.org/protobuf/proto.Equal @cluster/simtest.(*run).compare":                       false,
		"@nemesis.Partition.Apply @harness.(*injector).injectFaults main.main":                         false,
		"@servers/adapters/internal/etcd.(*client).Get @servers.(*client).Get @workloads.register":     false,
	} {
		stack := "goroutine 1 [running]:\nmain.recovers()\n\t/src/a.go:1\n" +
			"panic({0x1, 0x2})\n\t/go/panic.go:860 +0x13a\n"
		for _, f := range strings.Fields(functions) {
			stack += strings.Replace(f, "@", stacks.ModulePrefix, 1) + "(0x1)\n\t/src/a.go:1 +0x1\n"
		}
		require.Equal(t, want, SystemCrashed(stack), functions)
	}
}
