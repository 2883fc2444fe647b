package sim

import (
	"ordeal/cluster/internal/workloadkv"
	"ordeal/cluster/simtest/internal/simrpc"
	"ordeal/nemesis/target"
	"ordeal/system/kvclient"
	"ordeal/workloads"
	"ordeal/world"
)

// Client returns a client of the cluster. The client may be used only by p.
func (c *Sim) Client(p world.Proc) *kvclient.Client {
	return kvclient.New(p, c.cfg.PDAddrs(), c.cfg.Client)
}

// InterruptibleClient is like Client, but faults may hold the client at any of its steps.
func (c *Sim) InterruptibleClient(p world.Proc) *kvclient.Client {
	return c.ClientWith(kvclient.ProcCaller(p), c.cfg.Client, Habits{})
}

// KV returns a workload client that reads from the given kind of replica.
func (c *Sim) KV(p world.Proc, from kvclient.ReadFrom) workloads.KV {
	opts := c.cfg.Client
	opts.ReadFrom = from
	return c.newKV(p, opts)
}

// TracedKV is like KV for a client that reads from leaders, and reports its attempts.
func (c *Sim) TracedKV(p world.Proc, tracer kvclient.Tracer) workloads.KV {
	opts := c.cfg.Client
	opts.Tracer = tracer
	return c.newKV(p, opts)
}

// newKV returns a client without habits.
func (c *Sim) newKV(p world.Proc, opts kvclient.Options) workloads.KV {
	cl := kvclient.New(p, c.cfg.PDAddrs(), opts)
	if c.cfg.Store.Txn {
		return workloadkv.NewTxnKV(cl, p.Rand(), false /* mayCrash */, nil /* onStats */)
	}
	return workloadkv.NewKV(cl, nil /* onStats */)
}

// WorkloadKV is like KV for a client of the workload under test. In a transactional cluster, the
// client may crash at any point. The callback receives the statistics of each operation. If app is
// not nil, the client uses its connections and routes. The habits apply to every call.
func (c *Sim) WorkloadKV(
	p world.Proc, app *simrpc.App, from kvclient.ReadFrom, habits Habits, onStats func(kvclient.OpStats),
) workloads.KV {
	opts := c.cfg.Client
	opts.ReadFrom = from
	opts.Tracer = habits.Tracer
	caller := kvclient.ProcCaller(p)
	if app != nil {
		caller = wholeRegionCaller{Caller: app.Caller(p)}
		opts = opts.ForApplication(app.Routes)
	}
	var intent *workloadkv.Intent
	habits.onWithheld = func() { intent.NoteWithheld() }
	cl := c.ClientWith(caller, opts, habits)
	routes := &router{sim: c, client: cl}
	if c.cfg.Store.Txn {
		kv := workloadkv.NewTxnKV(cl, p.Rand(), true /* mayCrash */, onStats)
		kv.OnReadBack = c.OnReadBack
		intent = &kv.Intent
		return routedTxnKV{TxnKV: kv, router: routes}
	}
	kv := workloadkv.NewKV(cl, onStats)
	kv.PageBytes = c.cfg.Store.ScanBytesMax
	intent = &kv.Intent
	return routedKV{KV: kv, router: routes}
}

// NewApp returns an application whose clients use TiKV's protocol. Its connections suffer faults
// until healed returns true.
func (c *Sim) NewApp(node world.NodeID, seed uint64, faults simrpc.Faults, healed func() bool) *simrpc.App {
	return simrpc.New(c.World, node, seed, simrpc.Config{
		ClusterID: c.clusterID(),
		Faults:    faults,
		Healed:    healed,
		PD:        func() []world.Addr { return c.cfg.PDAddrs() }, // members may be replaced
	})
}

// FirstKey returns the smallest key after the region's start key, or the start key if the region
// has no other. Only in that case may a workload use it.
func (c *Sim) FirstKey(r target.Region) string {
	start := string(c.UserKey(r.Start))
	next := start + "\x00"
	if next == string(c.UserKey(r.End)) {
		return start
	}
	return next
}
