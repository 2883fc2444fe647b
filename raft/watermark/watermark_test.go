package watermark

import (
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/internal/engine"
	"ordeal/internal/engine/simdisk"
	"ordeal/internal/version"
	"ordeal/raft"
	"ordeal/world"
)

func openEngine(t *testing.T) *engine.Engine {
	disk := simdisk.New()
	eng, err := disk.Open()
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, disk.Close()) })
	return eng
}

func TestWatermarkRisesWithWrites(t *testing.T) {
	t.Parallel()
	eng := openEngine(t)
	b := eng.NewBatch()
	table := Load(eng)
	table.OnReady(&raft.Ready{HardStateWritten: true})
	require.False(t, table.SaveIfDue(b, 0, version.V5), "a node that is alone must not catch up")
	require.NoError(t, table.Check(0))
	require.False(t, table.SaveIfDue(b, 0, version.V4))
	require.True(t, table.SaveIfDue(b, 0, version.V5))
	require.Zero(t, table.Durable())
	require.False(t, table.SaveIfDue(b, SaveTicks, version.V5), "an idle node must not write")

	table.Learn(2, 7)
	table.Learn(2, 6) // a delayed packet
	require.False(t, table.SaveIfDue(b, SaveTicks-1, version.V5))
	require.True(t, table.SaveIfDue(b, SaveTicks, version.V5))
	eng.Commit(b)

	table = Load(eng)
	require.EqualValues(t, 7, table.Of(2))
	require.NoError(t, table.Check(1))
	require.ErrorIs(t, table.Check(2), raft.ErrEntriesLost)
}

func TestPredecessorsAreIgnored(t *testing.T) {
	t.Parallel()
	var table Table
	table.SetFloor(100)
	require.NoError(t, table.Check(100))
	table.OnReady(&raft.Ready{HardStateWritten: true})
	require.True(t, table.SaveIfDue(openEngine(t).NewBatch(), 0, version.V5))
	require.EqualValues(t, 101, table.Written())
}

// TestTableOutlastsManyNodes checks that a table stays bounded while nodes come and go, and that it
// keeps both the newest node and the one that stays.
func TestTableOutlastsManyNodes(t *testing.T) {
	t.Parallel()
	table := Load(openEngine(t))
	const staying = 1
	for node := world.NodeID(2); node < 3*nodesMax; node++ {
		table.Learn(staying, 7)
		table.Learn(node, 3)
		require.EqualValues(t, 3, table.Of(node))
		require.EqualValues(t, 7, table.Of(staying))
	}
	require.Len(t, table.Others(), nodesMax)

	table.Forget(func(node world.NodeID) bool { return node != staying })
	require.Len(t, table.Others(), 1)
	require.EqualValues(t, 7, table.Of(staying))
}
