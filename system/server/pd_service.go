package server

import (
	"context"
	"errors"
	"slices"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"ordeal/internal/kv/proto/metapb"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/pdpb"
	"ordeal/internal/kv/proto/region"
	"ordeal/internal/kv/proto/wire"
	"ordeal/internal/xslices"
	"ordeal/world"
)

// pdService serves the clients of one PD member. Any member accepts any call, and forwards it to
// the leader if necessary.
type pdService struct {
	// cfg describes the local node. It is a store if the service only handles addOperatorRoute.
	cfg Config
	// pd reaches the members, including the local one, over the internal protocol.
	pd *pdClient
}

func newPDService(cfg Config) *pdService { return &pdService{cfg: cfg, pd: newPDClient(cfg)} }

// register registers pdpb.PD and the etcd services. A handler that needs more than the read role checks
// that itself. The streams end when stopping is closed.
func (svc *pdService) register(r grpc.ServiceRegistrar, stopping <-chan struct{}) {
	registerService(r, "pdpb.PD",
		unary("GetMembers", svc.getMembers),
		unary("IsBootstrapped",
			forwardingHandler[*pdpb.IsBootstrappedRequest, *pdpb.IsBootstrappedResponse](svc)),
		unary("AllocID", forwardingHandler[*pdpb.AllocIDRequest, *pdpb.AllocIDResponse](svc)),
		unary("GetStore", svc.getStore),
		unary("GetAllStores", svc.getAllStores),
		unary("GetRegion", svc.getRegion),
		unary("GetPrevRegion", svc.getPrevRegion),
		unary("GetRegionByID", forwardingHandler[*pdpb.GetRegionByIDRequest, *pdpb.GetRegionResponse](svc)),
		unary("ScanRegions", forwardingHandler[*pdpb.ScanRegionsRequest, *pdpb.ScanRegionsResponse](svc)),
		unary("SplitRegions", svc.splitRegions),
		unary("ScatterRegion", svc.scatterRegion),
		unary("GetOperator", svc.getOperator),
		unary("GetGCState", svc.getGCState),
		unary("AdvanceTxnSafePoint", svc.advanceTxnSafePoint),
		unary("UpdateGCSafePoint", svc.updateGCSafePoint),
		unary("UpdateServiceGCSafePoint", svc.updateServiceGCSafePoint),
		unary("SetGCBarrier", svc.setGCBarrier),
		unary("DeleteGCBarrier", svc.deleteGCBarrier),
		sequential("Tso", stopping, svc.timestamp),
		sequential("QueryRegion", stopping, svc.queryRegion))
	svc.registerEtcd(r)
}

// getMembers is served by the local member, since clients use it to find a live one.
func (svc *pdService) getMembers(ctx context.Context, req *pdpb.GetMembersRequest) (*pdpb.GetMembersResponse, error) {
	resp, err := svc.pd.callMember(ctx, svc.cfg.Node, &ordealpb.PDRequest{
		Body: &ordealpb.PDRequest_GetMembers{GetMembers: req},
	})
	if err != nil {
		return nil, unavailable(err)
	}
	got := resp.GetGetMembers()
	// TiKV's client skips a member that fails, but does not start if two report different IDs.
	if got.GetHeader().GetClusterId() == 0 {
		return nil, unavailable(errors.New("this member has not joined a cluster yet"))
	}
	for _, m := range got.GetMembers() {
		svc.setClientURL(m)
	}
	if l := got.GetLeader(); l != nil {
		svc.setClientURL(l)
		got.EtcdLeader = l
	}
	return got, nil
}

// setClientURL sets the client URL of a member. The scheme is https if this node has an identity. A
// member with no known address gets no URL.
func (svc *pdService) setClientURL(m *pdpb.Member) {
	m.ClientUrls = nil
	if at := svc.cfg.Members()[world.NodeID(m.GetMemberId())]; at != "" {
		scheme := "http://"
		if svc.cfg.Identity != nil {
			scheme = "https://"
		}
		m.ClientUrls = []string{scheme + at}
	}
}

// forward sends a request to the PD leader and returns the response, which has type R. Its errors
// are gRPC statuses.
func forward[R proto.Message](ctx context.Context, svc *pdService, req proto.Message) (R, error) {
	resp, err := svc.pd.callLeader(ctx, wire.Wrap(&ordealpb.PDRequest{}, req))
	got, _ := wire.Inner(resp).(R)
	return got, unavailable(err)
}

// forwardingHandler returns a handler that only forwards its request.
func forwardingHandler[Q, R proto.Message](svc *pdService) func(context.Context, Q) (R, error) {
	return func(ctx context.Context, req Q) (R, error) { return forward[R](ctx, svc, req) }
}

// getStore returns a store as clients see it; see toClientView. PD's own errors, such as an unknown
// ID, are in the response header.
func (svc *pdService) getStore(ctx context.Context, req *pdpb.GetStoreRequest) (*pdpb.GetStoreResponse, error) {
	got, err := forward[*pdpb.GetStoreResponse](ctx, svc, req)
	toClientView(got.GetStore())
	return got, err
}

// getAllStores returns the stores as clients see them; see toClientView.
func (svc *pdService) getAllStores(
	ctx context.Context, req *pdpb.GetAllStoresRequest,
) (*pdpb.GetAllStoresResponse, error) {
	got, err := forward[*pdpb.GetAllStoresResponse](ctx, svc, req)
	for _, s := range got.GetStores() {
		toClientView(s)
	}
	return got, err
}

