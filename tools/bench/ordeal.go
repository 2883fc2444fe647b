package main

import (
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"google.golang.org/protobuf/proto"

	"ordeal/cluster"
	"ordeal/cluster/live"
	"ordeal/internal/kv/proto/errorpb"
	"ordeal/internal/kv/proto/kvrpcpb"
	"ordeal/internal/kv/proto/metapb"
	"ordeal/internal/kv/proto/region"
	"ordeal/internal/kv/proto/wire"
	"ordeal/pd"
	"ordeal/system/kvclient"
	"ordeal/world"
)

// ordeal runs an Ordeal cluster of three stores and PD in this process.
type ordeal struct{ routes }

// routes holds the client side of a cluster, whose stores run in this process or in others.
type routes struct {
	// sc determines the number of regions.
	sc scenario
	// remote is nil until the cluster has been created.
	remote *live.Remote
	// byRegion is indexed by region.
	byRegion []atomic.Pointer[route]
}

// route holds a region, the peer that receives its requests, and the request context. It is
// immutable.
type route struct {
	// region is never refreshed, because the benchmarks neither split regions during a load nor
	// change their peers.
	region *metapb.Region
	// leader is the presumed leader. After an error it may be only the next peer to try.
	leader *metapb.Peer
	ctx    *kvrpcpb.Context
}

// newRoute builds the request context once. All requests on the route share it, so they must not
// modify it.
func newRoute(r *metapb.Region, leader *metapb.Peer) *route {
	return &route{
		region: r,
		leader: leader,
		ctx:    &kvrpcpb.Context{RegionId: r.GetId(), RegionEpoch: r.GetRegionEpoch(), Peer: leader},
	}
}

// clientNode is the node of the benchmark's own procs.
const clientNode = cluster.FirstClient

// Start implements side. It uses the same Raft timing as the Dragonboat side, and disables
// size-based splits and PD's schedulers, so that regions and leaders stay where they are placed.
func (o *ordeal) Start(dir string, sc scenario) error {
	cfg := cluster.DefaultRealConfig()
	cfg.Stores = stores
	cfg.Replicas = stores
	cfg.Store.TickInterval = tick
	cfg.Store.ElectionTicks = electionTicks
	cfg.Store.HeartbeatTicks = 1
	cfg.Store.RegionSplitBytes = 0
	cfg.Store.LeaseReads = sc.Lease
	if !sc.Hibernate {
		cfg.Store.HibernateTicks = 0
	}
	// The benchmark places the leaders itself, on both sides.
	cfg.PD.Schedulers = nil
	// Use the production intervals, not the short ones of tests.
	production := pd.DefaultConfig()
	cfg.PD.ScheduleEvery = production.ScheduleEvery
	cfg.PD.Tick = production.Tick

	c, err := live.NewReal(cfg, dir)
	if err != nil {
		return err
	}
	o.sc = sc
	o.remote = c.Remote
	if err := c.Start(); err != nil {
		return err
	}
	return o.createRegions()
}

// createRegions splits the only region, spreads the leaders, and records the routes. It returns
// once every region is led by its wantedLeader.
func (rs *routes) createRegions() error {
	var keys [][]byte
	for i := 1; i < rs.sc.Regions; i++ {
		keys = append(keys, regionStartKey(i))
	}
	if err := rs.remote.SplitRegion(keys); err != nil {
		return err
	}
	return rs.remote.Do(clientNode, "balance", func(p world.Proc) error {
		cl := rs.remote.Client(p)
		return balance(func() (int, error) { return rs.transferLeaders(cl) })
	})
}

// transferLeaders updates the routes from PD and starts a transfer for each misplaced leader. It
// returns the number of misplaced leaders. While PD's view is incomplete, all count as misplaced.
func (rs *routes) transferLeaders(cl *kvclient.Client) (missing int, err error) {
	regions, err := cl.Regions()
	if err != nil || len(regions) != rs.sc.Regions {
		return rs.sc.Regions, err
	}
	rs.byRegion = make([]atomic.Pointer[route], len(regions))
	for i, r := range regions {
		leader := r.GetLeader()
		want := region.FindPeer(r.GetRegion(), wantedLeader(i))
		if want == nil || leader.GetStoreId() == 0 {
			return rs.sc.Regions, nil
		}
		rs.byRegion[i].Store(newRoute(r.GetRegion(), leader))
		if leader.GetId() != want.GetId() {
			missing++
			// The next poll shows whether the transfer happened.
			_ = cl.TransferLeader(r.GetRegion(), want)
		}
	}
	return missing, nil
}

