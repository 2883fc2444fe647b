package kvclient

import (
	"bytes"
	"errors"
	"fmt"
	"time"

	"google.golang.org/protobuf/proto"

	"ordeal/internal/kv/proto/kvrpcpb"
	"ordeal/internal/kv/proto/metapb"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/region"
	"ordeal/internal/kv/proto/wire"
	"ordeal/internal/kv/version"
	"ordeal/world"
)

// The calls in this file need a raw cluster and the port for nodes. system/store/import.go describes imports.

const (
	// stageBytes is the approximate size of the pairs in one request of an import.
	stageBytes = 512 << 10
	// stagePause is the pause before a member is asked again.
	stagePause = 2 * time.Millisecond
	// stageStartTime is the time for the members to catch up with the leader, and to end an earlier import.
	stageStartTime = 500 * time.Millisecond
)

// CanIngest reports whether PD confirms that the cluster has imports.
func (p *Part) CanIngest() bool {
	if p.txn {
		return false
	}
	versions, err := p.c.Versions()
	return err == nil && version.Version(versions.GetCluster().GetVersion()) >= version.V7
}

// Isolate splits the region that Mark has found at the bounds of the part, so that writes to other keys
// cannot void an import.
func (p *Part) Isolate() error {
	if p.IsIsolated() {
		return nil
	}
	_, err := p.c.BatchSplit(p.innerBounds(), false /* rightDerive */)
	return err
}

// IsIsolated reports whether the part is the whole region that Mark has found.
func (p *Part) IsIsolated() bool { return len(p.innerBounds()) == 0 }

// innerBounds returns those bounds of the part that its region does not have.
func (p *Part) innerBounds() (keys [][]byte) {
	if !bytes.Equal(p.From, p.route.region.GetStartKey()) {
		keys = append(keys, p.From)
	}
	if !bytes.Equal(p.To, p.route.region.GetEndKey()) {
		keys = append(keys, p.To)
	}
	return keys
}

// Ingest atomically writes sorted pairs of the part, which bypass the region's log. Mark must have found the
// part empty. It returns ErrNotExecuted if the log has grown since then, or if any member is unavailable.
func (p *Part) Ingest(pairs []*kvrpcpb.KvPair) error {
	r := p.route.region
	if !proto.Equal(r.GetRegionEpoch(), p.mark.GetRegionEpoch()) {
		p.c.routes.evict(p.route)
		return fmt.Errorf("ingest: %w: the members of the region have changed", ErrNotExecuted)
	}
	d := &ordealpb.Import{RegionId: r.GetId(), AfterIndex: p.mark.GetApplyIndex(), Keys: uint64(len(pairs))}
	for _, pair := range pairs {
		d.Bytes += uint64(len(pair.GetKey()) + len(pair.GetValue()))
		d.Checksum += region.PairChecksum(pair.GetKey(), pair.GetValue())
	}
	if err := p.c.stage(r, d, pairs); err != nil {
		return fmt.Errorf("stage in %s: %w: %w", region.Format(r), ErrNotExecuted, err)
	}
	_, err := p.c.changeRegion(r, "ingest in "+region.Format(r), wire.Wrap(&ordealpb.AdminRequest{}, d))
	return err
}

// stage returns once all members of r have the pairs of an import durably.
func (c *Client) stage(r *metapb.Region, d *ordealpb.Import, pairs []*kvrpcpb.KvPair) error {
	began := c.p.Now()
	deadline := c.deadline()
	req := &ordealpb.StageRequest{Import: d} // the first request only begins the import
	for {
		progress, f := c.stageOnce(r, req)
		// A member may have yet to apply the split that creates the region, or the entry of the mark.
		mayStartLater := f != nil && req.Offset == 0 && (f.cause == rejected || f.cause == regionNotFound)
		switch {
		case f != nil && (!mayStartLater || c.p.Now().Sub(began) > stageStartTime):
			return f.err
		case progress.GetDurable():
			return nil
		case c.p.Now() > deadline:
			return world.ErrTimeout
		case f == nil:
			req = &ordealpb.StageRequest{Import: d, Offset: req.Offset + uint64(len(req.Pairs))}
		}
		if rest := pairs[req.Offset:]; f == nil && !progress.GetFull() && len(rest) > 0 {
			req.Pairs = rest[:region.BatchLength(rest, region.BatchPairsMax, stageBytes)]
			deadline = c.deadline()
		} else {
			c.p.Sleep(stagePause)
		}
	}
}

// stageOnce sends req to all members of r, and returns the progress of the slowest.
func (c *Client) stageOnce(r *metapb.Region, req *ordealpb.StageRequest) (*ordealpb.StageResponse, *failure) {
	responses, failures := c.callPeers(r, req, 0 /* timeout */)
	slowest := &ordealpb.StageResponse{Durable: true}
	for i, resp := range responses {
		if failures[i] != nil {
			return nil, failures[i]
		}
		slowest.Full = slowest.Full || resp.GetAdmin().GetStage().GetFull()
		slowest.Durable = slowest.Durable && resp.GetAdmin().GetStage().GetDurable()
	}
	return slowest, nil
}

// Checksum returns the sum of region.PairChecksum over [from, to), which the stores compute. Like a scan, it
// is not atomic. Between two requests, it stops if interrupted returns an error.
func (c *Client) Checksum(from, to []byte, interrupted func() error) (total uint64, err error) {
	for part := c.Part(from, to); ; part = c.Part(part.To, to) {
		if err := interrupted(); err != nil {
			return 0, err
		}
		sum, err := part.checksum()
		if total += sum; err != nil || bytes.Equal(part.To, to) {
			return total, err
		}
	}
}

// checksum returns the checksum of the part. It lowers To if the store has read only some of the pairs.
func (p *Part) checksum() (uint64, error) {
	if _, err := p.Mark(); err != nil {
		return 0, err
	}
	resp, err := p.send(readOp, "checksum from", func(e *entry) wire.Call {
		sum := &ordealpb.ChecksumRequest{StartKey: p.From, EndKey: p.To}
		return wire.Wrap(&ordealpb.AdminRequest{Context: e.context()}, sum)
	})
	if err != nil {
		return 0, err
	}
	// A deposed leader could respond too.
	if at := resp.GetServedAt(); at.GetRegionId() != p.mark.GetRegionId() || at.GetApplyIndex() < p.mark.GetApplyIndex() {
		return 0, errors.New("checksum: the region or its leader has changed")
	}
	if next := resp.GetAdmin().GetNextKey(); len(next) > 0 {
		p.To = next
	}
	return resp.GetAdmin().GetChecksum(), nil
}
