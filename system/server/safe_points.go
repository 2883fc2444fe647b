package server

import (
	"context"
	"math"
	"net/http"

	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/pdpb"
	"ordeal/internal/kv/proto/wire"
	"ordeal/internal/secure"
	"ordeal/internal/xslices"
)

// TiKV's clients have used several APIs for garbage collection: a key in etcd (pd_etcd.go), service
// safe points, and GC barriers. Each becomes the same request to the PD leader, which keeps two
// timestamps. No transaction may start before the transaction safe point. Versions before the GC
// safe point, which never exceeds it, may be deleted.

// readSafePoints returns the safe points and the barriers.
func (svc *pdService) readSafePoints(
	ctx context.Context, header *pdpb.RequestHeader,
) (*pdpb.GetGCStateResponse, error) {
	return svc.updateSafePoints(ctx, &ordealpb.SafePointsRequest{Header: header})
}

// raiseSafePoints advances the safe points, which requires the write role, and returns them.
func (svc *pdService) raiseSafePoints(
	ctx context.Context, header *pdpb.RequestHeader, raise *pdpb.GCState,
) (*pdpb.GetGCStateResponse, error) {
	return svc.updateSafePoints(ctx, &ordealpb.SafePointsRequest{Header: header, Raise: raise})
}

// updateSafePoints forwards req to the leader. A request that changes nothing needs only the read
// role, and any other the write role.
func (svc *pdService) updateSafePoints(
	ctx context.Context, req *ordealpb.SafePointsRequest,
) (*pdpb.GetGCStateResponse, error) {
	role := secure.Write
	if req.GetRaise() == nil && req.GetBarrier() == nil {
		role = secure.Read
	}
	if err := authorize(ctx, role); err != nil {
		return nil, err
	}
	return forward[*pdpb.GetGCStateResponse](ctx, svc, req)
}

// getGCState returns both safe points and the barriers. It needs only the read role.
func (svc *pdService) getGCState(ctx context.Context, req *pdpb.GetGCStateRequest) (*pdpb.GetGCStateResponse, error) {
	return svc.readSafePoints(ctx, req.GetHeader())
}

// advanceTxnSafePoint advances the transaction safe point as far toward the target as the barriers
// allow. The old value comes from a separate request, so a concurrent call may have advanced it
// too.
func (svc *pdService) advanceTxnSafePoint(
	ctx context.Context, req *pdpb.AdvanceTxnSafePointRequest,
) (*pdpb.AdvanceTxnSafePointResponse, error) {
	old, err := svc.readSafePoints(ctx, req.GetHeader())
	if err != nil {
		return nil, err
	}
	state, err := svc.raiseSafePoints(ctx, req.GetHeader(), &pdpb.GCState{TxnSafePoint: req.GetTarget()})
	return &pdpb.AdvanceTxnSafePointResponse{
		Header:          state.GetHeader(),
		OldTxnSafePoint: old.GetGcState().GetTxnSafePoint(),
		NewTxnSafePoint: state.GetGcState().GetTxnSafePoint(),
	}, err
}

// updateGCSafePoint also advances the transaction safe point, since it is the only call that older
// clients make for garbage collection.
func (svc *pdService) updateGCSafePoint(
	ctx context.Context, req *pdpb.UpdateGCSafePointRequest,
) (*pdpb.UpdateGCSafePointResponse, error) {
	ts := req.GetSafePoint()
	state, err := svc.raiseSafePoints(ctx, req.GetHeader(), &pdpb.GCState{TxnSafePoint: ts, GcSafePoint: ts})
	return &pdpb.UpdateGCSafePointResponse{
		Header:       state.GetHeader(),
		NewSafePoint: state.GetGcState().GetGcSafePoint(),
	}, err
}

// setGCBarrier sets or replaces a barrier. Its TTL is at least a second, because the leader treats
// 0 as a deletion.
func (svc *pdService) setGCBarrier(
	ctx context.Context, req *pdpb.SetGCBarrierRequest,
) (*pdpb.SetGCBarrierResponse, error) {
	b := &pdpb.GCBarrierInfo{
		BarrierId:  req.GetBarrierId(),
		BarrierTs:  req.GetBarrierTs(),
		TtlSeconds: max(req.GetTtlSeconds(), 1),
	}
	state, err := svc.updateSafePoints(ctx, &ordealpb.SafePointsRequest{Header: req.GetHeader(), Barrier: b})
	return &pdpb.SetGCBarrierResponse{Header: state.GetHeader(), NewBarrierInfo: b}, err
}