// toClientView replaces a store's address with its client address, and removes the internal labels.
// The original address moves to PeerAddress. Address is empty if the store has no client label. s
// may be nil.
func toClientView(s *metapb.Store) {
	if s == nil {
		return
	}
	s.PeerAddress = s.GetAddress()
	s.Address = ""
	s.Labels = slices.DeleteFunc(s.GetLabels(), func(l *metapb.StoreLabel) bool {
		if l.GetKey() == region.ClientsLabel {
			s.Address = l.GetValue()
			s.StatusAddress = l.GetValue()
		}
		return l.GetKey() == region.ClientsLabel || l.GetKey() == region.DiskLabel
	})
}

// getRegion returns the region that contains a key, as PD last heard of it. The result may lag
// behind a split, a merge or an election.
func (svc *pdService) getRegion(ctx context.Context, req *pdpb.GetRegionRequest) (*pdpb.GetRegionResponse, error) {
	return forward[*pdpb.GetRegionResponse](ctx, svc, req)
}

// getPrevRegion returns the region that precedes the one containing the key. The response has no
// region if the key is in the first region. The two lookups are not atomic.
func (svc *pdService) getPrevRegion(ctx context.Context, req *pdpb.GetRegionRequest) (*pdpb.GetRegionResponse, error) {
	got, err := svc.getRegion(ctx, req)
	start := got.GetRegion().GetStartKey()
	if err != nil || len(start) == 0 {
		return &pdpb.GetRegionResponse{Header: got.GetHeader()}, err
	}
	return svc.getRegion(ctx, &pdpb.GetRegionRequest{Header: req.GetHeader(), RegionKey: region.PrevKey(start)})
}

// GRPCStatus lets a gRPC method return the error too.
func (e *httpError) GRPCStatus() *status.Status { return status.New(codes.InvalidArgument, e.text) }

// unavailable converts the error of a failed PD call to a gRPC status. It returns nil for nil.
func unavailable(err error) error {
	switch {
	case err == nil, status.Code(err) == codes.InvalidArgument:
		return err
	case errors.Is(err, context.DeadlineExceeded), errors.Is(err, context.Canceled):
		return status.FromContextError(err).Err()
	}
	return status.Error(codes.Unavailable, err.Error())
}

// queryMax is the maximum number of lookups in one QueryRegion request. TiKV's client batches up to
// 10,000.
const queryMax = 10_000

// queryRegion serves a batch of region lookups. The results equal those of individual calls. The
// lookups run one after another, so they are not a consistent snapshot.
func (svc *pdService) queryRegion(
	ctx context.Context, req *pdpb.QueryRegionRequest,
) (*pdpb.QueryRegionResponse, error) {
	if n := len(req.GetIds()) + len(req.GetKeys()) + len(req.GetPrevKeys()); n > queryMax {
		return nil, status.Errorf(codes.InvalidArgument, "too many region lookups: %d (maximum %d)", n, queryMax)
	}

	q := &regionQuery{resp: &pdpb.QueryRegionResponse{}, found: map[uint64]bool{}}
	for _, key := range req.GetKeys() {
		id := q.findRegionID(key)
		if id == 0 {
			got, err := svc.getRegion(ctx, &pdpb.GetRegionRequest{Header: req.GetHeader(), RegionKey: key})
			if err != nil {
				return nil, err
			}
			id = q.add(got)
		}
		q.resp.KeyIdMap = append(q.resp.KeyIdMap, id)
	}
	for _, key := range req.GetPrevKeys() {
		got, err := svc.getPrevRegion(ctx, &pdpb.GetRegionRequest{Header: req.GetHeader(), RegionKey: key})
		if err != nil {
			return nil, err
		}
		q.resp.PrevKeyIdMap = append(q.resp.PrevKeyIdMap, q.add(got))
	}
	for _, id := range req.GetIds() {
		if q.found[id] {
			continue
		}
		got, err := forward[*pdpb.GetRegionResponse](ctx, svc,
			&pdpb.GetRegionByIDRequest{Header: req.GetHeader(), RegionId: id})
		if err != nil {
			return nil, err
		}
		q.add(got)
	}
	return q.resp, nil
}

// regionQuery accumulates the response to one QueryRegion request.
type regionQuery struct {
	// resp maps each requested key, by position, to a region ID, or to 0 if no region was found.
	resp *pdpb.QueryRegionResponse
	// found holds the IDs of the regions in resp, each of which appears there once.
	found map[uint64]bool
}

// findRegionID returns the ID of a region already in the response that contains key, or 0. The keys
// of a batch usually fall into a few regions.
func (q *regionQuery) findRegionID(key []byte) uint64 {
	return xslices.Find(q.resp.GetRegionsById(), func(e *pdpb.QueryRegionResponse_RegionsByIdEntry) bool {
		return region.Contains(e.GetValue().GetRegion(), key)
	}).GetKey()
}

// add adds the result of one lookup, and returns the region's ID, or 0 if there is none.
func (q *regionQuery) add(got *pdpb.GetRegionResponse) uint64 {
	// Keep the first error of the batch.
	if q.resp.GetHeader().GetError() == nil {
		q.resp.Header = got.GetHeader()
	}
	id := got.GetRegion().GetId()
	if id != 0 && !q.found[id] {
		q.found[id] = true
		found := &pdpb.RegionResponse{
			Region:       got.GetRegion(),
			Leader:       got.GetLeader(),
			DownPeers:    got.GetDownPeers(),
			PendingPeers: got.GetPendingPeers(),
		}
		entry := &pdpb.QueryRegionResponse_RegionsByIdEntry{Key: id, Value: found}
		q.resp.RegionsById = append(q.resp.RegionsById, entry)
	}
	return id
}
