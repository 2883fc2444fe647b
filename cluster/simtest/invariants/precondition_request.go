package invariants

import (
	"fmt"
	"slices"

	"ordeal/internal/kv/event"
	"ordeal/internal/kv/proto/kvrpcpb"
	"ordeal/internal/kv/proto/metapb"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/wire"
)

var checkRequest = newCheck("request accepted by an unfit replica",
	"Only a leader accepts requests other than replica reads, and a frozen region accepts no reads or writes.")

// watchRequests checks which requests a replica accepts.
func (pc *preconditions) watchRequests() {
	event.On(&pc.DiskMeasured, func(e event.DiskMeasured) {
		pc.stores[e.Store].diskLow = e.FreeBytes < e.ReserveBytes
	})
	event.On(&pc.RequestStarted, func(e event.RequestStarted) {
		if r := pc.replica(e.Store, e.Context.GetRegionId()); r != nil {
			pc.verify(checkRequest, r, "accepted a request", pc.objectToRequest(r, e))
			r.store.recordMergeTarget(e.Request.GetAdmin().GetMerge().GetTarget())
		}
	})
	event.On(&pc.RequestFailed, func(e event.RequestFailed) { pc.stores[e.Store].staleTarget = nil })
}

// recordMergeTarget records the target of a request, which is nil unless it requests a merge.
func (s *storeModel) recordMergeTarget(target *metapb.Region) {
	s.staleTarget = nil
	if local := s.replicas[target.GetId()]; local != nil && epochOf(local.region) != epochOf(target) {
		s.staleTarget = target
	}
}

// objectToRequest returns the reason that r must reject a request, or "".
func (pc *preconditions) objectToRequest(r *replica, e event.RequestStarted) string {
	replicaRead := e.Read && e.Context.GetReplicaRead()
	version := e.Context.GetRegionEpoch().GetVersion()
	switch {
	case e.Context.GetPeer().GetId() != r.self().GetId():
		return fmt.Sprintf("the request is for peer %d", e.Context.GetPeer().GetId())
	case !replicaRead && !pc.mayLead(r):
		return "it is not the leader"
	case e.Request.GetAdmin() != nil:
		return "" // each command has its own preconditions
	case version != epochOf(r.region).Version:
		return fmt.Sprintf("the request is for version %d of the key range, not %d", version, epochOf(r.region).Version)
	case r.store.diskLow && storesValues(e.Request):
		return "the request adds data to a nearly full disk"
	}
	return r.objectToService()
}

// storesValues reports whether a request may write values that the client supplies.
func storesValues(req *ordealpb.Request) bool {
	switch call := wire.Inner(req).(type) {
	case *kvrpcpb.RawPutRequest, *kvrpcpb.RawBatchPutRequest:
		return true
	case *kvrpcpb.RawCASRequest:
		return !call.GetDelete()
	}
	return slices.ContainsFunc(req.GetTxn().GetPrewrite().GetMutations(), func(m *kvrpcpb.Mutation) bool {
		return m.GetOp() == kvrpcpb.Op_Put || m.GetOp() == kvrpcpb.Op_Insert
	})
}
