package server

import (
	"context"
	"fmt"
	"net/http"

	"ordeal/internal/proto/metapb"
	"ordeal/internal/proto/ordealpb"
	"ordeal/internal/proto/pdpb"
	"ordeal/internal/proto/region"
	"ordeal/system/kvclient"
	"ordeal/world"
)

// The operators in this file change the peers of a region. Like splitAt, they send the change to the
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
		if peer == nil {
			id, err := c.AllocID()
			if err != nil {
				return nil, err
			}
			peer = &metapb.Peer{Id: id, StoreId: o.Store}
		}
		return c.ChangePeer(r, change, peer)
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
	got, err := svc.getRegionByID(ctx, &pdpb.GetRegionByIDRequest{RegionId: id})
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
