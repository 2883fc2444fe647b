package kvclient

import (
	"errors"
	"fmt"

	"google.golang.org/protobuf/proto"

	"ordeal/internal/kv/proto/metapb"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/pdpb"
	"ordeal/internal/kv/proto/wire"
	"ordeal/internal/xslices"
	"ordeal/world"
)

// LocateRegion queries PD, bypassing the cache, for the region that contains key and its leader.
// The leader is nil if unknown. The result may be stale.
func (c *Client) LocateRegion(key []byte) (*metapb.Region, *metapb.Peer, error) {
	var got *pdpb.GetRegionResponse
	o := c.newOp(readOp, "locate", key)
	err := o.run(func() (f *failure) {
		got, f = o.getRegion(key)
		return f
	})
	return got.GetRegion(), got.GetLeader(), err
}

// Regions returns all regions known to PD, in key order. It uses several requests if there are
// many.
func (c *Client) Regions() ([]*pdpb.Region, error) {
	var all []*pdpb.Region
	var next []byte
	for {
		req := &pdpb.ScanRegionsRequest{StartKey: next}
		resp, err := runPDOp[*pdpb.ScanRegionsResponse](c, "list regions", req)
		if err != nil {
			return nil, err
		}
		page := resp.GetRegions()
		all = append(all, page...)
		if len(page) == 0 || len(page[len(page)-1].GetRegion().GetEndKey()) == 0 {
			return all, nil
		}
		next = page[len(page)-1].GetRegion().GetEndKey()
	}
}

// Stores returns all stores known to PD, including tombstones.
func (c *Client) Stores() ([]*metapb.Store, error) {
	req := &pdpb.GetAllStoresRequest{}
	resp, err := runPDOp[*pdpb.GetAllStoresResponse](c, "list stores", req)
	return resp.GetStores(), err
}

// AllocID allocates a unique ID from PD. It retries if a response is lost, which only wastes an ID.
func (c *Client) AllocID() (uint64, error) { return c.AllocIDs(1) }

// AllocIDs is like AllocID, but allocates n consecutive IDs, at most 10,000, and returns the last.
func (c *Client) AllocIDs(n uint32) (last uint64, err error) {
	req := &pdpb.AllocIDRequest{Count: n}
	resp, err := runPDOp[*pdpb.AllocIDResponse](c, "allocate ID", req)
	return resp.GetId(), err
}

// PDMembers returns the IDs of PD's members and of its leader. leader is 0 if the responding
// member, which may be a follower, does not know it.
func (c *Client) PDMembers() (members []uint64, leader uint64, err error) {
	req := &pdpb.GetMembersRequest{}
	resp, err := runPDOp[*pdpb.GetMembersResponse](c, "list placement driver members", req)
	return xslices.Map(resp.GetMembers(), (*pdpb.Member).GetMemberId), resp.GetLeader().GetMemberId(), err
}

// TransferPDLeader requests that the PD leader transfer leadership to another member. A nil error
// means that the transfer has started.
func (c *Client) TransferPDLeader(member uint64) error {
	req := &ordealpb.TransferPDLeaderRequest{MemberId: member}
	label := fmt.Sprintf("transfer placement driver leadership to member %d", member)
	_, err := runPDOp[*ordealpb.TransferPDLeaderResponse](c, label, req)
	return err
}

// AddPDMember adds a PD member with the given peer and client addresses. The member becomes a voter
// once it has caught up. id must be higher than every member ID used before.
func (c *Client) AddPDMember(id uint64, peers, clients string) error {
	add := &ordealpb.PDMember{Id: id, Peers: peers, Clients: clients}
	return c.changePDMembership("add placement driver member",
		&ordealpb.ChangePDMemberRequest{Change: &ordealpb.ChangePDMemberRequest_Add{Add: add}})
}

// RemovePDMember permanently removes a PD member.
func (c *Client) RemovePDMember(id uint64) error {
	return c.changePDMembership("remove placement driver member",
		&ordealpb.ChangePDMemberRequest{Change: &ordealpb.ChangePDMemberRequest_Remove{Remove: id}})
}

func (c *Client) changePDMembership(label string, req *ordealpb.ChangePDMemberRequest) error {
	_, err := runPDOp[*ordealpb.ChangePDMemberResponse](c, label, req)
	return err
}

// Versions returns the cluster version, and the versions that nodes have reported to PD's leader.
func (c *Client) Versions() (*ordealpb.VersionsResponse, error) {
	return runPDOp[*ordealpb.VersionsResponse](c, "list versions", &ordealpb.VersionsRequest{})
}

// HoldVersion suspends or resumes the raising of the cluster version, and returns the same result
// as [Client.Versions]. While the version is held, any node can return to a build that supports it.
func (c *Client) HoldVersion(hold bool) (*ordealpb.VersionsResponse, error) {
	req := &ordealpb.VersionsRequest{Change: &ordealpb.VersionsRequest_Hold{Hold: hold}}
	return runPDOp[*ordealpb.VersionsResponse](c, "change the hold on the cluster version", req)
}

