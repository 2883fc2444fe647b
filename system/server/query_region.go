package server

import (
	"context"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"ordeal/internal/proto/pdpb"
	"ordeal/internal/proto/region"
	"ordeal/internal/xslices"
)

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
		got, err := svc.getRegionByID(ctx, &pdpb.GetRegionByIDRequest{Header: req.GetHeader(), RegionId: id})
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
