package cluster_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/cluster"
	"ordeal/nemesis"
	"ordeal/workloads"
	"ordeal/world"
)

// TestRealChurn runs a real cluster whose regions split, merge and move, for the race detector.
func TestRealChurn(t *testing.T) {
	t.Parallel()
	const (
		clients = 4
		lasts   = 2 * time.Second
	)
	cfg := cluster.DefaultRealConfig()
	cfg.Clients, cfg.Stores = clients, 4
	cfg.Store.LeaseReads = true
	cfg.Store.RegionSplitKeys, cfg.Store.RegionMergeKeys, cfg.Store.MergeRestTicks = 40, 10, 20
	cfg.Store.ConsistencyCheckTicks, cfg.Store.LogEntriesMax = 20, 16
	cfg.SplitKeys = workloads.SplitKeys(4)
	c := newReal(t, cfg, t.TempDir())

	schedule, err := nemesis.ParseSchedule("+0.200s merge region(0) right\n+0.400s split region(1)\n+0.600s for 0.400s kill leader(1)\n" +
		"+0.800s conf-change replace region(2) 0->0\n+1.000s merge region(2) left\n+1.200s transfer-leader region(0) to(0)\n")
	require.NoError(t, err)
	nemesisDone := make(chan []nemesis.Record, 1)
	c.World.Go(cluster.NemesisNode, "nemesis", func(p world.Proc) { nemesisDone <- nemesis.Run(p, c, schedule, lasts, nil) })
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
