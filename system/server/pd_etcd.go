package server

import (
	"context"
	"strconv"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"ordeal/internal/kv/proto/pdpb"
)

// registerEtcd registers the services that TiKV's clients expect from the etcd embedded in TiKV's
// PD: the member list, the transaction safe point, and stored settings, which are always empty
// here.
func (svc *pdService) registerEtcd(r grpc.ServiceRegistrar) {
	registerService(r, "etcdserverpb.Cluster", unary("MemberList", svc.memberList))
	registerService(r, "etcdserverpb.KV", unary("Range", svc.etcdRange), unary("Put", svc.etcdPut))
	registerService(r, "meta_storagepb.MetaStorage", unary("Get", svc.metaStorageGet))
}

// memberList lists PD's members as the members of an etcd cluster.
func (svc *pdService) memberList(ctx context.Context, _ *pdpb.MemberListRequest) (*pdpb.MemberListResponse, error) {
	got, err := svc.getMembers(ctx, &pdpb.GetMembersRequest{})
	if err != nil {
		return nil, err
	}
	resp := &pdpb.MemberListResponse{Header: svc.etcdHeader(got.GetHeader())}
	for _, m := range got.GetMembers() {
		resp.Members = append(resp.Members, &pdpb.EtcdMember{
			ID:         m.GetMemberId(),
			Name:       m.GetName(),
			PeerURLs:   m.GetPeerUrls(),
			ClientURLs: m.GetClientUrls(),
		})
	}
	return resp, nil
}

// metaStorageGet reports that no setting is stored, whatever the key.
func (svc *pdService) metaStorageGet(
	ctx context.Context, _ *pdpb.MetaStorageGetRequest,
) (*pdpb.MetaStorageGetResponse, error) {
	got, err := svc.getMembers(ctx, &pdpb.GetMembersRequest{})
	return &pdpb.MetaStorageGetResponse{Header: &pdpb.ResponseHeader{ClusterId: got.GetHeader().GetClusterId()}}, err
}

// savedSafePoint is the etcd key from which older clients read the transaction safe point, in
// decimal.
const savedSafePoint = "/tidb/store/gcworker/saved_safe_point"

// etcdRange serves the transaction safe point. No other key exists. The key is absent while the
// safe point is 0, and only an exact match finds it.
func (svc *pdService) etcdRange(ctx context.Context, req *pdpb.EtcdRangeRequest) (*pdpb.EtcdRangeResponse, error) {
	state, err := svc.readSafePoints(ctx, nil /* header */)
	resp := &pdpb.EtcdRangeResponse{Header: svc.etcdHeader(state.GetHeader())}
	if ts := state.GetGcState().GetTxnSafePoint(); ts != 0 && string(req.GetKey()) == savedSafePoint {
		resp.Kvs = []*pdpb.EtcdKeyValue{{Key: req.GetKey(), Value: strconv.AppendUint(nil, ts, 10)}}
		resp.Count = 1
	}
	return resp, err
}

// etcdPut advances the transaction safe point. It rejects every key other than savedSafePoint.
func (svc *pdService) etcdPut(ctx context.Context, req *pdpb.EtcdPutRequest) (*pdpb.EtcdPutResponse, error) {
	ts, err := strconv.ParseUint(string(req.GetValue()), 10, 64)
	if err != nil || string(req.GetKey()) != savedSafePoint {
		return nil, status.Errorf(codes.InvalidArgument,
			"unsupported put: the key must be %s and the value a timestamp", savedSafePoint)
	}
	state, err := svc.raiseSafePoints(ctx, nil /* header */, &pdpb.GCState{TxnSafePoint: ts})
	if refusal := state.GetHeader().GetError(); refusal != nil { // etcd's header cannot carry it
		return nil, status.Error(codes.InvalidArgument, refusal.GetMessage())
	}
	return &pdpb.EtcdPutResponse{Header: svc.etcdHeader(state.GetHeader())}, err
}

func (svc *pdService) etcdHeader(h *pdpb.ResponseHeader) *pdpb.EtcdHeader {
	return &pdpb.EtcdHeader{ClusterId: h.GetClusterId(), MemberId: uint64(svc.cfg.Node)}
}