// deleteGCBarrier deletes a barrier and returns it. A missing barrier is not an error.
func (svc *pdService) deleteGCBarrier(
	ctx context.Context, req *pdpb.DeleteGCBarrierRequest,
) (*pdpb.DeleteGCBarrierResponse, error) {
	old, err := svc.readSafePoints(ctx, req.GetHeader())
	if err != nil {
		return nil, err
	}
	deleted := xslices.Find(old.GetGcState().GetGcBarriers(), func(b *pdpb.GCBarrierInfo) bool {
		return b.GetBarrierId() == req.GetBarrierId()
	})
	state, err := svc.updateSafePoints(ctx, &ordealpb.SafePointsRequest{
		Header:  req.GetHeader(),
		Barrier: &pdpb.GCBarrierInfo{BarrierId: req.GetBarrierId()},
	})
	return &pdpb.DeleteGCBarrierResponse{Header: state.GetHeader(), DeletedBarrierInfo: deleted}, err
}

// gcWorker is the service ID whose service safe point advances the transaction safe point instead
// of setting a barrier.
const gcWorker = "gc_worker"

// updateServiceGCSafePoint maps a service safe point to a barrier with the service's ID. A TTL of 0
// or less deletes the barrier. A safe point below the transaction safe point is not set, which the
// caller can detect from MinSafePoint.
func (svc *pdService) updateServiceGCSafePoint(
	ctx context.Context, req *pdpb.UpdateServiceGCSafePointRequest,
) (*pdpb.UpdateServiceGCSafePointResponse, error) {
	id := string(req.GetServiceId())
	update := &ordealpb.SafePointsRequest{Header: req.GetHeader()}
	state, err := svc.updateSafePoints(ctx, update)
	if err != nil {
		return nil, err
	}
	switch {
	case id == gcWorker:
		update.Raise = &pdpb.GCState{TxnSafePoint: req.GetSafePoint()}
	case req.GetTTL() <= 0:
		update.Barrier = &pdpb.GCBarrierInfo{BarrierId: id}
	case req.GetSafePoint() >= state.GetGcState().GetTxnSafePoint():
		update.Barrier = &pdpb.GCBarrierInfo{BarrierId: id, BarrierTs: req.GetSafePoint(), TtlSeconds: req.GetTTL()}
	}
	state, err = svc.updateSafePoints(ctx, update)
	return &pdpb.UpdateServiceGCSafePointResponse{
		Header:       state.GetHeader(),
		ServiceId:    []byte(gcWorker),
		TTL:          math.MaxInt64,
		MinSafePoint: state.GetGcState().GetTxnSafePoint(),
	}, err
}

// showMinResolvedTS returns the timestamp before which no transaction can still commit, for the
// cluster and, if scope is set, for each store. It uses the GC safe point, since the locks of all
// earlier transactions are known to be resolved.
func (svc *pdService) showMinResolvedTS(r *http.Request) (any, error) {
	state, err := svc.pd.callLeader(r.Context(), wire.Wrap(&ordealpb.PDRequest{}, &ordealpb.SafePointsRequest{}))
	if err != nil {
		return nil, err
	}
	// Before the first collection, the safe point is 0, which clients take for a PD without this
	// feature.
	ts := max(state.GetSafePoints().GetGcState().GetGcSafePoint(), 1)
	result := map[string]any{"min_resolved_ts": ts, "is_real_time": true}
	if r.URL.Query().Get("scope") != "" {
		all, err := svc.getAllStores(r.Context(), &pdpb.GetAllStoresRequest{ExcludeTombstoneStores: true})
		if err != nil {
			return nil, err
		}
		byStore := map[uint64]uint64{}
		for _, s := range all.GetStores() {
			byStore[s.GetId()] = ts
		}
		result["stores_min_resolved_ts"] = byStore
	}
	return result, nil
}
