package kvclient

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"ordeal/internal/kv/proto/metapb"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/pdpb"
	"ordeal/internal/kv/proto/region"
	"ordeal/internal/kv/proto/wire"
	"ordeal/internal/kv/setting"
)

// Split splits the region that contains key at that key and returns both halves, left first. It
// returns ErrNotExecuted if key is already a region boundary.
//
// Like all region changes, it returns ErrOutcomeUnknown if the response was lost. The caller must
// then inspect the regions to determine the outcome.
func (c *Client) Split(key []byte) ([]*metapb.Region, error) {
	return c.BatchSplit([][]byte{key}, false /* rightDerive */)
}

// BatchSplit atomically splits one region at several keys and returns the parts in key order. The
// first part keeps the region's ID, or the last part if rightDerive is set. There must be 1 to
// region.SplitKeysMax keys, in ascending order. BatchSplit returns ErrNotExecuted if a key is
// already a region boundary, or if the keys span several regions.
func (c *Client) BatchSplit(keys [][]byte, rightDerive bool) ([]*metapb.Region, error) {
	if err := wrapInvalid(region.CheckSplitKeys(keys)); err != nil {
		return nil, fmt.Errorf("split: %w", err)
	}
	o := c.newOp(splitOp, "split at", keys[0])
	var resp *ordealpb.Response
	err := o.run(func() *failure {
		e, f := o.locate(keys[0])
		if f != nil {
			return f
		}
		resp, f = o.sendRegionChange(e, &ordealpb.AdminRequest{Body: &ordealpb.AdminRequest_Split{
			Split: &ordealpb.SplitRequest{SplitKeys: keys, RightDerive: rightDerive},
		}})
		if f != nil && f.cause == keyNotInRegion && !splitsRegion(e.region, keys) {
			// The store has the region at the same epoch, so a retry would find the same region.
			f.cause = rejected
		}
		return f
	})
	return resp.GetAdmin().GetRegions(), err
}

// splitsRegion reports whether every key is inside r and differs from its start key.
func splitsRegion(r *metapb.Region, keys [][]byte) bool {
	return !slices.ContainsFunc(keys, func(k []byte) bool {
		return !region.Contains(r, k) || bytes.Equal(k, r.GetStartKey())
	})
}

// ChangePeer adds or removes one peer of r, which must still be at r's epoch. It returns the
// changed region, or nil if the leader did not return it.
func (c *Client) ChangePeer(r *metapb.Region, change pdpb.ConfChangeType, peer *metapb.Peer) (*metapb.Region, error) {
	body := &ordealpb.AdminRequest_ChangePeer{ChangePeer: &ordealpb.ChangePeerRequest{ChangeType: change, Peer: peer}}
	label := fmt.Sprintf("%s %s in %s", change, region.FormatPeer(peer), region.Format(r))
	return c.changeRegion(r, label, &ordealpb.AdminRequest{Body: body})
}

// AddVoter adds a voter to r like [Client.ChangePeer]. A second voter is first added as a learner,
// because the region could otherwise commit nothing until that peer has received its snapshot. If only
// the promotion fails, the learner remains.
func (c *Client) AddVoter(r *metapb.Region, peer *metapb.Peer) (*metapb.Region, error) {
	if region.CountVoters(r) == 1 {
		withLearner, err := c.ChangePeer(r, pdpb.ConfChangeType_AddLearnerNode, peer)
		if err != nil {
			return nil, err
		}
		r = withLearner
	}
	return c.ChangePeer(r, pdpb.ConfChangeType_AddNode, peer)
}

// RemovePeer removes a peer of r like [Client.ChangePeer], after demoting it if
// [region.NeedsDemotion].
func (c *Client) RemovePeer(r *metapb.Region, peer *metapb.Peer) (*metapb.Region, error) {
	if region.IsVoter(peer) && region.NeedsDemotion(region.CountVoters(r)) {
		demoted, err := c.ChangePeer(r, pdpb.ConfChangeType_AddLearnerNode, peer)
		if err != nil {
			return nil, err
		}
		r = demoted
	}
	return c.ChangePeer(r, pdpb.ConfChangeType_RemoveNode, peer)
}

