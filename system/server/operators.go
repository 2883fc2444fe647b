package server

import (
	"context"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"

	"google.golang.org/protobuf/proto"

	"ordeal/internal/kv/proto/metapb"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/pdpb"
	"ordeal/internal/kv/proto/region"
	"ordeal/internal/kv/proto/wire"
	"ordeal/system/kvclient"
	"ordeal/world"
)

// operatorNames lists the operators of the HTTP API.
const operatorNames = "transfer-leader, transfer-peer, add-peer, add-learner, remove-peer, change-voters, " +
	"leave-joint, merge-region, scatter-region, split-region"

// operatorRequest is the body of a request to add an operator. Name determines which fields apply.
type operatorRequest struct {
	// Name is one of operatorNames.
	Name string `json:"name"`
	// Region is the region to change, for all operators except merge-region.
	Region uint64 `json:"region_id"`
	// From is the store that loses its peer in transfer-peer.
	From uint64 `json:"from_store_id"`
	// To is the destination of transfer-leader and transfer-peer.
	To uint64 `json:"to_store_id"`
	// Store gains a peer in add-peer and add-learner, and loses its peer in remove-peer.
	Store uint64 `json:"store_id"`
	// Promote lists the stores whose learners change-voters turns into voters.
	Promote []uint64 `json:"promote_store_ids"`
	// Demote lists the stores whose voters change-voters turns into learners.
	Demote []uint64 `json:"demote_store_ids"`
	// ExplicitLeave keeps the leader from ending the joint configuration of change-voters by
	// itself.
	ExplicitLeave bool `json:"explicit_leave"`
	// Source is the region that merge-region merges into Target.
	Source uint64 `json:"source_region_id"`
	// Target is the neighbor that absorbs Source and keeps its ID.
	Target uint64 `json:"target_region_id"`
	// Policy is accepted for compatibility with TiKV's tools, and is ignored.
	Policy string `json:"policy"`
	// SplitKey holds the hexadecimal keys of split-region. Without keys, the region is split in
	// half.
	SplitKey []string `json:"keys"`
	// RightDerive gives the region's ID to the last part of a split at keys, instead of the first.
	RightDerive bool `json:"right_derive"`
}

// addOperator handles a request to add an operator. Unlike in TiKV, changes of peers and a split at
// given keys go to the region directly, so PD lists no operator for them. TiKV lacks change-voters,
// which promotes and demotes peers in one joint change, and leave-joint, which ends that change.
func (svc *pdService) addOperator(r *http.Request) (any, error) {
	var o operatorRequest
	if err := decode(r, &o); err != nil {
		return nil, err
	}
	req := &ordealpb.OperatorRequest{RegionId: o.Region}
	switch o.Name {
	case "transfer-leader":
		req.What = &ordealpb.OperatorRequest_LeadFrom{LeadFrom: o.To}
	case "transfer-peer":
		req.What = &ordealpb.OperatorRequest_Move{Move: &ordealpb.PeerMove{FromStore: o.From, ToStore: o.To}}
	case "add-peer":
		return svc.changePeer(r.Context(), o, pdpb.ConfChangeType_AddNode)
	case "add-learner":
		return svc.changePeer(r.Context(), o, pdpb.ConfChangeType_AddLearnerNode)
	case "change-voters":
		return svc.changeVoters(r.Context(), o)
	case "leave-joint":
		return svc.leaveJoint(r.Context(), o.Region)
	case "remove-peer":
		return svc.changePeer(r.Context(), o, pdpb.ConfChangeType_RemoveNode)
	case "merge-region":
		req.RegionId = o.Source
		req.What = &ordealpb.OperatorRequest_MergeInto{MergeInto: o.Target}
	case "scatter-region":
		req.What = &ordealpb.OperatorRequest_Scatter{Scatter: true}
	case "split-region":
		if len(o.SplitKey) > 0 {
			return svc.splitAt(r.Context(), o.SplitKey, o.RightDerive)
		}
		req.What = &ordealpb.OperatorRequest_Split{Split: true}
	default:
		return nil, &httpError{
			status: http.StatusBadRequest,
			text:   fmt.Sprintf("unknown operator %q (valid: %s)", o.Name, operatorNames),
		}
	}
	return svc.sendOperator(r.Context(), req)
}

// cancelOperator cancels the running operator of the region with the given ID, if any.
func (svc *pdService) cancelOperator(ctx context.Context, id uint64) (any, error) {
	req := &ordealpb.OperatorRequest{RegionId: id, What: &ordealpb.OperatorRequest_Cancel{Cancel: true}}
	return svc.sendOperator(ctx, req)
}

