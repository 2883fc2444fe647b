package server

import (
	"context"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"ordeal/internal/proto/ordealpb"
	"ordeal/internal/proto/pdpb"
	"ordeal/world/secure"
)

// scatterRegionsMax is the maximum number of regions in one ScatterRegion request.
const scatterRegionsMax = 4096

// scatterRegion starts operators that move regions to random stores, and does not wait for them.
// Regions that cannot move now, for example because they have another operator, are listed as failed.
// An unknown region is an error, which clients retry: PD may not have learned of its split yet.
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
