package live_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"ordeal/checker"
	"ordeal/cluster"
	"ordeal/cluster/internal/workloadkv"
	"ordeal/cluster/live"
	"ordeal/internal/kv/proto/region"
	"ordeal/nemesis"
	"ordeal/workloads"
	"ordeal/world"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// settleMax bounds the wait for a healed cluster to become quiescent. Only a failing test waits
// that long.
const settleMax = 30 * time.Second

// newReal starts a cluster in dir, and closes it when the test ends.
func newReal(t *testing.T, cfg cluster.Config, dir string) *live.Real {
	t.Helper()
	c, err := live.NewReal(cfg, dir)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, c.Close()) })
	require.NoError(t, c.Start())
	return c
}

// startNemesis runs a fault schedule in the background. The channel receives its records.
func startNemesis(t *testing.T, c *live.Real, limit time.Duration, text string) <-chan []world.FaultRecord {
	t.Helper()
	schedule, err := nemesis.ParseSchedule(text)
	require.NoError(t, err)
	done := make(chan []world.FaultRecord, 1)
	c.World.Go(cluster.NemesisNode, "nemesis", func(p world.Proc) { done <- nemesis.Run(p, c, schedule, limit, nil) })
	return done
}

// TestRealSplitRegion splits a region at more keys than one batch can hold.
func TestRealSplitRegion(t *testing.T) {
	t.Parallel()
	c := newReal(t, cluster.DefaultRealConfig(), t.TempDir())
	var keys [][]byte
	for i := range region.SplitKeysMax + 1 {
		keys = append(keys, fmt.Appendf(nil, "k%04d", i))
	}
	require.NoError(t, c.SplitRegion(keys))
	require.NoError(t, c.WaitQuiescent(settleMax))
	require.Len(t, c.Regions(), len(keys)+1)
}

// TestRealLinearizableDuringCrash runs the simulation's workload, nemesis and checker
// unchanged against a real cluster.
func TestRealLinearizableDuringCrash(t *testing.T) {
	t.Parallel()
	const (
		regions  = 4
		clients  = 4
		duration = 2 * time.Second
		opsMin   = 50
	)
	cfg := cluster.DefaultRealConfig()
	cfg.Clients = clients
	cfg.SplitKeys = workloads.SplitKeys(regions)
	c := newReal(t, cfg, t.TempDir())
	require.Len(t, c.Regions(), regions)

	nemesisDone := startNemesis(t, c, duration, `
+0.400s for 0.700s kill leader(1)
+1.500s transfer-leader region(0) to(0)`)

	recs := make([]*checker.Recorder, clients)
	keys := make([]*workloads.KeySet, clients)
	for i := range clients {
		recs[i] = checker.NewRecorder(i)
		keys[i] = workloads.NewKeySet()
		runClient(c, recs[i], keys[i], i, clients, func(ctx *workloads.Ctx) {
			end := ctx.Proc.Now().Add(duration)
			// On a busy machine, the duration alone may yield too few operations to check.
			ctx.Stop = func() bool {
				now := ctx.Proc.Now()
				return now >= end && (recs[i].Len() >= opsMin || now >= end.Add(settleMax))
			}
			runRegisterClient(ctx)
		})
	}
	c.World.Wait()
	records := <-nemesisDone
	for _, r := range records {
		t.Log(r)
	}
	require.Contains(t, records[0].Evidence, "down")
	require.NoError(t, c.WaitQuiescent(settleMax))

	unread := make([][]string, clients)
	for i := range clients {
		runClient(c, recs[i], keys[i], i, clients, func(ctx *workloads.Ctx) {
			unread[i] = workloads.FinalReads(ctx, keys[i].Used(), workloads.FinalProgress{})
		})
	}
	c.World.Wait()
	for i := range clients {
		require.Empty(t, unread[i])
	}
	h := checker.Merge(recs...)
	t.Logf("%+v", h.Count())
	require.Greater(t, h.Count().Ok, clients*opsMin/2)
	got := checker.Check(h, checker.Options{})
	require.Equal(t, checker.OK, got.Verdict, got.Reasons)
}

func runRegisterClient(ctx *workloads.Ctx) {
	w, err := workloads.ByName("register")
	if err != nil {
		panic(err)
	}
	w.Client(ctx)
}

// runClient starts f in the background, as client id of the given number of clients.
func runClient(
	c *live.Real, rec *checker.Recorder, keys *workloads.KeySet, id, clients int, f func(*workloads.Ctx),
) {
	c.World.Go(cluster.FirstClient+world.NodeID(id), fmt.Sprintf("c%d", id), func(p world.Proc) {
		f(&workloads.Ctx{
			Proc:    p,
			Client:  workloadkv.NewKV(c.Client(p), nil),
			Rec:     rec,
			ID:      id,
			Clients: clients,
			Rand:    p.Rand(),
			Keys:    keys,
			Knobs:   workloads.Knobs{Regions: 4, RotateAfter: 500 / clients, FinalWithin: settleMax},
		})
	})
}

