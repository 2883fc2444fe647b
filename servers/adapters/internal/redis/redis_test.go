package redis

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/checker/anomaly"
	"ordeal/checker/report"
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

// TestClusterExcusesNoLossInOpenSlot has a failover of region 1 at second 50, and a loss at second 52.
func TestClusterExcusesNoLossInOpenSlot(t *testing.T) {
	t.Parallel()
	const second = world.Time(time.Second)
	f := known.Circumstances{DataNodes: 6, Name: anomaly.LostWrite, Since: 45 * second, Seen: 52 * second}
	f.Ops = []checker.Op{{Kind: checker.Get, Key: "{03}a"}}
	f.Faults = []world.FaultRecord{{Kind: "kill", Fault: "kill n1", AtS: 47, HealS: 51}}
	f.Leaders = []report.Leader{{Region: 1, Store: 1}, {Region: 1, Store: 4, From: 50 * second}}
	slot := slotOf("{03}")
	for name, c := range map[string]struct {
		move      known.SlotMove
		isExcused bool
	}{
		"open":         {known.SlotMove{Slot: slot, Regions: [2]uint64{1, 2}, From: 46 * second, To: 51 * second}, false},
		"never closed": {known.SlotMove{Slot: slot, Regions: [2]uint64{2, 1}, From: second}, false},
		"other slot":   {known.SlotMove{Slot: slot + 1, Regions: [2]uint64{1, 2}, From: second}, true},
		"other shards": {known.SlotMove{Slot: slot, Regions: [2]uint64{2, 3}, From: second}, true},
		"earlier":      {known.SlotMove{Slot: slot, Regions: [2]uint64{1, 2}, From: second, To: 40 * second}, true},
		"later":        {known.SlotMove{Slot: slot, Regions: [2]uint64{1, 2}, From: 51 * second}, true},
	} {
		f.Moves = []known.SlotMove{c.move}
		require.Equal(t, c.isExcused, clusterAdapter{}.Documented(f) != nil, name)
	}

	f.Moves, f.Shards = nil, []uint64{1}
	require.NotNil(t, clusterAdapter{}.Documented(f))
	f.Shards = []uint64{2}
	require.Nil(t, clusterAdapter{}.Documented(f), "the key's shard has kept its master")
}
