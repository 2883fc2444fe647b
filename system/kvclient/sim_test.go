package kvclient_test

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/cluster"
	"ordeal/cluster/clustertest"
	"ordeal/internal/kv/event"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/region"
	"ordeal/internal/kv/proto/wire"
	"ordeal/nemesis"
	"ordeal/nemesis/catalog"
	"ordeal/system/kvclient"
	"ordeal/world"
	"ordeal/world/sim"
)

func key(i int) []byte { return fmt.Appendf(nil, "k%03d", i) }

func randomKey(r *rand.Rand) []byte { return key(r.IntN(1000)) }

// faults describes the faults to inject. Probabilities are per request to a store.
type faults struct {
	// topologyChange changes the cluster after the client has routed the request; see
	// testCluster.changeTopology.
	topologyChange float64
	// busy rejects the request with ServerIsBusy.
	busy float64
	// notReady rejects a replica read with ReadIndexNotReady.
	notReady float64
	// lost drops the request or its response.
	lost float64
	// late delivers the request after its timeout.
	late float64
	// undetermined responds with UndeterminedResult, and executes the request with probability 1/2.
	undetermined float64
	// pdDelay is added to every call to PD.
	pdDelay time.Duration
}

// logPosition identifies a Raft entry.
type logPosition struct{ region, index uint64 }

// testCluster is a simulated cluster that injects faults into the calls of its clients.
type testCluster struct {
	*clustertest.Simulated
	t      *testing.T
	faults faults
	// applied holds, for each value, the entries that have written it.
	applied map[string]map[logPosition]bool
}

// newCluster starts a cluster that is split at the given keys. Its network loses nothing and PD
// does not balance, so that only the test causes failures and moves regions.
func newCluster(t *testing.T, seed uint64, stores int, splitKeys ...[]byte) *testCluster {
	t.Helper()
	net := sim.DefaultNet()
	net.Loss = 0
	w := sim.New(sim.Config{Seed: seed, Net: net})
	t.Cleanup(func() { require.NoError(t, w.Close()) })
	c := &testCluster{t: t, applied: map[string]map[logPosition]bool{}}
	cfg := cluster.DefaultConfig()
	cfg.Stores = stores
	cfg.SplitKeys = splitKeys
	cfg.PD.Schedulers = nil
	cfg.Store.Events = &event.Bus{}
	event.On(&cfg.Store.Events.Wrote, func(e event.Wrote) {
		if c.applied[string(e.Value)] == nil {
			c.applied[string(e.Value)] = map[logPosition]bool{}
		}
		c.applied[string(e.Value)][logPosition{e.Region, e.Index}] = true
	})
	var err error
	c.Simulated, err = clustertest.Simulate(w, cfg)
	require.NoError(t, err)
	require.NoError(t, c.Start())
	return c
}

// run runs the functions concurrently, each with a new client, until all have returned.
func (c *testCluster) run(opts kvclient.Options, clients ...func(world.Proc, *kvclient.Client)) {
	c.t.Helper()
	running := len(clients)
	for i, f := range clients {
		c.World.Go(cluster.FirstClient+world.NodeID(i), "client", func(p world.Proc) {
			caller := faultyCaller{kvclient.ProcCaller(p), p, c}
			f(p, kvclient.NewCaller(caller, []world.Addr{{Node: cluster.PDNode}}, opts))
			running--
		})
	}
	finished := c.World.RunWhile(func() bool { return running > 0 }, c.World.Now().Add(time.Hour))
	require.True(c.t, finished, "a client did not finish")
}

// changeTopology splits or merges a random region, moves its leader or a replica, or crashes its leader.
// It ignores errors, because the cluster may reject any of these changes.
func (c *testCluster) changeTopology(p world.Proc) {
	rnd := p.Rand()
	regions := c.Regions()
	stores := c.Stores()
	i := rnd.IntN(len(regions))
	r := regions[i]
	switch rnd.IntN(10) {
	case 0, 1, 2:
		_ = c.Split(p, randomKey(rnd))
	case 3, 4:
		_, _ = nemesis.Apply(p, c.Simulated, catalog.Merge{Region: uint64(i), Right: rnd.IntN(2) == 0})
	case 5, 6:
		_ = c.TransferLeader(p, r.ID, r.Peers[rnd.IntN(len(r.Peers))].Store)
	case 7, 8:
		_ = c.AddPeer(p, r.ID, stores[rnd.IntN(len(stores))]) // PD then removes a replica
	default:
		if _, err := c.Crash(r.Leader); err == nil {
			c.World.After(time.Second, func() { require.NoError(c.t, c.Restart(r.Leader)) })
		}
	}
}

// faultyCaller injects the faults of a testCluster.
type faultyCaller struct {
	kvclient.Caller
	proc    world.Proc
	cluster *testCluster
}

func (f faultyCaller) CallStore(to world.Addr, call wire.Call, timeout time.Duration) (*ordealpb.Response, error) {
	c := f.cluster
	req := wire.Wrap(&ordealpb.Request{}, call)
	happens := func(p float64) bool { return f.Rand().Float64() < p }
	maybeSend := func() {
		if happens(0.5) {
			_, _ = f.Caller.CallStore(to, call, timeout)
		}
	}
	if happens(c.faults.topologyChange) {
		c.changeTopology(f.proc)
	}
	ctx := call.GetContext()
	switch {
	case happens(c.faults.busy):
		return wire.RejectRequest(req, region.ServerIsBusy("injected"), ""), nil
	case ctx.GetReplicaRead() && happens(c.faults.notReady):
		return wire.RejectRequest(req, region.ReadIndexNotReady(ctx.GetRegionId(), "injected"), ""), nil
	case happens(c.faults.undetermined):
		maybeSend()
		return wire.RejectRequest(req, region.UndeterminedResult("injected"), ""), nil
	case happens(c.faults.lost):
		maybeSend()
		f.Sleep(timeout)
		return nil, world.ErrTimeout
	case happens(c.faults.late):
		f.Sleep(timeout)
		c.World.Go(cluster.ProbeNode, "late request", func(p world.Proc) {
			_, _ = kvclient.ProcCaller(p).CallStore(to, call, timeout)
		})
		return nil, world.ErrTimeout
	}
	return f.Caller.CallStore(to, call, timeout)
}

// CallPD limits scans to two regions, so that the client has to request further pages.
func (f faultyCaller) CallPD(
	to world.Addr, req *ordealpb.PDRequest, timeout time.Duration,
) (*ordealpb.PDResponse, error) {
	if scan := req.GetScanRegions(); scan != nil {
		scan.Limit = 2
	}
	f.Sleep(f.cluster.faults.pdDelay)
	return f.Caller.CallPD(to, req, timeout)
}
