package groups

import (
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/workloads/internal/keyspace"
)

// TestCompanion checks that batches and range deletions include the companion, and that reads of
// the group do not.
func TestCompanion(t *testing.T) {
	t.Parallel()
	g := Under(keyspace.Coarse.HotKey("/b", 3, 8, 2))
	require.Contains(t, g.All(), g.Companion())
	require.NotContains(t, g.Keys(), g.Companion())
	for _, k := range g.Keys() {
		require.Less(t, k, g.End())
	}
	require.GreaterOrEqual(t, g.Companion(), g.End())
	require.Less(t, g.Companion(), g.EndOfAll())
	next := Under(keyspace.Coarse.HotKey("/b", 3, 8, 3))
	require.False(t, g.Prefix < next.Key(0) && next.Key(0) < g.EndOfAll(), "no other keys may lie in the group's range")
}

// TestMultiPartDeletions checks that a group may appear torn only if a deletion had two parts. It
// is a regression test for batch seed 70181, in which the regions merged between the two parts and
// a batch was written.
func TestMultiPartDeletions(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		what          string
		do            func(w *Tracker) [][]string
		before, after int // reports before and after the last step
	}{
		{"seen during an atomic deletion", func(w *Tracker) [][]string {
			w.BeginDeletion()
			return [][]string{w.RecordTornRead("torn"), w.FinishDeletion(true)}
		}, 0, 1},
		{"seen during a multi-part deletion", func(w *Tracker) [][]string {
			w.BeginDeletion()
			return [][]string{w.RecordTornRead("torn"), w.FinishDeletion(false)}
		}, 0, 0},
		{"seen after a multi-part deletion", func(w *Tracker) [][]string {
			w.BeginDeletion()
			return [][]string{w.FinishDeletion(false), w.RecordTornRead("torn")}
		}, 0, 0},
		{"seen after an atomic deletion", func(w *Tracker) [][]string {
			w.BeginDeletion()
			return [][]string{w.FinishDeletion(true), w.RecordTornRead("torn")}
		}, 0, 1},
		{"one of two deletions is still in progress", func(w *Tracker) [][]string {
			w.BeginDeletion()
			w.BeginDeletion()
			w.RecordTornRead("torn")
			return [][]string{w.FinishDeletion(true), w.FinishDeletion(true)}
		}, 0, 1},
	} {
		steps := c.do(new(Tracker))
		require.Len(t, steps[0], c.before, c.what)
		require.Len(t, steps[1], c.after, c.what)
	}
}
