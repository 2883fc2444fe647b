package server

import (
	"context"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"ordeal/internal/proto/pdpb"
	"ordeal/internal/proto/region"
)

// queryMax is how many regions one QueryRegion may ask for: TiKV's client gathers up to 10,000 questions.
const queryMax = 10_000

// queryRegion answers many questions for regions at once. A client gets the same as from one call for each.
func (d *pdService) queryRegion(ctx context.Context, req *pdpb.QueryRegionRequest) (*pdpb.QueryRegionResponse, error) {
	if n := len(req.GetIds()) + len(req.GetKeys()) + len(req.GetPrevKeys()); n > queryMax {
		return nil, status.Errorf(codes.InvalidArgument, "%d regions: want %d at most", n, queryMax)
	}
	q := &regionQuery{resp: &pdpb.QueryRegionResponse{}, found: map[uint64]bool{}}
	for _, key := range req.GetKeys() {
		id := q.holding(key)
		if id == 0 {
			got, err := d.getRegion(ctx, &pdpb.GetRegionRequest{Header: req.GetHeader(), RegionKey: key})
			if err != nil {
				return nil, err
			}
			id = q.add(got)
		}
		q.resp.KeyIdMap = append(q.resp.KeyIdMap, id)
	}
	for _, key := range req.GetPrevKeys() {
		got, err := d.getPrevRegion(ctx, &pdpb.GetRegionRequest{Header: req.GetHeader(), RegionKey: key})
		if err != nil {
			return nil, err
		}
		q.resp.PrevKeyIdMap = append(q.resp.PrevKeyIdMap, q.add(got))
	}
	for _, id := range req.GetIds() {
		if q.found[id] {
			continue
		}
		got, err := d.getRegionByID(ctx, &pdpb.GetRegionByIDRequest{Header: req.GetHeader(), RegionId: id})
		if err != nil {
			return nil, err
		}
		q.add(got)
	}
	return q.resp, nil
}

// regionQuery gathers the answer to one request.
type regionQuery struct {
	resp  *pdpb.QueryRegionResponse
	found map[uint64]bool
}

// holding is the id of a region in the answer that holds a key, or 0. Questions that come together are mostly for a few
// regions.
func (q *regionQuery) holding(key []byte) uint64 {
	for _, e := range q.resp.GetRegionsById() {
		if region.Contains(e.GetValue().GetRegion(), key) {
			return e.GetKey()
		}
	}
	return 0
}

// add takes over one answer, and returns the region's id, or 0 if there is none.
func (q *regionQuery) add(got *pdpb.GetRegionResponse) uint64 {
	if q.resp.GetHeader().GetError() == nil {
		q.resp.Header = got.GetHeader()
	}
	id := got.GetRegion().GetId()
	if id != 0 && !q.found[id] {
		q.found[id] = true
		q.resp.RegionsById = append(q.resp.RegionsById, &pdpb.QueryRegionResponse_RegionsByIdEntry{Key: id, Value: &pdpb.RegionResponse{
			Region: got.GetRegion(), Leader: got.GetLeader(), DownPeers: got.GetDownPeers(), PendingPeers: got.GetPendingPeers(),
		}})
	}
	return id
}
