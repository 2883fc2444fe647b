package wal

import (
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"
)

// TestRemoveFreeKeepsNeededFiles checks that the log can be opened after each step of shrinking it.
func TestRemoveFreeKeepsNeededFiles(t *testing.T) {
	t.Parallel()
	dir := newMemDir()
	l, _ := open(t, dir)
	write(l, 200)
	require.NoError(t, l.Sync())
	before := l.FileBytes()
	segs := l.Segments()
	l.Release(segs[len(segs)-1].Number)
	for range 2 {
		require.NoError(t, l.RemoveFree())
		require.NoError(t, dir.Sync())
		crashed := dir.clone()
		crashed.simulatePowerLoss(rand.New(rand.NewPCG(1, 1)))
		recovered, _ := open(t, crashed)
		require.Equal(t, l.Next(), recovered.Next())
		l.Roll()
		write(l, 1)
		require.NoError(t, l.Sync())
	}
	require.Less(t, l.FileBytes(), before/2)
}

// TestFileNumbersWithFiveDigits covers a log that has created and removed many files.
func TestFileNumbersWithFiveDigits(t *testing.T) {
	t.Parallel()
	dir := newMemDir()
	l, _ := open(t, dir)
	l.lastSlotNumber = 9998
	write(l, 200)
	require.NoError(t, l.Close())
	reopened, _ := open(t, dir)
	require.Equal(t, l.Next(), reopened.Next())
}
