package workloads

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/world"
)

// TestTornBatchesAreReported checks which atomic reads of a group count as torn.
func TestTornBatchesAreReported(t *testing.T) {
	t.Parallel()
	g := groupOf(coarseGrid.hotKey("/b", 3, 8, 2))
	pairs := func(tags ...string) (kvs []checker.KV) {
		for i, tag := range tags {
			kvs = append(kvs, checker.KV{Key: g.key(i), Value: fmt.Sprintf("%s.%d", tag, i)})
		}
		return kvs
	}
	for _, c := range []struct {
		what   string
		pairs  []checker.KV
		limit  int
		atOnce bool
		torn   bool
	}{
		{"whole", pairs("a", "a", "a", "a"), 4, true, false},
		{"absent", nil, 4, true, false},
		{"truncated by the limit", pairs("a", "a"), 2, true, false},
		{"two batches", pairs("a", "a", "b", "b"), 4, true, true},
		{"partial batch", pairs("a", "a"), 4, true, true},
		{"fewer keys than the limit", pairs("a"), 3, true, true},
		{"non-atomic read", pairs("a", "b", "b", "b"), 4, false, false},
	} {
		reports := 0
		ctx := &Ctx{Proc: noProc{}, Keys: NewKeySet(), Fail: func(checker.Property, string, ...any) { reports++ }}
		b := &batchClient{hotSet: hotSet{Ctx: ctx}}
		for range 2 {
			b.checkAtomic(g, "scan", c.pairs, c.limit, c.atOnce)
		}
		require.Equal(t, c.torn, reports == 1, "%s: %d reports", c.what, reports)
	}
}

// TestMultiPartDeletions checks that a group may appear torn only if a deletion had two parts. It
// is a regression test for batch seed 70181, in which the regions merged between the two parts and
// a batch was written.
func TestMultiPartDeletions(t *testing.T) {
	t.Parallel()
	g := groupOf(coarseGrid.hotKey("/b", 3, 8, 2))
	for _, c := range []struct {
		what          string
		do            func(w *atomicityTracker) [][]string
		before, after int // reports before and after the last step
	}{
		{"seen during an atomic deletion", func(w *atomicityTracker) [][]string {
			w.deleting++
			return [][]string{w.recordTornRead("torn"), w.finishDeletion(true)}
		}, 0, 1},
		{"seen during a multi-part deletion", func(w *atomicityTracker) [][]string {
			w.deleting++
			return [][]string{w.recordTornRead("torn"), w.finishDeletion(false)}
		}, 0, 0},
		{"seen after a multi-part deletion", func(w *atomicityTracker) [][]string {
			w.deleting++
			return [][]string{w.finishDeletion(false), w.recordTornRead("torn")}
		}, 0, 0},
		{"seen after an atomic deletion", func(w *atomicityTracker) [][]string {
			w.deleting++
			return [][]string{w.finishDeletion(true), w.recordTornRead("torn")}
		}, 0, 1},
		{"one of two deletions is still in progress", func(w *atomicityTracker) [][]string {
			w.deleting += 2
			w.recordTornRead("torn")
			return [][]string{w.finishDeletion(true), w.finishDeletion(true)}
		}, 0, 1},
	} {
		steps := c.do(NewKeySet().atomicityOf(g))
		require.Len(t, steps[0], c.before, c.what)
		require.Len(t, steps[1], c.after, c.what)
	}
}

// TestCompanion checks that batches and range deletions include the companion, and that reads of
// the group do not.
func TestCompanion(t *testing.T) {
	t.Parallel()
	g := groupOf(coarseGrid.hotKey("/b", 3, 8, 2))
	require.Contains(t, g.all(), g.companion())
	require.NotContains(t, g.keys(), g.companion())
	for _, k := range g.keys() {
		require.Less(t, k, g.end())
	}
	require.GreaterOrEqual(t, g.companion(), g.end())
	require.Less(t, g.companion(), g.endOfAll())
	next := groupOf(coarseGrid.hotKey("/b", 3, 8, 3))
	require.False(t, g.prefix < next.key(0) && next.key(0) < g.endOfAll(), "no other keys may lie in the group's range")
}

// noProc is a proc that implements only Now.
type noProc struct{ world.Proc }

func (noProc) Now() world.Time { return 0 }

// TestReadersOnlyRead checks that readers never write and that the other clients do.
func TestReadersOnlyRead(t *testing.T) {
	t.Parallel()
	for _, w := range withoutTransactions() {
		o := run(t, 1, w, Knobs{Readers: 2, KeysMax: 50}, TestFaults{}, 200*time.Millisecond)
		wrote := map[int]bool{}
		for _, op := range o.history.Ops {
			if op.Kind != checker.Get && op.Kind != checker.Scan && op.Invoke > 0 {
				wrote[op.Client] = true
			}
		}
		require.True(t, wrote[clients-1], w.Name)
		require.False(t, wrote[1], w.Name)
	}
}
