package server

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/pdpb"
	"ordeal/internal/kv/proto/region"
	"ordeal/internal/secure"
	"ordeal/system/kvclient"
	"ordeal/system/tikvrpc"
	"ordeal/world"
)

// splitKeysMax is the maximum number of keys in one SplitRegions request.
const splitKeysMax = 1024

// splitRegions splits regions at arbitrary keys. It responds once PD knows the new regions, since
// tools use their IDs next. Splits that do not complete in time reduce FinishedPercentage.
func (svc *pdService) splitRegions(
	ctx context.Context, req *pdpb.SplitRegionsRequest,
) (*pdpb.SplitRegionsResponse, error) {
	if err := authorize(ctx, secure.Administer); err != nil {
		return nil, err
	}
	keys := req.GetSplitKeys()
	isLong := func(key []byte) bool { return len(key) > region.MaxKeySize }
	if len(keys) == 0 || len(keys) > splitKeysMax || slices.ContainsFunc(keys, isLong) {
		return nil, status.Errorf(codes.InvalidArgument, "invalid split keys: %d keys (want 1 to %d of at most %d B)",
			len(keys), splitKeysMax, region.MaxKeySize)
	}

	resp := &pdpb.SplitRegionsResponse{Header: &pdpb.ResponseHeader{ClusterId: req.GetHeader().GetClusterId()}}
	done := 0
	_, err := svc.pd.run(ctx, func(p world.Proc) (*ordealpb.PDResponse, error) {
		end := p.Now().Add(tikvrpc.LeaderTimeout)
		c := svc.pd.newKVClient(p)
		c.SetDeadline(end)
		for _, key := range keys {
			if p.Now() >= end || ctx.Err() != nil {
				break
			}
			id, err := splitAtKey(p, c, key, end)
			switch {
			case err != nil && done == 0:
				return nil, fmt.Errorf("split at %q: %w", key, err)
			case err != nil:
				// Earlier splits have taken effect, so report partial success instead of the error.
				return nil, nil
			case id != 0:
				resp.RegionsId = append(resp.RegionsId, id)
			}
			done++
		}
		return nil, nil
	})
	if err != nil {
		return nil, unavailable(err) // do not return resp: the proc may still be modifying it
	}
	resp.FinishedPercentage = uint64(100 * done / len(keys))
	return resp, nil
}

// errPDNotUpdated indicates that a region was split, but PD has not received its heartbeat yet.
var errPDNotUpdated = errors.New("the placement driver does not know the new region yet")

// splitAtKey splits at key and returns the ID of the region that begins there, or 0 if key already
// was a boundary. It returns errPDNotUpdated if the split succeeded but PD has not learned of it by
// the time end.
func splitAtKey(p world.Proc, c *kvclient.Client, key []byte, end world.Time) (uint64, error) {
	r, _, err := c.LocateRegion(key)
	if err != nil || bytes.Equal(r.GetStartKey(), key) {
		return 0, err
	}
	if _, err := c.Split(key); err != nil {
		return 0, err
	}

	// Wait until PD has received the new region's first heartbeat.
	for p.Now() < end {
		r, _, err := c.LocateRegion(key)
		if err != nil || bytes.Equal(r.GetStartKey(), key) {
			return r.GetId(), err
		}
		p.Sleep(tikvrpc.RetryDelay)
	}
	return 0, errPDNotUpdated
}

// scatterRegionsMax is the maximum number of regions in one ScatterRegion request.
const scatterRegionsMax = 4096

// scatterRegion starts operators that move regions to random stores, and does not wait for them.
// Regions that cannot move now, for example because they have another operator, are listed as
// failed. An unknown region is an error, which clients retry: PD may not have learned of its split
// yet.
func (svc *pdService) scatterRegion(
	ctx context.Context, req *pdpb.ScatterRegionRequest,
) (*pdpb.ScatterRegionResponse, error) {
	if err := authorize(ctx, secure.Administer); err != nil {
		return nil, err
	}
	ids := req.GetRegionsId()
	if len(ids) > scatterRegionsMax {
		return nil, status.Errorf(codes.InvalidArgument, "too many regions: %d (limit: %d)",
			len(ids), scatterRegionsMax)
	}
	// The callers of the older form, with one region, check only the header.
	isSingle := len(ids) == 0
	if isSingle {
		ids = []uint64{req.GetRegionId()}
	}

	resp := &pdpb.ScatterRegionResponse{}
	for _, id := range ids {
		got, err := forward[*ordealpb.OperatorResponse](ctx, svc, &ordealpb.OperatorRequest{
			Header:   req.GetHeader(),
			RegionId: id,
			What:     &ordealpb.OperatorRequest_Scatter{Scatter: true},
		})
		if err != nil {
			return nil, err
		}
		if refusal := got.GetHeader().GetError(); refusal != nil {
			if isSingle || refusal.GetType() != pdpb.ErrorType_INVALID_VALUE {
				return &pdpb.ScatterRegionResponse{Header: got.GetHeader()}, nil
			}
			resp.FailedRegionsId = append(resp.FailedRegionsId, id)
		}
		resp.Header = &pdpb.ResponseHeader{ClusterId: got.GetHeader().GetClusterId()}
	}
	resp.FinishedPercentage = uint64(100 * (len(ids) - len(resp.GetFailedRegionsId())) / len(ids))
	return resp, nil
}

// getOperator returns the status of a region's running or latest operator. If there is none, the
// header has the error REGION_NOT_FOUND, as in TiKV's PD.
func (svc *pdService) getOperator(
	ctx context.Context, req *pdpb.GetOperatorRequest,
) (*pdpb.GetOperatorResponse, error) {
	got, err := forward[*ordealpb.OperatorResponse](ctx, svc, &ordealpb.OperatorRequest{
		Header:   req.GetHeader(),
		RegionId: req.GetRegionId(),
		What:     &ordealpb.OperatorRequest_Show{Show: true},
	})
	name := got.GetKind()
	if name == "scatter" {
		name = "scatter-region" // the name for which TiKV's clients wait
	}
	return &pdpb.GetOperatorResponse{
		Header:   got.GetHeader(),
		RegionId: req.GetRegionId(),
		Desc:     []byte(name),
		Status:   got.GetStatus(),
	}, err
}
