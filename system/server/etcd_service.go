package server

import (
	"context"

	"google.golang.org/grpc"

	"ordeal/internal/proto/pdpb"
)

// registerEtcd registers the services that TiKV's clients expect from the etcd embedded in TiKV's
// PD: the member list, the transaction safe point, and stored settings, which are always empty
// here.
func (d *pdService) registerEtcd(r grpc.ServiceRegistrar) {
	r.RegisterService(&grpc.ServiceDesc{
		ServiceName: "etcdserverpb.Cluster", HandlerType: (*any)(nil),
		Methods: []grpc.MethodDesc{unary("MemberList", reader(d.memberList))},
	}, d)
	r.RegisterService(&grpc.ServiceDesc{
		ServiceName: "etcdserverpb.KV", HandlerType: (*any)(nil),
		Methods: []grpc.MethodDesc{unary("Range", d.etcdRange), unary("Put", d.etcdPut)},
	}, d)
	r.RegisterService(&grpc.ServiceDesc{
		ServiceName: "meta_storagepb.MetaStorage", HandlerType: (*any)(nil),
		Methods: []grpc.MethodDesc{unary("Get", reader(d.metaStorageGet))},
	}, d)
}

func (d *pdService) memberList(ctx context.Context, _ *pdpb.MemberListRequest) (*pdpb.MemberListResponse, error) {
	got, err := d.getMembers(ctx, &pdpb.GetMembersRequest{})
	if err != nil {
		return nil, err
	}
	resp := &pdpb.MemberListResponse{Header: d.etcdHeader(got.GetHeader())}
	for _, m := range got.GetMembers() {
		resp.Members = append(resp.Members, &pdpb.EtcdMember{
			ID: m.GetMemberId(), Name: m.GetName(), PeerURLs: m.GetPeerUrls(), ClientURLs: m.GetClientUrls(),
		})
	}
	return resp, nil
}

func (d *pdService) metaStorageGet(ctx context.Context, _ *pdpb.MetaStorageGetRequest) (*pdpb.MetaStorageGetResponse, error) {
	got, err := d.getMembers(ctx, &pdpb.GetMembersRequest{})
	return &pdpb.MetaStorageGetResponse{Header: &pdpb.ResponseHeader{ClusterId: got.GetHeader().GetClusterId()}}, err
}
