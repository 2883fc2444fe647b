package live_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/cluster"
	"ordeal/pd"
	"ordeal/workloads"
)

// TestRealChurn runs a real cluster whose regions split, merge and move, for the race detector.
func TestRealChurn(t *testing.T) {
	t.Parallel()
	const (
		clients = 4
		lasts   = 2 * time.Second
	)
	cfg := cluster.DefaultRealConfig()
	cfg.Clients = clients
	cfg.Stores = 4
	cfg.Store.LeaseReads = true
	cfg.Store.RegionSplitKeys = 40
	cfg.EnableMerging(pd.Merging{RegionBytesMax: 1 << 20, RegionKeysMax: 10, SplitInterval: 200 * time.Millisecond})
	cfg.Store.ConsistencyCheckTicks = 20
	cfg.Store.LogEntriesMax = 16
	cfg.SplitKeys = workloads.SplitKeys(4)
	c := newReal(t, cfg, t.TempDir())

	nemesisDone := startNemesis(t, c, lasts, `
+0.200s merge region(0) right
+0.400s split region(1)
+0.600s for 0.400s kill leader(1)
+0.800s conf-change replace region(2) 0->0
+1.000s merge region(2) left
+1.200s transfer-leader region(0) to(0)`)
	churn, err := workloads.ByName("churn")
	require.NoError(t, err)
	recs := make([]*checker.Recorder, clients)
	for i := range clients {
		recs[i] = checker.NewRecorder(i)
		runClient(c, recs[i], workloads.NewKeySet(), i, clients, func(ctx *workloads.Ctx) {
			end := ctx.Proc.Now().Add(lasts)
			ctx.Stop = func() bool { return ctx.Proc.Now() >= end }
			churn.Client(ctx)
		})
	}
	c.World.Wait()
	for _, r := range <-nemesisDone {
		t.Log(r)
	}
	require.NoError(t, c.WaitQuiescent(settleMax))
	h := checker.Merge(recs...)
	require.Positive(t, h.Count().Ok)
	got := checker.Check(h, checker.Options{})
	require.Equal(t, checker.OK, got.Verdict, got.Reasons)
}