// TestRealRestart checks that a cluster locks its directory, and keeps its data and regions when it
// is reopened.
func TestRealRestart(t *testing.T) {
	t.Parallel()
	cfg := cluster.DefaultRealConfig()
	cfg.Stores = 2
	cfg.Replicas = 1
	cfg.SplitKeys = [][]byte{[]byte("m")}
	dir := t.TempDir()
	c := newReal(t, cfg, dir)
	keys := []string{"a", "m", "z"}
	require.NoError(t, c.Do(cluster.FirstClient, "writer", func(p world.Proc) error {
		cl := c.Client(p)
		for _, k := range keys {
			if _, err := cl.Put([]byte(k), []byte("v"+k)); err != nil {
				return err
			}
		}
		return nil
	}))
	_, err := live.NewReal(cfg, dir)
	require.ErrorContains(t, err, "is another process using it?")
	before := c.Regions()
	require.NoError(t, c.Close())
	require.Error(t, c.Do(cluster.FirstClient, "late", func(world.Proc) error { return nil }))

	c = newReal(t, cfg, dir)
	require.NoError(t, c.Do(cluster.FirstClient, "reader", func(p world.Proc) error {
		cl := c.Client(p)
		for _, k := range keys {
			v, found, _, err := cl.Get([]byte(k))
			if err != nil || !found || string(v) != "v"+k {
				return fmt.Errorf("get %s: %q, %v, %v", k, v, found, err)
			}
		}
		return nil
	}))
	after := c.Regions()
	require.Len(t, after, 2)
	for i := range after {
		require.Equal(t, before[i].ID, after[i].ID)
	}
}

// TestRealNemesisTarget checks the operations that the nemesis uses on a real cluster: listing
// nodes and regions, splitting, crashing, restarting and cutting links.
func TestRealNemesisTarget(t *testing.T) {
	t.Parallel()
	cfg := cluster.DefaultRealConfig()
	cfg.Clients = 1
	cfg.Replicas = 2
	cfg.PD.Schedulers = nil
	c := newReal(t, cfg, t.TempDir())
	require.Equal(t, []world.NodeID{1, 2, 3}, c.Stores())
	require.Equal(t, []world.NodeID{cluster.FirstClient}, c.Procs())

	first := c.Regions()
	require.Len(t, first, 1)
	require.Len(t, first[0].Peers, 2)
	require.NoError(t, c.Do(cluster.NemesisNode, "admin", func(p world.Proc) error {
		cl := c.Client(p)
		for i := range 10 {
			if _, err := cl.Put(fmt.Appendf(nil, "k%d", i), []byte("v")); err != nil {
				return err
			}
		}
		return c.Split(p, c.SplitKey(p, first[0].ID))
	}))
	require.NoError(t, c.WaitQuiescent(settleMax))
	halves := c.Regions()
	require.Len(t, halves, 2)
	require.Equal(t, "k5", string(halves[1].Start))

	// While PD is down, the last known regions are returned.
	_, err := c.Crash(cluster.PDNode)
	require.NoError(t, err)
	require.Len(t, c.Regions(), 2)
	require.Error(t, c.WaitQuiescent(0))
	require.NoError(t, c.Restart(cluster.PDNode))
	require.NoError(t, c.WaitQuiescent(settleMax))

	for _, s := range c.Stores() {
		c.Cut(cluster.FirstClient, s)
	}
	before := c.World.Stats().Cut
	require.Error(t, c.Do(cluster.FirstClient, "cut off", func(p world.Proc) error {
		_, err := c.Client(p).Put([]byte("k"), []byte("v"))
		return err
	}))
	require.Greater(t, c.World.Stats().Cut, before)
	c.World.HealNetwork()
}

// TestRealSkipsUnsupportedFaults checks that per-machine faults are skipped on a single-process
// cluster, and that the records explain why.
func TestRealSkipsUnsupportedFaults(t *testing.T) {
	t.Parallel()
	c := newReal(t, cluster.DefaultRealConfig(), t.TempDir())
	nemesisDone := startNemesis(t, c, time.Minute, `
+0s for 0.010s pause store(1)
+0s for 0.010s crash-at anything all
+0s for 0.010s wipe store(1)`)
	var why []string
	for _, r := range <-nemesisDone {
		why = append(why, r.Skipped)
	}
	require.Equal(t, []string{
		"not available here: this system does not support node pauses",
		"not available here: this system does not support failpoints",
		"not available here: this system does not support disk corruption and loss",
	}, why)
}