// Merge merges source into target, which must be adjacent and have its peers on the same stores.
// Both must still be at the given epochs. A nil error means that source is frozen for the merge. If
// target changes first, the merge is rolled back. PD's regions show the final outcome.
func (c *Client) Merge(source, target *metapb.Region) error {
	body := &ordealpb.AdminRequest_Merge{Merge: &ordealpb.MergeRequest{Target: target}}
	label := fmt.Sprintf("merge %s into %s", region.Format(source), region.Format(target))
	_, err := c.changeRegion(source, label, &ordealpb.AdminRequest{Body: body})
	return err
}

// ChangePeers makes several changes to r's peers at once through a joint configuration, in which
// every decision needs a majority of both the old and the new voters. If explicitLeave is set, the
// region stays in the joint configuration until LeaveJoint is called. Otherwise the leader ends the
// joint configuration as soon as possible after responding. A voter cannot be removed directly:
// demote it by adding it as a learner, and remove it afterward. See ChangePeer for the result.
func (c *Client) ChangePeers(r *metapb.Region, changes []*pdpb.ChangePeer, explicitLeave bool) (*metapb.Region, error) {
	body := &ordealpb.ChangePeerV2Request{ExplicitLeave: explicitLeave}
	var label []string
	for _, one := range changes {
		body.Changes = append(body.Changes, &ordealpb.ChangePeerRequest{
			ChangeType: one.GetChangeType(),
			Peer:       one.GetPeer(),
		})
		label = append(label, one.GetChangeType().String()+" "+region.FormatPeer(one.GetPeer()))
	}
	if len(label) == 0 {
		return nil, fmt.Errorf("%w: no changes", ErrInvalid)
	}
	return c.changePeers(r, body, strings.Join(label, ", "))
}

// LeaveJoint makes r leave its joint configuration.
func (c *Client) LeaveJoint(r *metapb.Region) (*metapb.Region, error) {
	return c.changePeers(r, &ordealpb.ChangePeerV2Request{}, "leave joint configuration")
}

// changePeers sends a joint change. A body without changes leaves the joint configuration.
func (c *Client) changePeers(
	r *metapb.Region, body *ordealpb.ChangePeerV2Request, label string,
) (*metapb.Region, error) {
	req := &ordealpb.AdminRequest{Body: &ordealpb.AdminRequest_ChangePeerV2{ChangePeerV2: body}}
	return c.changeRegion(r, label+" in "+region.Format(r), req)
}

// TransferLeader requests that the leader of r transfer leadership to another peer. A nil error
// means that the transfer has started; Status shows whether it succeeded.
func (c *Client) TransferLeader(r *metapb.Region, to *metapb.Peer) error {
	body := &ordealpb.AdminRequest_TransferLeader{TransferLeader: &ordealpb.TransferLeaderRequest{Peer: to}}
	label := fmt.Sprintf("transfer leader of %s to %s", region.Format(r), region.FormatPeer(to))
	// Without a cached leader, the request goes to the target, which names the leader. Any other
	// peer may be the unresponsive one that the caller wants to avoid.
	_, err := c.changeRegionVia(r, to, label, &ordealpb.AdminRequest{Body: body})
	return err
}

// CheckConsistency makes r's replicas compare their data. A nil error means that the check has
// started. A replica with divergent data is replaced.
func (c *Client) CheckConsistency(r *metapb.Region) error {
	body := &ordealpb.AdminRequest_ConsistencyCheck{ConsistencyCheck: &ordealpb.ConsistencyCheckRequest{}}
	_, err := c.changeRegion(r, "check consistency of "+region.Format(r), &ordealpb.AdminRequest{Body: body})
	return err
}

