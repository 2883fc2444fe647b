package ordealkv

import (
	"os"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/harness/adapters/spec"
	"ordeal/harness/process"
)

func TestFileWorksByItself(t *testing.T) {
	t.Parallel()
	a, err := spec.Load("ordeal.yaml", Protocol)
	require.NoError(t, err)
	require.True(t, IsClientOf(a))
	require.Empty(t, a.Traits().RealTime)
	shards, ok := process.As[process.Shards](a)
	require.True(t, ok)
	require.ElementsMatch(t, []process.ShardRole{
		process.TransferShard, process.AddReplica, process.RemoveReplica,
		process.SplitShard, process.MergeShard, process.MoveShard,
		process.AddLearner, process.ChangeVoters, process.LeaveJoint, process.BatchSplitShard,
	}, shards.Sharding().Roles)
}

func TestStoresServeTheAPIOfTheWorkload(t *testing.T) {
	t.Parallel()
	self, err := os.Executable()
	require.NoError(t, err)
	a := New()
	for _, workload := range []string{"register", "txn"} {
		n := process.ExampleNodes(a, 3, process.Settings{})[0]
		n.Workload = workload
		cmd, err := a.Command(n)
		require.NoError(t, err)
		require.Equal(t, self, cmd.Path)
		require.Equal(t, workload == "txn", slices.Contains(cmd.Args, "-api=txn"), workload)
	}
}
