package kvclient

import (
	"fmt"

	"google.golang.org/protobuf/proto"

	"ordeal/internal/proto/metapb"
	"ordeal/internal/proto/ordealpb"
	"ordeal/internal/proto/pdpb"
	"ordeal/internal/proto/region"
	"ordeal/internal/proto/wire"
	"ordeal/world"
)

// LocateRegion asks PD, not the cache, for the region that holds key and for its leader, which is nil
// if it is unknown. The answer may be out of date.
func (c *Client) LocateRegion(key []byte) (*metapb.Region, *metapb.Peer, error) {
	var got *pdpb.GetRegionResponse
	o := c.begin(read, "locate", key)
	err := o.run(func() (f *failure) {
		got, f = o.getRegion(key)
		return f
	})
	return got.GetRegion(), got.GetLeader(), err
}

// Regions returns all regions in the order of their keys, as PD knows them. It reads them in several
// parts if there are very many.
func (c *Client) Regions() ([]*pdpb.Region, error) {
	var all []*pdpb.Region
	for next := []byte(nil); ; {
		req := &pdpb.ScanRegionsRequest{StartKey: next}
		resp, err := askPD[*pdpb.ScanRegionsResponse](c, "list regions", req)
		if err != nil {
			return nil, err
		}
		some := resp.GetRegions()
		all = append(all, some...)
		if len(some) == 0 || len(some[len(some)-1].GetRegion().GetEndKey()) == 0 {
			return all, nil
		}
		next = some[len(some)-1].GetRegion().GetEndKey()
	}
}

// Stores returns all stores that PD knows.
func (c *Client) Stores() ([]*metapb.Store, error) {
	req := &pdpb.GetAllStoresRequest{}
	resp, err := askPD[*pdpb.GetAllStoresResponse](c, "list stores", req)
	return resp.GetStores(), err
}

// AllocID returns a unique id from PD. It repeats the request if an answer is lost, which only wastes
// an id.
func (c *Client) AllocID() (uint64, error) {
	req := &pdpb.AllocIDRequest{Count: 1}
	resp, err := askPD[*pdpb.AllocIDResponse](c, "allocate an id", req)
	return resp.GetId(), err
}

// PDMembers returns the ids of PD's members and of its leader, which is 0 if the member that was
// asked does not know it. Every member answers this.
func (c *Client) PDMembers() (members []uint64, leader uint64, err error) {
	req := &pdpb.GetMembersRequest{}
	resp, err := askPD[*pdpb.GetMembersResponse](c, "list the members of the placement driver", req)
	for _, m := range resp.GetMembers() {
		members = append(members, m.GetMemberId())
	}
	return members, resp.GetLeader().GetMemberId(), err
}

// TransferPDLeader asks PD's leader to transfer leadership to another member. No error means that the
// transfer has started.
func (c *Client) TransferPDLeader(member uint64) error {
	req := &ordealpb.TransferPDLeaderRequest{MemberId: member}
	_, err := askPD[*ordealpb.TransferPDLeaderResponse](c, fmt.Sprintf("make member %d lead the placement driver", member), req)
	return err
}

// AddPDMember adds a member to PD, which is reached at these addresses: by other nodes and by clients.
// It gets a vote as soon as it has caught up. Ids of members only rise.
func (c *Client) AddPDMember(id uint64, peers, clients string) error {
	add := &ordealpb.PDMember{Id: id, Peers: peers, Clients: clients}
	return c.changePD("add a member to the placement driver",
		&ordealpb.ChangePDMemberRequest{Change: &ordealpb.ChangePDMemberRequest_Add{Add: add}})
}

// RemovePDMember removes a member from PD, for good.
func (c *Client) RemovePDMember(id uint64) error {
	return c.changePD("remove a member from the placement driver",
		&ordealpb.ChangePDMemberRequest{Change: &ordealpb.ChangePDMemberRequest_Remove{Remove: id}})
}

func (c *Client) changePD(what string, req *ordealpb.ChangePDMemberRequest) error {
	_, err := askPD[*ordealpb.ChangePDMemberResponse](c, what, req)
	return err
}

// ClusterID is the id of the cluster in PD's last answer, 0 before the first one.
func (c *Client) ClusterID() uint64 { return c.clusterID }

// ChangedPD returns the newest list of PD's members that any answer has brought, nil if they never
// changed.
func (c *Client) ChangedPD() *ordealpb.PDMembers { return c.pd.Changed() }

// UsePD replaces the PD members that the client asks; there must be one at least.
func (c *Client) UsePD(pd []world.Addr) { c.pd.Use(pd) }

// locate returns the entry of the region that holds key, from the cache or else from PD.
func (o *op) locate(key []byte) (*entry, *failure) {
	if e := o.c.cache.find(key); e != nil {
		return e, nil
	}
	got, f := o.getRegion(key)
	if f != nil {
		return nil, f
	}
	// The cache may refuse the entry because it has a newer region for a part of the range. It is used for key all the
	// same: if it is out of date, the store refuses the request and returns the current regions.
	e := newEntry(got.GetRegion(), got.GetLeader())
	o.c.cache.insert(e)
	return e, nil
}