// command sends a request to the PD leader. If PD rejects it, the error is an *httpError.
func (svc *pdService) command(ctx context.Context, req proto.Message) (*ordealpb.PDResponse, error) {
	resp, err := svc.pd.callLeader(ctx, wire.Wrap(&ordealpb.PDRequest{}, req))
	if err != nil {
		return nil, err
	}
	if body, ok := wire.Inner(resp).(interface{ GetHeader() *pdpb.ResponseHeader }); ok {
		return resp, headerError(body.GetHeader())
	}
	return resp, nil
}

// sendOperator sends an operator request and returns PD's description of the operator. It does not
// wait for the operator to finish.
func (svc *pdService) sendOperator(ctx context.Context, req *ordealpb.OperatorRequest) (any, error) {
	resp, err := svc.command(ctx, req)
	return resp.GetOperator().GetOperator(), err
}

// splitAt splits a region at the given hexadecimal keys. It sends the split to the region directly,
// without an operator, and returns once it is applied.
func (svc *pdService) splitAt(ctx context.Context, texts []string, rightDerive bool) (any, error) {
	keys := make([][]byte, len(texts))
	for i, text := range texts {
		var err error
		keys[i], err = hex.DecodeString(text)
		if err != nil {
			return nil, &httpError{
				status: http.StatusBadRequest,
				text:   fmt.Sprintf("invalid hexadecimal key %q: %v", text, err),
			}
		}
	}
	_, err := svc.pd.run(ctx, func(p world.Proc) (*ordealpb.PDResponse, error) {
		c := svc.pd.newKVClient(p)
		_, err := c.BatchSplit(keys, rightDerive)
		return nil, err
	})
	return "split", err
}

// removeStore takes a store offline. It returns before the store's peers have moved.
func (svc *pdService) removeStore(ctx context.Context, id uint64) (any, error) {
	_, err := svc.command(ctx, &ordealpb.RemoveStoreRequest{StoreId: id})
	return "the store is offline and its peers are being moved", err
}

// showSchedulers lists the enabled checkers and schedulers. An empty list is [], not null.
func (svc *pdService) showSchedulers(r *http.Request) (any, error) {
	resp, err := svc.command(r.Context(), &ordealpb.PolicyRequest{})
	return append([]string{}, resp.GetPolicy().GetPolicy().GetSchedulers()...), err
}

// addScheduler enables a scheduler. It accepts the names of TiKV's PD: evict-leader-scheduler with
// store_id 3 becomes evict-leader-3.
func (svc *pdService) addScheduler(r *http.Request) (any, error) {
	var s struct {
		Name  string `json:"name"`
		Store uint64 `json:"store_id"`
	}
	if err := decode(r, &s); err != nil {
		return nil, err
	}
	s.Name = schedulerName(s.Name)
	if s.Store > 0 {
		s.Name = fmt.Sprintf("%s-%d", s.Name, s.Store)
	}
	_, err := svc.command(r.Context(), &ordealpb.PolicyRequest{Change: &ordealpb.PolicyRequest_Add{Add: s.Name}})
	return "added", err
}

// schedulerName converts a name of TiKV's PD, such as evict-leader-scheduler-3, to ours. It leaves
// our own names unchanged.
func schedulerName(name string) string { return strings.Replace(name, "-scheduler", "", 1) }

// removeScheduler disables a scheduler. One that belongs to a store needs the store in its name.
func (svc *pdService) removeScheduler(r *http.Request) (any, error) {
	name := schedulerName(r.PathValue("name"))
	if name == "evict-leader" || name == "grant-leader" {
		return nil, &httpError{
			status: http.StatusBadRequest,
			text:   fmt.Sprintf("add the store to the name, as in %s-3", r.PathValue("name")),
		}
	}
	_, err := svc.command(r.Context(), &ordealpb.PolicyRequest{Change: &ordealpb.PolicyRequest_Remove{Remove: name}})
	return "removed", err
}

// pauseScheduler pauses a scheduler for the given number of seconds. A delay of 0 resumes it.
func (svc *pdService) pauseScheduler(r *http.Request) (any, error) {
	var s struct {
		Delay uint64 `json:"delay"`
	}
	if err := decode(r, &s); err != nil {
		return nil, err
	}
	pause := &ordealpb.SchedulerPause{
		Name:         schedulerName(r.PathValue("name")),
		Milliseconds: 1000 * s.Delay,
	}
	_, err := svc.command(r.Context(), &ordealpb.PolicyRequest{Change: &ordealpb.PolicyRequest_Pause{Pause: pause}})
	return "paused", err
}