// ClusterID returns the cluster ID from PD's last response, or 0 before the first.
func (c *Client) ClusterID() uint64 { return c.clusterID }

// LatestPDMembers returns the newest PD member list from any response, or nil if the membership
// never changed.
func (c *Client) LatestPDMembers() *ordealpb.PDMembers { return c.pd.LatestMembers() }

// UsePD replaces the PD members that the client calls. pd must not be empty.
func (c *Client) UsePD(pd []world.Addr) { c.pd.SetMembers(pd) }

// PreferPD makes one of the PD members the next to be called.
func (c *Client) PreferPD(member world.Addr) {
	c.pd.Follow(member.String())
	c.pd.ResetSearch()
}

// pdBody is the constraint for PD response bodies.
type pdBody interface {
	comparable
	GetHeader() *pdpb.ResponseHeader
}

// runPDOp runs an operation that consists of a single PD request, whose response has type B. The
// request is retried like a read, even if it changes PD's state.
func runPDOp[B pdBody](c *Client, label string, body proto.Message) (B, error) {
	var got B
	o := c.newOp(readOp, label, nil)
	err := o.run(func() (f *failure) {
		got, f = attemptPDRequest[B](o, body)
		unanswered := f != nil && (f.cause == pdNoResponse || f.deposed)
		if unanswered && isPDWrite(wire.Wrap(&ordealpb.PDRequest{}, body)) {
			// The request is retried, but if no retry succeeds, its outcome is unknown.
			o.indeterminate = true
		}
		return f
	})
	return got, err
}

// isPDWrite reports whether req changes PD's state, other than by allocating IDs.
func isPDWrite(req *ordealpb.PDRequest) bool {
	return req.GetRemoveStore() != nil ||
		req.GetPolicy().GetChange() != nil ||
		req.GetTransferPdLeader() != nil ||
		req.GetChangePdMember() != nil ||
		req.GetVersions().GetChange() != nil ||
		req.GetRecovery().GetCommit() != nil
}

// attemptPDRequest sends one request to the presumed PD leader. If that member does not respond or
// is not the leader, the next call goes to the leader that it names, or to the next member.
func attemptPDRequest[B pdBody](o *op, body proto.Message) (got B, f *failure) {
	c := o.c
	at := c.pd.Leader()
	defer func() {
		switch {
		case f == nil || f.cause == pdRetryable || f.notFound:
			c.pd.ResetSearch()
		case f.cause == pdNoResponse || f.cause == pdNotLeader || f.cause == pdRejected:
			// A member that rejects the request may belong to another cluster.
			c.pd.Next(at)
		}
	}()
	fail := func(cause *failureCause, err error) *failure {
		return &failure{cause: cause, err: fmt.Errorf("placement driver at %s: %w", at, err)}
	}

	req := wire.Wrap(&ordealpb.PDRequest{MembersVersion: c.pd.LatestMembers().GetVersion()}, body)
	timeout, f := o.callTimeout()
	if f != nil {
		return got, f
	}
	o.traced.To = at
	resp, err := c.p.CallPD(at, req, timeout)
	if errors.Is(err, ErrInvalid) {
		return got, fail(pdRejected, err)
	}
	if err != nil {
		return got, fail(pdNoResponse, err)
	}
	membersChanged := c.pd.UpdateMembers(resp.GetPdMembers())
	if membersChanged && c.opts.PDChanged != nil {
		c.opts.PDChanged(resp.GetPdMembers())
	}

	var none B
	if notLeader := resp.GetNotLeader(); notLeader != nil {
		f = fail(pdNotLeader, fmt.Errorf("not the leader (leader hint: %q)", notLeader.GetLeader()))
		f.deposed = notLeader.GetDeposed()
		known := c.pd.Follow(notLeader.GetLeader())
		if known && c.pd.Leader() != at {
			f.cause = pdRedirected
		}
		return none, f
	}

	got, _ = wire.Inner(resp).(B)
	e := got.GetHeader().GetError()
	switch {
	case got == none:
		return none, fail(pdNoResponse, fmt.Errorf("unexpected response %T to request %T",
			resp.GetBody(), req.GetBody()))
	case e != nil && e.GetType() != pdpb.ErrorType_OK:
		f = fail(pdCause(e), fmt.Errorf("rejected: %s: %s", e.GetType(), e.GetMessage()))
		f.refusal = e.GetMessage()
		f.notFound = e.GetType() == pdpb.ErrorType_ENTRY_NOT_FOUND || e.GetType() == pdpb.ErrorType_STORE_TOMBSTONE
		return none, f
	}
	c.clusterID = got.GetHeader().GetClusterId()
	return got, nil
}
