package server

import (
	"bytes"
	"context"
	"errors"
	"fmt"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"ordeal/internal/proto/ordealpb"
	"ordeal/internal/proto/pdpb"
	"ordeal/system/kvclient"
	"ordeal/system/tikvrpc"
	"ordeal/world"
	"ordeal/world/secure"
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
	if len(keys) == 0 || len(keys) > splitKeysMax {
		return nil, status.Errorf(codes.InvalidArgument, "invalid split key count %d (want 1 to %d)",
			len(keys), splitKeysMax)
	}

	resp := &pdpb.SplitRegionsResponse{Header: &pdpb.ResponseHeader{ClusterId: req.GetHeader().GetClusterId()}}
	done := 0
	_, err := svc.pd.run(ctx, func(p world.Proc) (*ordealpb.PDResponse, error) {
		end := p.Now().Add(tikvrpc.LeaderTimeout)
		c := svc.pd.newKVClient(p)
		for _, key := range keys {
			if p.Now() >= end || ctx.Err() != nil {
				break
			}
			c.SetOpTimeout(end.Sub(p.Now()))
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
