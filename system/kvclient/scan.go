package kvclient

import (
	"bytes"
	"fmt"

	"ordeal/internal/proto/kvrpcpb"
	"ordeal/internal/proto/ordealpb"
	"ordeal/internal/proto/region"
	"ordeal/internal/proto/tikvpb"
	"ordeal/internal/proto/wire"
)

// Scan reads up to limit pairs of [start, end) in the order of keys; an empty start is the beginning of the key space
// and an empty end its end. limit must be 1 at least.
//
// The result is a sequence of pieces, each read from one region at one moment, in the order of their keys. There is one
// log position for each. Between two pieces writes may happen, and regions may split or merge: a piece covers what it
// was asked for up to the end of its region at the epoch that the store accepted, and the next begins exactly there,
// whatever regions there are by then.
//
// The client returns what a store answers even if it is out of order or out of range, so that a checker of the history
// sees it.
func (c *Client) Scan(start, end []byte, limit int) ([]*kvrpcpb.KvPair, []*ordealpb.ServedAt, error) {
	if err := checkScan(start, end, limit); err != nil {
		return nil, nil, fmt.Errorf("scan: %w", err)
	}
	var pairs []*kvrpcpb.KvPair
	var positions []*ordealpb.ServedAt
	o := c.begin(read, "scan from", start)
	for cursor := start; ; {
		p, err := o.scanPiece(cursor, end, min(limit-len(pairs), region.ScanLimitMax))
		if err != nil {
			return nil, nil, fmt.Errorf("%w (in the piece from %s)", err, region.FormatKey(cursor))
		}
		pairs = append(pairs, p.pairs...)
		positions = append(positions, p.position)
		if p.last || len(pairs) >= limit {
			return pairs, positions, nil
		}
		cursor = p.next
	}
}

// ScanPart reads the beginning of what Scan would read: what one region answers at one moment, up to limit pairs and
// about region.ScanBytesMax. next is where the rest begins; last says that there is none. It is for those who read more
// than they can hold.
func (c *Client) ScanPart(start, end []byte, limit int) (pairs []*kvrpcpb.KvPair, next []byte, last bool, err error) {
	if err := checkScan(start, end, limit); err != nil {
		return nil, nil, false, fmt.Errorf("scan: %w", err)
	}
	p, err := c.begin(read, "scan from", start).scanPiece(start, end, min(limit, region.ScanLimitMax))
	return p.pairs, p.next, p.last, err
}

// Probe makes a read without a result in the region that begins at start. txn says that the cluster takes transactional calls.
func (c *Client) Probe(start []byte, txn bool) error {
	_, err := c.begin(read, "read at", start).atKey(start, func(ctx *kvrpcpb.Context) *ordealpb.Request {
		if txn {
			call := wire.Wrap(&tikvpb.BatchCommandsRequest_Request{}, &kvrpcpb.ScanRequest{Context: ctx, Version: latest})
			return &ordealpb.Request{Body: &ordealpb.Request_Txn{Txn: call}}
		}
		return &ordealpb.Request{Body: &ordealpb.Request_Scan{Scan: &kvrpcpb.RawScanRequest{Context: ctx, StartKey: start}}}
	})
	return err
}

func checkScan(start, end []byte, limit int) error {
	if limit < 1 {
		return fmt.Errorf("%w: limit %d, want 1 at least", ErrInvalid, limit)
	}
	return invalid(region.CheckRange(start, end))
}

// piece is what one region answered.
type piece struct {
	pairs    []*kvrpcpb.KvPair
	position *ordealpb.ServedAt
	// next is where the next piece begins; last says that there is none.
	next []byte
	last bool
	// more says that the store stopped before that, at one of its bounds.
	more bool
}

// scanPiece reads from start up to end or the border of the region that holds start, whichever comes first.
func (o *op) scanPiece(start, end []byte, limit int) (piece, error) {
	var p piece
	err := o.run(func() *failure {
		e, f := o.locate(start)
		if f != nil {
			return f
		}
		// The store refuses an epoch that is not its own, so if it answers, the region is the one in e. It goes no
		// further than that.
		to, last := clip(end, e.region.GetEndKey())
		resp, f := o.ask(e, &ordealpb.Request{Body: &ordealpb.Request_Scan{Scan: &kvrpcpb.RawScanRequest{
			Context: o.context(e), StartKey: start, EndKey: end, Limit: uint32(limit),
		}}})
		if f != nil {
			return f
		}
		p = piece{pairs: resp.GetScan().GetKvs(), position: resp.GetServedAt(), next: to, last: last, more: resp.GetMore()}
		return nil
	})
	if err == nil && p.more && len(p.pairs) > 0 {
		// A key that is not in front of start is a store's mistake, and would have this scan run for ever.
		after := append(bytes.Clone(p.pairs[len(p.pairs)-1].GetKey()), 0)
		if bytes.Compare(after, start) > 0 {
			p.next, p.last = after, len(end) > 0 && bytes.Compare(after, end) >= 0
		}
	}
	return p, err
}

// clip returns the smaller of two ends of ranges, where an empty one is the end of the key space, and whether that is
// the end of the whole scan.
func clip(end, regionEnd []byte) (to []byte, last bool) {
	if len(regionEnd) == 0 || (len(end) > 0 && bytes.Compare(end, regionEnd) <= 0) {
		return end, true
	}
	return regionEnd, false
}
