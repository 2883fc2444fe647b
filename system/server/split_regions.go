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

// cutKeysMax is how many keys one SplitRegions may have.
const cutKeysMax = 1024

// splitRegions makes regions begin at keys, which may lie anywhere, and answers when PD knows them:
// tools go on with their ids. What could not be done in time is missing from the percentage.
func (d *pdService) splitRegions(ctx context.Context, req *pdpb.SplitRegionsRequest) (*pdpb.SplitRegionsResponse, error) {
	if err := authorize(ctx, secure.Administer); err != nil {
		return nil, err
	}
	keys := req.GetSplitKeys()
	if len(keys) == 0 || len(keys) > cutKeysMax {
		return nil, status.Errorf(codes.InvalidArgument, "%d keys: want 1 to %d", len(keys), cutKeysMax)
	}
	resp, done := &pdpb.SplitRegionsResponse{Header: &pdpb.ResponseHeader{ClusterId: req.GetHeader().GetClusterId()}}, 0
	_, err := d.ask.run(ctx, func(p world.Proc) (*ordealpb.PDResponse, error) {
		end := p.Now().Add(tikvrpc.LeaderMax)
		c := kvclient.New(p, d.ask.addresses(), kvclient.Options{OpTimeout: tikvrpc.LeaderMax})
		for _, key := range keys {
			if p.Now() >= end || ctx.Err() != nil {
				break
			}
			c.Within(end.Sub(p.Now()))
			id, err := splitAtKey(p, c, key, end)
			switch {
			case err != nil && done == 0:
				return nil, fmt.Errorf("split at %q: %w", key, err)
			case err != nil:
				return nil, nil
			case id != 0:
				resp.RegionsId = append(resp.RegionsId, id)
			}
			done++
		}
		return nil, nil
	})
	if err != nil {
		return nil, unavailable(err) // the proc may still be at it
	}
	resp.FinishedPercentage = uint64(100 * done / len(keys))
	return resp, nil
}

// errPDNotUpdated means that a region was split, but PD has not heard of it.
var errPDNotUpdated = errors.New("the placement driver does not know the new region yet")

// splitAtKey makes a region begin at key and returns its id, or 0 if one did already.
func splitAtKey(p world.Proc, c *kvclient.Client, key []byte, end world.Time) (uint64, error) {
	at, _, err := c.LocateRegion(key)
	if err != nil || bytes.Equal(at.GetStartKey(), key) {
		return 0, err
	}
	if _, err := c.Split(key); err != nil {
		return 0, err
	}
	for p.Now() < end {
		at, _, err := c.LocateRegion(key)
		if err != nil || bytes.Equal(at.GetStartKey(), key) {
			return at.GetId(), err
		}
		p.Sleep(tikvrpc.AskAgain)
	}
	return 0, errPDNotUpdated
}
