package sim_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/cluster"
	"ordeal/cluster/simtest/internal/simrpc"
	clustersim "ordeal/cluster/simtest/sim"
	"ordeal/internal/kv/proto/kvrpcpb"
	"ordeal/internal/xslices"
	"ordeal/system/kvclient"
	"ordeal/workloads"
	"ordeal/world"
	"ordeal/world/pacing"
	"ordeal/world/sim"
)

// application is a simulated application on a cluster of three stores.
type application struct {
	world.Proc
	t   *testing.T
	sim *clustersim.Sim
	app *simrpc.App
	// attempts lists the attempts of its clients.
	attempts []timedAttempt
	// began is the start of the current attempt.
	began world.Time
}

type timedAttempt struct {
	kvclient.Attempt
	took time.Duration
}

func (a *application) BeginAttempt(bool) { a.began = a.Now() }

func (a *application) EndAttempt(attempt kvclient.Attempt) {
	a.attempts = append(a.attempts, timedAttempt{Attempt: attempt, took: a.Now().Sub(a.began)})
}

// newClient returns another client of the application.
func (a *application) newClient() workloads.KV {
	return a.sim.WorkloadKV(a.Proc, a.app, kvclient.Leader, clustersim.Habits{Tracer: a}, nil /* onStats */)
}

// put writes "a" with a new client, which must succeed, and returns its attempts.
func (a *application) put() []timedAttempt {
	a.attempts = nil
	require.NoError(a.t, a.newClient().Put(a.t.Context(), "a", "1"))
	return a.attempts
}

// runApplication calls f after a first write, with the store that has served it.
func runApplication(t *testing.T, f func(a *application, leader world.NodeID)) {
	t.Helper()
	const delay = 100 * time.Microsecond
	w := sim.New(sim.Config{
		Seed: 1,
		Net:  sim.NetConfig{LatencyMin: delay, LatencyMax: delay},
		Disk: sim.DiskConfig{SyncMin: delay, SyncMax: delay},
	})
	t.Cleanup(func() { _ = w.Close() })
	cfg := cluster.DefaultConfig()
	cfg.Stores, cfg.Client.OpTimeout = 3, 10*time.Second
	c, err := clustersim.New(w, cfg)
	require.NoError(t, err)
	require.NoError(t, c.Start())
	running := true
	w.Go(cluster.FirstClient, "application", func(p world.Proc) {
		app := c.NewApp(cluster.FirstClient, 1 /* seed */, simrpc.Faults{}, func() bool { return true })
		a := &application{Proc: p, t: t, sim: c, app: app}
		first := a.put()
		f(a, first[len(first)-1].To.Node)
		running = false
	})
	require.True(t, w.RunWhile(func() bool { return running }, w.Now().Add(time.Minute)))
}

func TestApplicationGivesUpOnSilentStore(t *testing.T) {
	t.Parallel()
	runApplication(t, func(a *application, leader world.NodeID) {
		require.NoError(t, a.sim.World.Pause(leader))
		a.Sleep(200 * time.Millisecond)
		attempts := a.put()
		require.Equal(t, leader, attempts[0].To.Node)
		require.ErrorIs(t, attempts[0].Err, world.ErrRefused)
		require.Equal(t, 500*time.Millisecond, attempts[0].took)
		for _, later := range attempts[1:] {
			require.Less(t, later.took, 100*time.Millisecond, "only the first probe is awaited")
		}
	})
}

func TestWriteToStoreThatHasJustFrozenIsUnknown(t *testing.T) {
	t.Parallel()
	runApplication(t, func(a *application, leader world.NodeID) {
		require.NoError(t, a.sim.World.Pause(leader))
		a.attempts = nil
		require.ErrorIs(t, a.newClient().Put(t.Context(), "a", "2"), kvclient.ErrOutcomeUnknown)
		require.Len(t, a.attempts, 1)
		require.Greater(t, a.attempts[0].took, 2*time.Second, "a write outwaits the timeout of other calls")
	})
}

func TestApplicationSharesWhatItKnowsOfSilentStores(t *testing.T) {
	t.Parallel()
	runApplication(t, func(a *application, leader world.NodeID) {
		require.NoError(t, a.sim.World.Pause(leader))
		a.attempts = nil
		_, err := a.newClient().(workloads.Ranges).Scan(t.Context(), "a", "b", 1 /* limit */, false /* reverse */)
		require.NoError(t, err)
		require.Greater(t, a.attempts[0].took, 2*time.Second, "a scan outwaits the timeout of other calls")

		// Even a route to the silent store now begins at another peer.
		a.attempts = nil
		kv := a.newClient()
		kv.(workloads.Routable).Route(workloads.Route{Key: "a", Node: leader})
		require.NoError(t, kv.Put(t.Context(), "a", "2"))
		require.NotEqual(t, leader, a.attempts[0].To.Node)
	})
}

func TestApplicationPausesBeforeItReconnects(t *testing.T) {
	t.Parallel()
	runApplication(t, func(a *application, leader world.NodeID) {
		call := func() error {
			_, err := a.app.Invoke(leader, &kvrpcpb.RawGetRequest{Context: &kvrpcpb.Context{}}, time.Second)
			return err
		}
		require.NoError(t, a.sim.World.Crash(leader))
		require.ErrorIs(t, call(), world.ErrReset)
		require.ErrorIs(t, call(), world.ErrRefused)
		require.NoError(t, a.sim.World.Restart(leader))
		require.ErrorIs(t, call(), world.ErrRefused)
		a.Sleep(kvclient.ReconnectDelayMax)
		require.NoError(t, call())
	})
}

// TestWriteWaitsForHeldAppend pauses each follower in turn. The other one was the slower one, whose appends
// the leader's link holds.
func TestWriteWaitsForHeldAppend(t *testing.T) {
	t.Parallel()
	runApplication(t, func(a *application, leader world.NodeID) {
		client := a.sim.Client(a.Proc) // its calls have no random latencies
		put := func() time.Duration {
			a.Sleep(2 * pacing.HoldMax) // until the links are idle
			_, err := client.Put([]byte("a"), []byte("2"))
			require.NoError(t, err)
			return client.LastOpStats().Took
		}
		followers := xslices.Without([]world.NodeID{1, 2, 3}, leader)
		for i := range 4 {
			paused := followers[i%2]
			require.NoError(t, a.sim.World.Pause(paused))
			if took := put(); i > 0 {
				require.InDelta(t, pacing.HoldMax, took, float64(time.Millisecond))
			}
			require.Less(t, put(), time.Millisecond, "the other follower has taken its place")
			a.sim.World.Resume(paused)
		}
	})
}
