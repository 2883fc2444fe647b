package sim

import (
	"fmt"
	"slices"
	"time"

	"ordeal/cluster/internal/simrpc"
	"ordeal/cluster/internal/workloadkv"
	"ordeal/internal/event"
	"ordeal/internal/proto/kvrpcpb"
	"ordeal/internal/proto/ordealpb"
	"ordeal/internal/proto/region"
	"ordeal/internal/proto/wire"
	"ordeal/internal/xrand"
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
	cl := kvclient.New(p, c.cfg.PDAddrs(), opts)
	if c.cfg.Store.Txn {
		return workloadkv.NewTxnKV(cl, p.Rand(), false /* mayCrash */, nil /* onStats */)
	}
	return workloadkv.NewKV(cl, nil /* onStats */)
}

// WorkloadKV is like KV for a client of the workload under test. In a transactional cluster, the
// client may crash at any point. The callback receives the statistics of each operation. If app is
// not nil, the client uses its connections. The habits apply to every call.
func (c *Sim) WorkloadKV(
	p world.Proc, app *simrpc.App, from kvclient.ReadFrom, habits Habits, onStats func(kvclient.OpStats),
) workloads.KV {
	opts := c.cfg.Client
	opts.ReadFrom = from
	caller := kvclient.ProcCaller(p)
	if app != nil {
		caller = wholeRegionCaller{Caller: app.Caller(p)}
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

// routedKV is a client of raw keys that implements workloads.Routable.
type routedKV struct {
	*workloadkv.KV
	*router
}

// routedTxnKV is a client of transactions that implements workloads.Routable.
type routedTxnKV struct {
	*workloadkv.TxnKV
	*router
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

// The simulator routes messages by node ID. A real store also has a network address for clients, which
// it advertises in a label, and which a client's transport learns whenever the client looks the store
// up. addressCaller models that transport, so that a store's change of address matters to clients.

// refusalTime is how long a call to an address that no store listens on takes to fail.
const refusalTime = 500 * time.Microsecond

// addressCaller refuses the calls of a client that has an outdated address of a store.
type addressCaller struct {
	kvclient.Caller
	sim *Sim
	// learned holds the address of each store, from PD's latest response.
	learned map[world.NodeID]string
	// refusals counts the refused calls to each store since the client last tried to look it up.
	refusals map[world.NodeID]int
}

// newAddressCaller returns the transport of a new client, whose other calls go to next.
func newAddressCaller(c *Sim, next kvclient.Caller) *addressCaller {
	return &addressCaller{Caller: next, sim: c, learned: map[world.NodeID]string{}, refusals: map[world.NodeID]int{}}
}

// CallPD implements kvclient.Caller.
func (a *addressCaller) CallPD(
	to world.Addr, req *ordealpb.PDRequest, timeout time.Duration,
) (*ordealpb.PDResponse, error) {
	delete(a.refusals, world.NodeID(req.GetGetStore().GetStoreId()))
	resp, err := a.Caller.CallPD(to, req, timeout)
	if s := resp.GetGetStore().GetStore(); err == nil && s != nil {
		a.learned[world.NodeID(s.GetId())] = region.Label(s, region.ClientsLabel)
	}
	return resp, err
}

// CallStore implements kvclient.Caller.
func (a *addressCaller) CallStore(to world.Addr, call wire.Call, timeout time.Duration) (*ordealpb.Response, error) {
	s := a.sim.store(to.Node)
	if s == nil || s.clientAddress() == a.learned[s.id] {
		return a.Caller.CallStore(to, call, timeout)
	}
	a.refusals[s.id]++
	if report := a.sim.OnOutdatedAddress; report != nil {
		report(s.id, a.refusals[s.id])
	}
	a.Sleep(min(refusalTime, timeout))
	return nil, fmt.Errorf("%w: store %d has moved to %s", world.ErrRefused, s.id, s.clientAddress())
}

// clientAddress returns the address on which the store's latest incarnation listens for clients. It is
// "" until a fault moves the store.
func (s *simStore) clientAddress() string {
	for _, l := range s.labels {
		if l.Key == region.ClientsLabel {
			return l.Value
		}
	}
	return ""
}

// router implements workloads.Routable for one client. It only puts descriptors into the client's cache that
// some store has, and that the client could therefore have learned from that store.
type router struct {
	sim    *Sim
	client *kvclient.Client
	// peers is a buffer.
	peers []event.Peer
}

// Route implements workloads.Routable.
func (r *router) Route(route workloads.Route) {
	r.client.SetPatience(route.Patience)
	r.client.ReadFromFollower(0)
	if route.Node == 0 && !route.AnyReplica {
		return
	}
	key := r.sim.Boundary([]byte(route.Key))
	var owners []event.Peer
	for _, s := range r.sim.runningStores() {
		// A store that was removed as failed may serve its old data, but no client learns of it.
		if s.lost || (route.Node != 0 && s.id != route.Node) {
			continue
		}
		r.peers = s.store.AppendPeers(r.peers[:0])
		for _, p := range r.peers {
			if p.Initialized && region.Contains(p.Region, key) && region.FindPeer(p.Region, uint64(s.id)) != nil {
				owners = append(owners, p)
			}
		}
	}
	if len(owners) == 0 {
		return
	}
	owner := owners[route.Pick%uint32(len(owners))]
	r.client.Assume(owner.Region, uint64(owner.Store))
	if route.FollowerRead {
		r.client.ReadFromFollower(uint64(owner.Store))
	}
}

// A call that removes locks covers its whole region with probability 1/wholeRegionEvery.
const wholeRegionEvery = 4

// wholeRegionCaller omits the keys from some of the calls that remove locks, as TiKV's client does for
// large transactions and in garbage collection. Only package tikvrpc serves such calls.
type wholeRegionCaller struct{ kvclient.Caller }

// CallStore implements kvclient.Caller.
func (w wholeRegionCaller) CallStore(to world.Addr, call wire.Call, timeout time.Duration) (*ordealpb.Response, error) {
	switch r := call.(type) {
	case *kvrpcpb.ResolveLockRequest:
		if xrand.OneIn(w.Rand(), wholeRegionEvery) {
			call = resolveWholeRegion(r)
		}
	case *kvrpcpb.PessimisticRollbackRequest:
		if xrand.OneIn(w.Rand(), wholeRegionEvery) {
			call = &kvrpcpb.PessimisticRollbackRequest{
				Context:      r.GetContext(),
				StartVersion: r.GetStartVersion(),
				ForUpdateTs:  r.GetForUpdateTs(),
			}
		}
	}
	return w.Caller.CallStore(to, call, timeout)
}

// resolveWholeRegion returns a request without keys for the transactions of r.
func resolveWholeRegion(r *kvrpcpb.ResolveLockRequest) *kvrpcpb.ResolveLockRequest {
	start, commit := r.GetStartVersion(), r.GetCommitVersion()
	if len(r.GetTxnInfos()) == 0 {
		return &kvrpcpb.ResolveLockRequest{Context: r.GetContext(), StartVersion: start, CommitVersion: commit}
	}
	all := slices.Concat(r.GetTxnInfos(), []*kvrpcpb.TxnInfo{{Txn: start, Status: commit}})
	return &kvrpcpb.ResolveLockRequest{Context: r.GetContext(), TxnInfos: all}
}
