package wal

import (
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"
)

// TestReleaseWaitsForDurability checks that a segment is not released before the records that
// supersede it are durable. They may be written together with the first header that omits the
// segment, and only part of that write may survive.
func TestReleaseWaitsForDurability(t *testing.T) {
	t.Parallel()
	released := 0
	for seed := range uint64(100) {
		r := rand.New(rand.NewPCG(seed, 3))
		dir := newMemDir()
		l, _ := open(t, dir)
		write(l, 60)
		require.NoError(t, l.Sync())
		write(l, 1+r.IntN(40))
		supersededBy := l.Next() - 1
		segs := l.Segments()
		l.Release(segs[len(segs)-1].Number)
		write(l, r.IntN(40))
		var failures []*memDir
		dir.onSync = func() { failures = append(failures, dir.clone()) }
		require.NoError(t, l.Sync())
		write(l, 40)
		require.NoError(t, l.Sync())
		for _, crashed := range failures {
			crashed.simulatePowerLoss(r)
			l, first := open(t, crashed)
			if first > 1 {
				require.Greater(t, l.Next(), supersededBy, "seed %d", seed)
				released++
			}
			require.NoError(t, l.Close())
		}
	}
	require.NotZero(t, released, "no segment was ever released")
}
