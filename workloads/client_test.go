package workloads_test

import (
	"math"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/cluster"
	"ordeal/cluster/simtest"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/wire"
	"ordeal/nemesis"
	"ordeal/nemesis/fault"
	"ordeal/nemesis/generate"
	"ordeal/system/kvclient"
	"ordeal/workloads"
	"ordeal/world"
	"ordeal/world/sim"
)

// simCluster is a simulated cluster.
type simCluster struct {
	sim           *simtest.Cluster
	t             *testing.T
	lostWriteRate float64
}

func startCluster(t *testing.T, w *sim.World, splitKeys [][]byte) *simCluster {
	cfg := cluster.DefaultConfig()
	cfg.Stores, cfg.SplitKeys = 3, splitKeys
	c, err := simtest.NewCluster(w, cfg)
	require.NoError(t, err)
	require.NoError(t, c.Start())
	return &simCluster{sim: c, t: t}
}

// Go starts a proc with a new client.
func (c *simCluster) Go(client int, f func(world.Proc, workloads.KV)) {
	c.sim.World.Go(cluster.FirstClient+world.NodeID(client), "client", func(p world.Proc) {
		caller := lossyCaller{kvclient.ProcCaller(p), c}
		pd := []world.Addr{{Node: cluster.PDNode}}
		f(p, simtest.NewKV(kvclient.NewCaller(caller, pd, kvclient.Options{CallTimeout: 200 * time.Millisecond})))
	})
}

// InjectFaults starts injecting faults. The nemesis stops after d.
func (c *simCluster) InjectFaults(f clusterFaults, d time.Duration) {
	c.lostWriteRate = f.LostWriteRate
	if !f.Nemesis {
		return
	}
	families, err := nemesis.ParseSelection("split/single,merge,transfer-leader/store,kill/store,pause/node")
	require.NoError(c.t, err)
	w := c.sim.World
	w.Go(cluster.NemesisNode, "nemesis", func(p world.Proc) {
		require.NoError(c.t, w.DegradeLinks("test", cluster.FirstClient, world.LinkFault{Loss: 10}))
		w.After(d, func() { w.RestoreLinks("test") })
		nemesis.Run(p, c.sim, generate.Schedule(p.Rand(), families, d, len(c.sim.Stores()), fault.Options{}), d, nil)
	})
}

// Contents returns all keys and their values.
func (c *simCluster) Contents(p world.Proc) map[string]string {
	pairs, _, err := c.sim.Client(p).Scan(nil, nil, math.MaxInt)
	require.NoError(c.t, err)
	contents := map[string]string{}
	for _, pair := range pairs {
		contents[string(pair.GetKey())] = string(pair.GetValue())
	}
	return contents
}

// lossyCaller acknowledges a fraction of the writes without sending them.
type lossyCaller struct {
	kvclient.Caller
	cluster *simCluster
}

func (f lossyCaller) CallStore(to world.Addr, call wire.Call, timeout time.Duration) (*ordealpb.Response, error) {
	req := wire.Wrap(&ordealpb.Request{}, call)
	read := req.GetGet() != nil || req.GetBatchGet() != nil || req.GetScan() != nil
	if read || f.Rand().Float64() >= f.cluster.lostWriteRate {
		return f.Caller.CallStore(to, call, timeout)
	}
	f.Sleep(time.Millisecond)
	resp := wire.RejectRequest(req, nil, "") // without an error, it is an acknowledgment
	if cas := resp.GetCas(); cas != nil {
		cas.Succeed = true
	}
	return resp, nil
}

// clusterFaults selects the faults of a run.
type clusterFaults struct {
	// Nemesis changes regions, crashes and pauses stores, and drops some of a client's messages.
	Nemesis bool
	// LostWriteRate is the probability that a write is acknowledged but not executed.
	LostWriteRate float64
}