// Status returns the state and the region of one peer of r, which need not be the leader. The
// region is nil if the peer did not return one. Status does not retry; it returns ErrNotExecuted if
// the request fails.
func (c *Client) Status(r *metapb.Region, peer *metapb.Peer) (*ordealpb.RegionStatus, *metapb.Region, error) {
	o := c.newOp(readOp, "status", nil)
	o.attempts = 1
	resp, f := o.sendAdmin(newEntry(r, peer), &ordealpb.AdminRequest{
		Body: &ordealpb.AdminRequest_Status{Status: &ordealpb.StatusRequest{}},
	})
	if f != nil {
		return nil, nil, fmt.Errorf("peer %s of %s: %w", region.FormatPeer(peer), region.Format(r),
			o.finalError(ErrNotExecuted, f))
	}
	return resp.GetAdmin().GetStatus(), firstRegion(resp), nil
}

// firstRegion returns the first region in an admin response, or nil if there is none.
func firstRegion(resp *ordealpb.Response) *metapb.Region {
	if regions := resp.GetAdmin().GetRegions(); len(regions) > 0 {
		return regions[0]
	}
	return nil
}

// changeRegion sends an admin request for exactly r, trying its peers until it finds the leader. It
// returns the changed region if the response includes it. The label argument prefixes errors.
func (c *Client) changeRegion(r *metapb.Region, label string, req *ordealpb.AdminRequest) (*metapb.Region, error) {
	return c.changeRegionVia(r, nil /* first */, label, req)
}

// changeRegionVia is like changeRegion. Unless the leader is cached, it begins with the peer first,
// if that is one of r's.
func (c *Client) changeRegionVia(
	r *metapb.Region, first *metapb.Peer, label string, req *ordealpb.AdminRequest,
) (*metapb.Region, error) {
	if len(r.GetPeers()) == 0 {
		return nil, fmt.Errorf("%s: %w: the region has no peers", label, ErrInvalid)
	}
	leader := region.FindPeerByID(r, first.GetId())
	if known := c.routes.find(r.GetStartKey()); known != nil && known.region.GetId() == r.GetId() {
		leader = known.leader
	}
	e := newEntry(r, leader)
	o := c.newOp(adminOp, "change region", nil)
	var resp *ordealpb.Response
	err := o.run(func() (f *failure) {
		resp, f = o.sendRegionChange(e, req)
		return f
	})
	if err != nil {
		return nil, fmt.Errorf("%s: %w", label, err)
	}
	return firstRegion(resp), nil
}

// sendRegionChange sends an admin request to e's leader and caches the resulting regions.
func (o *op) sendRegionChange(e *entry, req *ordealpb.AdminRequest) (*ordealpb.Response, *failure) {
	resp, f := o.sendAdmin(e, req)
	if f == nil {
		o.c.cacheRegions(resp.GetAdmin().GetRegions(), e.leader.GetStoreId())
	}
	return resp, f
}

// sendAdmin makes one attempt of an admin request. It overwrites the request's context with e's.
func (o *op) sendAdmin(e *entry, req *ordealpb.AdminRequest) (*ordealpb.Response, *failure) {
	req.Context = e.context()
	return o.send(e, req)
}

// RemoveStore takes a store offline. PD moves its peers to other stores and then makes it a
// tombstone. With cancel, RemoveStore brings an offline store back up. It returns ErrNotExecuted if
// too few stores would remain.
func (c *Client) RemoveStore(id uint64, cancel bool) error {
	req := &ordealpb.RemoveStoreRequest{StoreId: id, Cancel: cancel}
	_, err := runPDOp[*ordealpb.RemoveStoreResponse](c, "remove store", req)
	return err
}

// Policy applies the change in req, if any, to PD's scheduling policy, and returns the current
// policy. It returns ErrNotExecuted if PD rejects the change.
func (c *Client) Policy(req *ordealpb.PolicyRequest) (*ordealpb.PlacementPolicy, error) {
	resp, err := runPDOp[*ordealpb.PolicyResponse](c, "change policy", req)
	return resp.GetPolicy(), err
}