// transferLeader transfers PD's leadership to the named member.
func (svc *pdService) transferLeader(r *http.Request) (any, error) {
	id, ok := wire.ParsePDMemberName(r.PathValue("name"))
	if !ok {
		return nil, &httpError{
			status: http.StatusBadRequest,
			text:   "invalid member name " + r.PathValue("name") + " (example: pd1)",
		}
	}
	_, err := svc.command(r.Context(), &ordealpb.TransferPDLeaderRequest{MemberId: id})
	return "leader transfer started", err
}

// decode parses the JSON body of r. Its error is an *httpError with status 400.
func decode(r *http.Request, dst any) error {
	if err := json.NewDecoder(r.Body).Decode(dst); err != nil {
		return &httpError{status: http.StatusBadRequest, text: "invalid JSON body: " + err.Error()}
	}
	return nil
}

// The following operators change the peers of a region. Like splitAt, they send the change to the
// region directly. PD later restores the configured number of replicas.

// changePeer adds a voter or a learner on a store, or removes the store's peer.
func (svc *pdService) changePeer(ctx context.Context, o operatorRequest, change pdpb.ConfChangeType) (any, error) {
	r, err := svc.findRegion(ctx, o.Region)
	if err != nil {
		return nil, err
	}
	var peer *metapb.Peer
	if change == pdpb.ConfChangeType_RemoveNode {
		peer, err = peerOn(r, o.Store)
	} else {
		_, err = svc.showStore(ctx, o.Store)
	}
	if err != nil {
		return nil, err
	}
	return svc.sendPeerChange(ctx, func(c *kvclient.Client) (*metapb.Region, error) {
		if peer != nil {
			return c.RemovePeer(r, peer)
		}
		id, err := c.AllocID()
		if err != nil {
			return nil, err
		}
		added := &metapb.Peer{Id: id, StoreId: o.Store}
		if change == pdpb.ConfChangeType_AddNode {
			return c.AddVoter(r, added)
		}
		return c.ChangePeer(r, change, added)
	})
}

// changeVoters promotes learners and demotes voters in one change.
func (svc *pdService) changeVoters(ctx context.Context, o operatorRequest) (any, error) {
	if len(o.Promote)+len(o.Demote) == 0 {
		return nil, &httpError{status: http.StatusBadRequest, text: "missing promote_store_ids or demote_store_ids"}
	}
	r, err := svc.findRegion(ctx, o.Region)
	if err != nil {
		return nil, err
	}
	var changes []*pdpb.ChangePeer
	for _, group := range []struct {
		stores []uint64
		change pdpb.ConfChangeType
	}{
		{stores: o.Promote, change: pdpb.ConfChangeType_AddNode},
		{stores: o.Demote, change: pdpb.ConfChangeType_AddLearnerNode},
	} {
		for _, store := range group.stores {
			peer, err := peerOn(r, store)
			if err != nil {
				return nil, err
			}
			changes = append(changes, &pdpb.ChangePeer{Peer: peer, ChangeType: group.change})
		}
	}
	return svc.sendPeerChange(ctx, func(c *kvclient.Client) (*metapb.Region, error) {
		return c.ChangePeers(r, changes, o.ExplicitLeave)
	})
}

// leaveJoint takes a region out of its joint configuration.
func (svc *pdService) leaveJoint(ctx context.Context, id uint64) (any, error) {
	r, err := svc.findRegion(ctx, id)
	if err != nil {
		return nil, err
	}
	return svc.sendPeerChange(ctx, func(c *kvclient.Client) (*metapb.Region, error) { return c.LeaveJoint(r) })
}

// findRegion returns PD's descriptor of a region. A missing region has status 404.
func (svc *pdService) findRegion(ctx context.Context, id uint64) (*metapb.Region, error) {
	got, err := forward[*pdpb.GetRegionResponse](ctx, svc, &pdpb.GetRegionByIDRequest{RegionId: id})
	_, err = regionResult(got, err)
	return got.GetRegion(), err
}

// peerOn returns the peer of r on a store. Its error is an *httpError with status 400.
func peerOn(r *metapb.Region, store uint64) (*metapb.Peer, error) {
	if peer := region.FindPeer(r, store); peer != nil {
		return peer, nil
	}
	return nil, &httpError{
		status: http.StatusBadRequest,
		text:   fmt.Sprintf("region %d has no peer on store %d", r.GetId(), store),
	}
}

// sendPeerChange calls send with a new client, and returns the response for the operator.
func (svc *pdService) sendPeerChange(
	ctx context.Context, send func(*kvclient.Client) (*metapb.Region, error),
) (any, error) {
	_, err := svc.pd.run(ctx, func(p world.Proc) (*ordealpb.PDResponse, error) {
		_, err := send(svc.pd.newKVClient(p))
		return nil, err
	})
	return "changed", err
}
