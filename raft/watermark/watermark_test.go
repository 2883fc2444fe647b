package watermark

import (
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/internal/kv/engine"
	"ordeal/internal/kv/engine/simdisk"
	"ordeal/internal/kv/version"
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
	require.EqualValues(t, 7, table.Of(2).GetWatermark())
	require.NoError(t, table.Check(1))
	require.ErrorIs(t, table.Check(2), raft.ErrEntriesLost)
}

// runIncarnation starts a node on a disk, and returns the watermarks that it announces.
func runIncarnation(eng *engine.Engine, nonce uint64, v version.Version) (announced []uint64) {
	table := Load(eng)
	table.OnStarted(nonce)
	b := eng.NewBatch()
	for save := range uint64(5) {
		table.OnReady(&raft.Ready{HardStateWritten: true})
		table.SaveIfDue(b, save*SaveTicks, v)
		announced = append(announced, table.Written())
	}
	eng.Commit(b)
	return announced
}

// TestCopyNeverCatchesUp checks that a witness which returns late still reveals a copy, in whichever
// order it learns the watermarks of the two disks.
func TestCopyNeverCatchesUp(t *testing.T) {
	t.Parallel()
	rng := rand.New(rand.NewPCG(1, 2))
	original, older := openEngine(t), openEngine(t)
	var kept []uint64
	for _, eng := range []*engine.Engine{original, older} {
		kept = runIncarnation(eng, 7, version.V6)
	}
	lost := append(runIncarnation(original, rng.Uint64(), version.V6), kept[len(kept)-1]+1)

	for range 10 {
		latest := runIncarnation(older, rng.Uint64(), version.V6)
		kept = append(kept, latest...)
		table := Load(older)
		require.NoError(t, table.Check(kept...))
		for _, w := range lost {
			for _, order := range [][]uint64{append(latest, w), append([]uint64{w}, latest...)} {
				var witness Table
				for _, announced := range order {
					witness.Learn(1, announced)
				}
				known := witness.Of(1)
				require.ErrorIs(t, table.Check(known.GetWatermark(), known.GetEarlier()), raft.ErrEntriesLost)
			}
		}
	}
	require.NoError(t, Override(older))
	table := Load(older)
	require.NoError(t, table.Check(lost...))
}

func TestVersion5StoresNoNewFields(t *testing.T) {
	t.Parallel()
	eng := openEngine(t)
	require.Equal(t, []uint64{1, 2, 3, 4, 5}, runIncarnation(eng, 7, version.V5))
	table := Load(eng)
	table.Learn(2, 1)
	table.Learn(2, gapMax)
	b := eng.NewBatch()
	require.True(t, table.SaveIfDue(b, 0, version.V5))
	eng.Commit(b)
	table = Load(eng)
	require.Zero(t, table.Of(2).GetEarlier())
	require.Empty(t, table.gaps)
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
		require.EqualValues(t, 3, table.Of(node).GetWatermark())
		require.EqualValues(t, 7, table.Of(staying).GetWatermark())
	}
	require.Len(t, table.Others(), nodesMax)

	table.Forget(func(node world.NodeID) bool { return node != staying })
	require.Len(t, table.Others(), 1)
	require.EqualValues(t, 7, table.Of(staying).GetWatermark())
}
