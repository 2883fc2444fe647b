package workloads_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/workloads"
	"ordeal/workloads/internal/groups"
)

// TestTornBatchesAreReported checks which atomic reads of a group count as torn.
func TestTornBatchesAreReported(t *testing.T) {
	t.Parallel()
	g := groups.Under("k00/b")
	pairs := func(tags ...string) (kvs []checker.KV) {
		for i, tag := range tags {
			kvs = append(kvs, checker.KV{Key: g.Key(i), Value: fmt.Sprintf("%s.%d", tag, i)})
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
		kv := fixedKV{pairs: c.pairs}
		if !c.atOnce {
			kv.at = []workloads.LogPosition{{Region: 1}, {Region: 2}}
		}
		ctx := newCtx(kv)
		ctx.Fail = func(p checker.Property, _ string, _ ...any) {
			require.Equal(t, workloads.AtomicBatches, p)
			reports++
		}
		scan := workloads.Call{Kind: "scan batch", Key: g.Prefix, End: g.End(), Count: c.limit}
		play(ctx, scan, scan)
		require.LessOrEqual(t, reports, 1, c.what)
		require.Equal(t, c.torn, reports > 0, "%s: %d reports", c.what, reports)
	}
}

// TestReadersOnlyRead checks that readers never write and that the other clients do.
func TestReadersOnlyRead(t *testing.T) {
	t.Parallel()
	for _, w := range withoutTransactions(t) {
		o := run(t, 1, w, workloads.Knobs{Readers: 2, KeysMax: 50}, clusterFaults{}, 200*time.Millisecond)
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
