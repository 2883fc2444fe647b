package redis

import (
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/checker/anomaly"
	"ordeal/harness/known"
	"ordeal/servers"
	"ordeal/world"
)

// TestDocumented checks that an excuse needs a failover or a read from a replica.
func TestDocumented(t *testing.T) {
	t.Parallel()
	f := known.Circumstances{DataNodes: 3}
	f.Name = anomaly.StaleRead
	f.Seen = 10
	require.Nil(t, adapter{}.Documented(f), "the master without a fault")

	f.ReadMode = replica
	require.NotNil(t, adapter{}.Documented(f), "a replica")

	f.ReadMode = ""
	f.Faults = []world.FaultRecord{{Fault: "crash n1"}}
	require.Nil(t, adapter{}.Documented(f), "the same master after a fault")

	f.Faults = []world.FaultRecord{{Variant: servers.TransferVariant, Fault: "transfer-leader", TookEffect: true}}
	require.NotNil(t, adapter{}.Documented(f), "the master after a failover")

	f.Name = known.KindDiverged
	require.Nil(t, adapter{}.Documented(f), "a lasting divergence")
}

// TestClusterNeedsFailover checks that a fault alone excuses no loss in Redis Cluster.
func TestClusterNeedsFailover(t *testing.T) {
	t.Parallel()
	f := known.Circumstances{DataNodes: 6}
	f.Name = anomaly.LostWrite
	f.Seen = 10
	f.Ops = []checker.Op{{Kind: checker.Get}}
	f.Faults = []world.FaultRecord{{Kind: "kill", Fault: "kill n1"}}
	require.Nil(t, clusterAdapter{}.Documented(f))
}