// Leader returns the cached leader, which is current unless leadership has moved since the last
// request.
func (o *ordeal) Leader(region int) uint64 { return o.byRegion[region].Load().leader.GetStoreId() }

// RunClient implements side. Each client runs in its own proc on clientNode.
func (o *ordeal) RunClient(i int, f func(conn) error) error {
	return o.remote.Do(clientNode, fmt.Sprintf("client %d", i), func(p world.Proc) error {
		return f(routedConn{routes: &o.routes, call: procConn(p, o.sc.timeout())})
	})
}

// Servers implements side.
func (*ordeal) Servers() []int { return nil }

// Stop implements library by crashing the store's node, whereas the Dragonboat side closes its
// host.
func (o *ordeal) Stop(store uint64) error { return o.remote.World.Crash(world.NodeID(store)) }

// Restart implements library.
func (o *ordeal) Restart(store uint64) error { return o.remote.World.Restart(world.NodeID(store)) }

// Close implements side.
func (rs *routes) Close() error {
	if rs.remote == nil {
		return nil
	}
	return rs.remote.Close()
}

// storeConn is a connection to a store. It sends one request and returns the response, or an error
// if the connection has failed or the request has timed out.
type storeConn func(wire.Call) (proto.Message, error)

// routedConn sends requests to the cached leader of a region. Errors update the cache.
type routedConn struct {
	*routes
	call storeConn
}

// Put implements conn for region n. It makes one attempt, and leaves retries to the caller.
func (c routedConn) Put(n int, key, value []byte) error {
	r := c.byRegion[n].Load()
	body, err := c.call(&kvrpcpb.RawPutRequest{Context: r.ctx, Key: key, Value: value})
	resp, ok := body.(*kvrpcpb.RawPutResponse)
	return c.check(n, r, err, ok, resp.GetRegionError(), resp.GetError())
}

// Get implements conn for region n. It makes one attempt. An absent key is not an error.
func (c routedConn) Get(n int, key []byte) ([]byte, error) {
	r := c.byRegion[n].Load()
	body, err := c.call(&kvrpcpb.RawGetRequest{Context: r.ctx, Key: key})
	resp, ok := body.(*kvrpcpb.RawGetResponse)
	err = c.check(n, r, err, ok, resp.GetRegionError(), resp.GetError())
	return resp.GetValue(), err
}

// check converts a rejection into an error, and updates the route from it. r is the route of region
// n that the request used, and matches reports whether the response had the expected type. The
// route is replaced only if it is still r, so that many clients that fail together advance it once.
func (c routedConn) check(n int, r *route, err error, matches bool, regionErr *errorpb.Error, reason string) error {
	hint := regionErr.GetNotLeader().GetLeader()
	switch {
	case err != nil:
		c.nextPeer(n, r) // the store may be down
		return err
	case !matches:
		return errors.New("response does not match the request")
	case hint.GetStoreId() != 0:
		c.byRegion[n].CompareAndSwap(r, newRoute(r.region, hint))
	case regionErr != nil:
		c.nextPeer(n, r)
	}
	if regionErr != nil || reason != "" {
		return fmt.Errorf("refused: %s %s", regionErr.GetMessage(), reason)
	}
	return nil
}

// nextPeer routes further requests to the next peer. It does nothing if the route is no longer r.
func (c routedConn) nextPeer(n int, r *route) {
	peers := r.region.GetPeers()
	for i, p := range peers {
		if p.GetId() == r.leader.GetId() {
			c.byRegion[n].CompareAndSwap(r, newRoute(r.region, peers[(i+1)%len(peers)]))
			return
		}
	}
}

// procConn returns a connection that calls, through p, the store that each request names. Each call
// blocks p for at most timeout.
func procConn(p world.Proc, timeout time.Duration) storeConn {
	return func(req wire.Call) (proto.Message, error) {
		to := world.Addr{Node: world.NodeID(req.GetContext().GetPeer().GetStoreId())}
		resp, err := kvclient.ProcCaller(p).CallStore(to, req, timeout)
		return wire.Inner(resp), err
	}
}
