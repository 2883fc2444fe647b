package tikvrpc

import (
	"bytes"
	"context"
	"fmt"
	"slices"

	"google.golang.org/protobuf/proto"

	"ordeal/internal/kv/proto/kvrpcpb"
	"ordeal/internal/kv/proto/metapb"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/region"
	"ordeal/system/mvcc"
)

// splitKeysMax is the maximum number of keys in one call. TiKV's client sends up to 2,048.
const splitKeysMax = 4096

// splitRegion splits a region at the request's keys, which may be in any order. It encodes them
// unless they are raw keys. A store splits at up to region.SplitKeysMax keys at a time, so after an
// error, the splits at the highest keys may remain.
func (s *Store) splitRegion(ctx context.Context, req *kvrpcpb.SplitRegionRequest) *kvrpcpb.SplitRegionResponse {
	id := req.GetContext().GetRegionId()
	keys := slices.Clone(req.GetSplitKeys())
	if len(keys) == 0 || len(keys) > splitKeysMax {
		reason := fmt.Sprintf("split: %d keys, want 1 to %d", len(keys), splitKeysMax)
		return &kvrpcpb.SplitRegionResponse{RegionError: region.Invalid(id, reason)}
	}
	if !req.GetIsRawKv() {
		for i, key := range keys {
			keys[i] = mvcc.Encode(key)
		}
	}
	slices.SortFunc(keys, bytes.Compare)
	keys = slices.CompactFunc(keys, bytes.Equal)

	// The first part keeps the region's ID and its leader, so the splits proceed from the last key.
	reqCtx := proto.CloneOf(req.GetContext())
	var later []*metapb.Region // the finished parts, in key order
	for {
		first := max(len(keys)-region.SplitKeysMax, 0)
		resp := s.sendAndWait(ctx, &ordealpb.AdminRequest{
			Context: reqCtx,
			Body:    &ordealpb.AdminRequest_Split{Split: &ordealpb.SplitRequest{SplitKeys: keys[first:]}},
		}).GetAdmin()
		parts := resp.GetRegions()
		switch {
		case resp.GetError() != "":
			return &kvrpcpb.SplitRegionResponse{RegionError: region.Invalid(id, resp.GetError())}
		case resp.GetRegionError() != nil:
			return &kvrpcpb.SplitRegionResponse{RegionError: resp.GetRegionError()}
		case first == 0:
			return &kvrpcpb.SplitRegionResponse{Regions: slices.Concat(parts, later)}
		}
		later = slices.Concat(parts[1:], later)
		keys = keys[:first]
		reqCtx = proto.CloneOf(reqCtx) // the store may still read the previous one
		reqCtx.RegionEpoch = parts[0].GetRegionEpoch()
	}
}