// ErrNoSettings indicates that PD's leader runs a build that does not share the cluster's settings.
var ErrNoSettings = errors.New("PD's leader runs an older build, which takes all settings from its flags")

// Settings applies the given changes, if any, to the settings of the cluster, and returns all of
// them. They are provisional until PD has stored them. It returns ErrNotExecuted if PD rejects the
// changes.
func (c *Client) Settings(changes setting.Values) (all setting.Values, provisional bool, err error) {
	req := &ordealpb.PolicyRequest{}
	what := "read settings"
	if len(changes) > 0 {
		req.Change = &ordealpb.PolicyRequest_Set{Set: changes.Encode()}
		what = "change settings"
	}
	resp, err := runPDOp[*ordealpb.PolicyResponse](c, what, req)
	if err == nil && resp.GetSettings() == "" {
		err = ErrNoSettings
	}
	return setting.Decode(resp.GetSettings()), resp.GetProvisional(), err
}

// AddOperator requests an operator for a region from PD and returns its description. It returns
// ErrNotExecuted if PD rejects the request. It follows redirects to find the leader, but leaves
// retrying a rejected request to the caller.
func (c *Client) AddOperator(req *ordealpb.OperatorRequest) (string, error) {
	o := c.newOp(readOp, "add operator", nil)
	for {
		o.attempts++
		resp, f := attemptPDRequest[*ordealpb.OperatorResponse](o, req)
		if f == nil {
			return resp.GetOperator(), nil
		}
		o.indeterminate = f.cause == pdNoResponse // a follower has not started anything
		wrongMember := f.cause == pdNotLeader || f.cause == pdRedirected
		if !wrongMember || o.attempts > len(c.pd.Members()) {
			return "", o.finalError(ErrNotExecuted, f)
		}
	}
}

// The following calls are the steps of package system/recovery. All of them are idempotent.

// Recovery sends a step of a recovery to PD, and returns PD's state after it.
func (c *Client) Recovery(req *ordealpb.RecoveryRequest) (*ordealpb.RecoveryResponse, error) {
	return runPDOp[*ordealpb.RecoveryResponse](c, "recovery", req)
}

// ReportReplicas returns one page of a store's replicas.
func (c *Client) ReportReplicas(store uint64, req *ordealpb.ReportReplicasRequest) (*ordealpb.ReplicaReports, error) {
	resp, err := c.callStore(store, "report replicas", req)
	return resp.GetReplicaReports(), err
}

// PrepareRecovery returns once a suspended store has durably stored the plan.
func (c *Client) PrepareRecovery(store uint64, plan *ordealpb.RecoveryPlan) error {
	_, err := c.callStore(store, "prepare recovery", plan)
	return err
}

// Responds reports whether the store responds to a single request, even if only to say that it is
// busy.
func (c *Client) Responds(store uint64) bool {
	o := c.newOp(readOp, "probe store", nil)
	_, f := o.sendToStore(store, &ordealpb.ReportReplicasRequest{})
	return f == nil || f.cause == serverIsBusy
}

// callStore sends an admin request that addresses a whole store, and retries until it succeeds.
func (c *Client) callStore(store uint64, label string, body proto.Message) (*ordealpb.AdminResponse, error) {
	var resp *ordealpb.Response
	o := c.newOp(readOp, fmt.Sprintf("%s on store %d", label, store), nil)
	err := o.run(func() (f *failure) {
		resp, f = o.sendToStore(store, body)
		return f
	})
	return resp.GetAdmin(), err
}

// sendToStore makes one attempt of callStore.
func (o *op) sendToStore(store uint64, body proto.Message) (*ordealpb.Response, *failure) {
	peer := &metapb.Peer{StoreId: store}
	route := newEntry(&metapb.Region{Peers: []*metapb.Peer{peer}}, peer)
	resp, f := o.sendAdmin(route, wire.Wrap(&ordealpb.AdminRequest{}, body))
	if f != nil {
		f.entry = nil // there is no cached region to correct
	}
	return resp, f
}
