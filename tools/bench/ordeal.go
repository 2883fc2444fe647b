package main

import (
	"errors"
	"fmt"
	"sync"
	"sync/atomic"

	"google.golang.org/protobuf/proto"

	"ordeal/cluster"
	"ordeal/internal/proto/errorpb"
	"ordeal/internal/proto/kvrpcpb"
	"ordeal/internal/proto/metapb"
	"ordeal/internal/proto/ordealpb"
	"ordeal/internal/proto/region"
	"ordeal/internal/proto/wire"
	"ordeal/pd"
	"ordeal/system/kvclient"
	"ordeal/system/mvcc"
	"ordeal/world"
)

// ordeal runs an Ordeal cluster of three stores and PD in this process.
type ordeal struct {
	sc scenario
	c  *cluster.Real
	// remote is the client side of the stores, in this process or another.
	remote *cluster.Remote
	// pdMembers are the members of the placement driver.
	pdMembers []world.Addr
	// routes is indexed by region.
	routes []atomic.Pointer[route]
}

// route holds a region, the peer that receives its requests, and the request context. It is
// immutable.
type route struct {
	region *metapb.Region
	leader *metapb.Peer
	ctx    *kvrpcpb.Context
	addr   world.Addr
}

func newRoute(r *metapb.Region, leader *metapb.Peer) *route {
	return &route{
		region: r, leader: leader, addr: world.Addr{Node: world.NodeID(leader.GetStoreId())},
		ctx: &kvrpcpb.Context{RegionId: r.GetId(), RegionEpoch: r.GetRegionEpoch(), Peer: leader},
	}
}

// Settings of the benchmark's own procs.
const (
	clientNode world.NodeID = cluster.FirstClient
	// splitters is the number of procs that split regions concurrently.
	splitters = 16
)

func (o *ordeal) Start(dir string, sc scenario) error {
	o.sc = sc
	cfg := cluster.DefaultRealConfig()
	cfg.Stores, cfg.Replicas = stores, stores
	cfg.Store.TickInterval, cfg.Store.ElectionTicks, cfg.Store.HeartbeatTicks = tick, electionTicks, 1
	cfg.Store.RegionSplitBytes = 0
	cfg.Store.LeaseReads = sc.Lease
	if !sc.Hibernate {
		cfg.Store.HibernateTicks = 0
	}
	// The benchmark places the leaders itself, on both sides.
	cfg.PD.Schedulers = nil
	// Use the production intervals, not the short ones of tests.
	cfg.PD.ScheduleEvery, cfg.PD.Tick = pd.DefaultConfig().ScheduleEvery, pd.DefaultConfig().Tick
	c, err := cluster.NewReal(cfg, dir)
	if err != nil {
		return err
	}
	o.c, o.remote, o.pdMembers = c, c.Remote, []world.Addr{{Node: cluster.PDNode}}
	if err := c.Start(); err != nil {
		return err
	}
	if err := o.split(); err != nil {
		return err
	}
	return o.balance()
}

// split creates the regions by recursive halving, so that many splits can run concurrently.
func (o *ordeal) split() error {
	type span struct{ lo, hi int }
	level := []span{{0, o.sc.Regions}}
	for len(level) > 0 {
		var boundaries []int
		var next []span
		for _, s := range level {
			if mid := (s.lo + s.hi) / 2; mid > s.lo {
				boundaries = append(boundaries, mid)
				next = append(next, span{s.lo, mid}, span{mid, s.hi})
			}
		}
		if err := o.splitAt(boundaries); err != nil {
			return err
		}
		level = next
	}
	return nil
}

func (o *ordeal) splitAt(boundaries []int) error {
	var at atomic.Int64
	errs := make([]error, splitters)
	var wg sync.WaitGroup
	for i := range splitters {
		wg.Go(func() {
			errs[i] = o.remote.Do(clientNode, fmt.Sprintf("split %d", i), func(p world.Proc) error {
				cl := o.newClient(p)
				for n := int(at.Add(1)) - 1; n < len(boundaries); n = int(at.Add(1)) - 1 {
					key := regionStartKey(boundaries[n])
					if o.sc.TxnKeys > 0 {
						key = mvcc.Encode(key)
					}
					if err := splitOnce(cl, key); err != nil {
						return err
					}
				}
				return nil
			})
		})
	}
	wg.Wait()
	return errors.Join(errs...)
}

func splitOnce(cl *kvclient.Client, key []byte) error {
	return retry(func() error {
		r, _, err := cl.LocateRegion(key)
		if err != nil || string(r.GetStartKey()) == string(key) {
			return err
		}
		_, err = cl.Split(key)
		return err
	})
}

func (o *ordeal) newClient(p world.Proc) *kvclient.Client {
	return kvclient.New(p, o.pdMembers, kvclient.Options{})
}

// balance transfers leaders until every region is led by its wantedLeader, and records the routes.
func (o *ordeal) balance() error {
	return o.remote.Do(clientNode, "balance", func(p world.Proc) error {
		cl := o.newClient(p)
		for end := p.Now().Add(balanceMax); ; p.Sleep(balanceStep) {
			missing, err := o.transferLeaders(cl)
			if err == nil && missing == 0 {
				return nil
			}
			if p.Now() > end {
				return fmt.Errorf("%d regions have the wrong leader after %v (%w)", missing, balanceMax, err)
			}
		}
	})
}

