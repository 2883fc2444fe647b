package ordealkv

import (
	"os"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"go.yaml.in/yaml/v3"

	"ordeal/checker/txn"
	"ordeal/harness"
	"ordeal/servers"
	"ordeal/servers/adapters/spec"
)

func TestFileWorksByItself(t *testing.T) {
	t.Parallel()
	a, err := spec.Load("ordeal.yaml", Protocol)
	require.NoError(t, err)
	require.True(t, IsClientOf(a))
	require.Empty(t, a.Traits().RealTime)
	shards, ok := servers.As[servers.Shards](a)
	require.True(t, ok)
	require.ElementsMatch(t, []servers.ShardRole{
		servers.TransferShard, servers.AddReplica, servers.RemoveReplica,
		servers.SplitShard, servers.MergeShard, servers.MoveShard,
		servers.AddLearner, servers.ChangeVoters, servers.LeaveJoint, servers.BatchSplitShard,
	}, shards.Sharding().Roles)
}

// TestFileForClientGo checks that the runs with TiKV's client keep the operations and the isolation
// level of those with the store's own.
func TestFileForClientGo(t *testing.T) {
	t.Parallel()
	const path = "../../system/interop/clientgo/ordeal.yaml"
	a, err := spec.Load(path)
	require.NoError(t, err)
	isolated, ok := servers.As[harness.Isolated](a)
	require.True(t, ok)
	require.Equal(t, txn.StrongSnapshotIsolation, isolated.Isolation())
	require.NotEmpty(t, a.Traits().ClientMilestones)

	text, err := os.ReadFile(path)
	require.NoError(t, err)
	var want, got struct {
		Shards     struct{ Fields any }
		Operations any
	}
	require.NoError(t, yaml.Unmarshal([]byte(file), &want))
	require.NoError(t, yaml.Unmarshal(text, &got))
	require.Equal(t, want, got)
}

func TestStoresServeTheAPIOfTheWorkload(t *testing.T) {
	t.Parallel()
	self, err := os.Executable()
	require.NoError(t, err)
	a := New()
	for _, workload := range []string{"register", "txn"} {
		n := servers.ExampleNodes(a, 3, servers.Settings{})[0]
		n.Workload = workload
		cmd, err := a.Command(n)
		require.NoError(t, err)
		require.Equal(t, self, cmd.Path)
		require.Equal(t, workload == "txn", slices.Contains(cmd.Args, "-api=txn"), workload)
	}
}