func (o *op) getRegion(key []byte) (*pdpb.GetRegionResponse, *failure) {
	req := &pdpb.GetRegionRequest{RegionKey: key}
	got, f := pdCall[*pdpb.GetRegionResponse](o, req)
	if f != nil {
		return nil, f
	}
	if !region.Contains(got.GetRegion(), key) || len(got.GetRegion().GetPeers()) == 0 {
		err := fmt.Errorf("the placement driver knows no region with key %s, but %s", region.FormatKey(key),
			region.Format(got.GetRegion()))
		return nil, &failure{cause: pdRefused, err: err}
	}
	return got, nil
}

// storeAddr is where a store is reached.
type storeAddr struct {
	addr world.Addr
	// silent says that the store did not answer there when it was asked last.
	silent bool
}

// heard records whether a store has answered at its known address.
func (c *Client) heard(storeID uint64, answered bool) {
	if a := c.stores[storeID]; a.silent == answered {
		a.silent = !answered
		c.stores[storeID] = a
	}
}

// address returns the address of a store.
func (o *op) address(storeID uint64) (world.Addr, *failure) {
	if a, ok := o.c.stores[storeID]; ok {
		return a.addr, nil
	}
	req := &pdpb.GetStoreRequest{StoreId: storeID}
	got, f := pdCall[*pdpb.GetStoreResponse](o, req)
	if f != nil {
		if f.cause == pdRefused || f.cause == pdRejected && f.notFound {
			f.cause = storeUnknown
		}
		return world.Addr{}, f
	}
	addr, err := world.ParseAddr(got.GetStore().GetAddress())
	if err != nil {
		return world.Addr{}, &failure{cause: storeUnknown, err: fmt.Errorf("store %d: %w", storeID, err)}
	}
	o.c.stores[storeID] = storeAddr{addr: addr}
	return addr, nil
}

// pdBody is one of the answers of PD.
type pdBody interface {
	comparable
	GetHeader() *pdpb.ResponseHeader
}

// askPD is an operation with a single request to PD, whose response has the type B.
func askPD[B pdBody](c *Client, what string, body proto.Message) (B, error) {
	var got B
	o := c.begin(read, what, nil)
	err := o.run(func() (f *failure) {
		got, f = pdCall[B](o, body)
		o.unsure = o.unsure || f != nil && (f.cause == pdSilent || f.deposed) && changesPD(wire.Wrap(&ordealpb.PDRequest{}, body))
		return f
	})
	return got, err
}

// changesPD says whether a request changes the state of PD, apart from allocating ids.
func changesPD(req *ordealpb.PDRequest) bool {
	return req.GetRemoveStore() != nil || req.GetPolicy().GetChange() != nil || req.GetTransferPdLeader() != nil ||
		req.GetChangePdMember() != nil
}

// pdCall sends one request to the leader of PD as far as it is known. If that does not answer or does
// not lead, the next call goes to the leader that it names, or to the next member.
func pdCall[B pdBody](o *op, body proto.Message) (got B, f *failure) {
	c := o.c
	at := c.pd.Leader()
	defer func() {
		switch {
		case f == nil || f.cause == pdRefused || f.notFound:
			c.pd.Found()
		case f.cause == pdSilent || f.cause == pdNotLeader || f.cause == pdRejected: // the member may be of another cluster
			c.pd.Next(at)
		}
	}()
	fail := func(as cause, err error) *failure {
		return &failure{cause: as, err: fmt.Errorf("placement driver at %s: %w", at, err)}
	}
	req := wire.Wrap(&ordealpb.PDRequest{MembersVersion: c.pd.Changed().GetVersion()}, body)
	timeout, f := o.callTimeout()
	if f != nil {
		return got, f
	}
	resp, err := c.p.CallPD(at, req, timeout)
	if err != nil {
		return got, fail(pdSilent, err)
	}
	if c.pd.Learn(resp.GetPdMembers()) && c.opts.PDChanged != nil {
		c.opts.PDChanged(resp.GetPdMembers())
	}
	var none B
	if no := resp.GetNotLeader(); no != nil {
		f := fail(pdNotLeader, fmt.Errorf("does not lead, but %q", no.GetLeader()))
		f.deposed = no.GetDeposed()
		if c.pd.Follow(no.GetLeader()) && c.pd.Leader() != at {
			f.cause = pdElsewhere
		}
		return none, f
	}
	got, _ = wire.Inner(resp).(B)
	switch e := got.GetHeader().GetError(); {
	case got == none:
		return none, fail(pdSilent, fmt.Errorf("answer %T to request %T", resp.GetBody(), req.GetBody()))
	case e != nil && e.GetType() != pdpb.ErrorType_OK:
		f := fail(pdCause(e), fmt.Errorf("refused: %s: %s", e.GetType(), e.GetMessage()))
		f.notFound = e.GetType() == pdpb.ErrorType_ENTRY_NOT_FOUND || e.GetType() == pdpb.ErrorType_STORE_TOMBSTONE
		return none, f
	}
	c.clusterID = got.GetHeader().GetClusterId()
	return got, nil
}