// transferLeaders updates the routes from PD and starts a transfer for each misplaced leader. It
// returns the number of misplaced leaders.
func (o *ordeal) transferLeaders(cl *kvclient.Client) (missing int, err error) {
	regions, err := cl.Regions()
	if err != nil || len(regions) != o.sc.Regions {
		return o.sc.Regions, err
	}
	o.routes = make([]atomic.Pointer[route], len(regions))
	for i, r := range regions {
		leader := r.GetLeader()
		want := region.FindPeer(r.GetRegion(), wantedLeader(i))
		if want == nil || leader.GetStoreId() == 0 {
			return o.sc.Regions, nil
		}
		o.routes[i].Store(newRoute(r.GetRegion(), leader))
		if leader.GetId() != want.GetId() {
			missing++
			// The next poll shows whether the transfer happened.
			_ = cl.TransferLeader(r.GetRegion(), want)
		}
	}
	return missing, nil
}

func (o *ordeal) LedBy(store int) ([]int, error) {
	var led []int
	for i := range o.routes {
		if o.routes[i].Load().leader.GetStoreId() == uint64(store) {
			led = append(led, i)
		}
	}
	return led, nil
}

func (o *ordeal) Go(n int, f func(int, conn)) (wait func()) {
	var wg sync.WaitGroup
	wg.Add(n)
	for i := range n {
		o.c.World.Go(clientNode, fmt.Sprintf("client %d", i), func(p world.Proc) {
			defer wg.Done()
			f(i, &ordealConn{o: o, p: p})
		})
	}
	return wg.Wait
}

func (o *ordeal) Stop(store int) error { return o.c.World.Crash(world.NodeID(store)) }

func (o *ordeal) Restart() error {
	var wg sync.WaitGroup
	errs := make([]error, stores+1)
	for id := world.NodeID(1); id <= stores; id++ {
		if !o.c.Up(id) {
			wg.Go(func() { errs[id] = o.c.World.Restart(id) })
		}
	}
	wg.Wait()
	return errors.Join(errs...)
}

func (o *ordeal) Close() error {
	if o.c == nil {
		return nil
	}
	return o.c.Close()
}

// ordealConn sends the store's own messages to the cached leader of a region. Region errors update
// the cache.
type ordealConn struct {
	o *ordeal
	p world.Proc
}

func (c *ordealConn) Put(n int, key, value []byte) error {
	r := c.o.routes[n].Load()
	resp, err := c.call(n, r, &ordealpb.Request{Body: &ordealpb.Request_Put{
		Put: &kvrpcpb.RawPutRequest{Context: r.ctx, Key: key, Value: value},
	}})
	if err != nil {
		return err
	}
	return c.check(n, r, resp.GetPut() != nil, resp.GetPut().GetRegionError(), resp.GetPut().GetError())
}

func (c *ordealConn) Get(n int, key []byte) ([]byte, error) {
	r := c.o.routes[n].Load()
	resp, err := c.call(n, r, &ordealpb.Request{Body: &ordealpb.Request_Get{
		Get: &kvrpcpb.RawGetRequest{Context: r.ctx, Key: key},
	}})
	if err != nil {
		return nil, err
	}
	got := resp.GetGet()
	return got.GetValue(), c.check(n, r, got != nil, got.GetRegionError(), got.GetError())
}

func (c *ordealConn) call(n int, r *route, req *ordealpb.Request) (*ordealpb.Response, error) {
	timeout := opTimeout
	if c.o.sc.Kind == kindFailover || c.o.sc.Kind == kindRestart {
		timeout = retryTimeout
	}
	reply, err := c.p.Call(r.addr, wire.Marshal(req), timeout)
	if err != nil {
		c.nextPeer(n, r)
		return nil, err
	}
	resp := &ordealpb.Response{}
	return resp, proto.Unmarshal(reply, resp)
}

// check converts a rejection into an error, and updates the route from it.
func (c *ordealConn) check(n int, r *route, matches bool, regionErr *errorpb.Error, reason string) error {
	switch hint := regionErr.GetNotLeader().GetLeader(); {
	case !matches:
		return errors.New("response does not match the request")
	case hint.GetStoreId() != 0:
		c.o.routes[n].CompareAndSwap(r, newRoute(r.region, hint))
	case regionErr != nil:
		c.nextPeer(n, r)
	}
	if regionErr != nil || reason != "" {
		return fmt.Errorf("refused: %s %s", regionErr.GetMessage(), reason)
	}
	return nil
}

// nextPeer routes further requests to the next peer.
func (c *ordealConn) nextPeer(n int, r *route) {
	peers := r.region.GetPeers()
	for i, p := range peers {
		if p.GetId() == r.leader.GetId() {
			c.o.routes[n].CompareAndSwap(r, newRoute(r.region, peers[(i+1)%len(peers)]))
			return
		}
	}
}
