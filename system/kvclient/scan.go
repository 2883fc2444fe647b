package kvclient

import (
	"bytes"
	"fmt"

	"ordeal/internal/proto/kvrpcpb"
	"ordeal/internal/proto/ordealpb"
	"ordeal/internal/proto/region"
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
	o := c.begin(read, "scan from", start)
	return collect("from", start, limit, func(cursor []byte, limit int) (piece, error) {
		return o.scanPiece(cursor, end, limit)
	})
}

// collect reads consecutive pieces, starting at cursor, until it has limit pairs or the last piece.
// Errors use direction to describe where the failed piece lies relative to its cursor.
func collect(direction string, cursor []byte, limit int, read func(cursor []byte, limit int) (piece, error)) (
	pairs []*kvrpcpb.KvPair, positions []*ordealpb.ServedAt, err error,
) {
	for {
		p, err := read(cursor, min(limit-len(pairs), region.ScanLimitMax))
		if err != nil {
			return nil, nil, fmt.Errorf("%w (in the piece %s %s)", err, direction, region.FormatKey(cursor))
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
	o := c.begin(read, "read at", start)
	_, err := o.atKey(start, func(e *entry) wire.Call {
		if txn {
			return &kvrpcpb.ScanRequest{Context: o.context(e), Version: latest}
		}
		return &kvrpcpb.RawScanRequest{Context: o.context(e), StartKey: start}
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
}

// scanPiece reads from start up to end or the border of the region that holds start, whichever comes first.
func (o *op) scanPiece(start, end []byte, limit int) (piece, error) {
	var p piece
	resp, err := o.atKey(start, func(e *entry) wire.Call {
		// The store refuses an epoch that is not its own, so if it answers, the region is the one in e. It goes no
		// further than that.
		p.next, p.last = clip(end, e.region.GetEndKey())
		return &kvrpcpb.RawScanRequest{Context: o.context(e), StartKey: start, EndKey: end, Limit: uint32(limit)}
	})
	if err != nil {
		return piece{}, err
	}
	p.pairs, p.position = resp.GetScan().GetKvs(), resp.GetServedAt()
	if resp.GetMore() && len(p.pairs) > 0 {
		// A key that is not in front of start is a store's mistake, and would have this scan run for ever.
		after := append(bytes.Clone(p.pairs[len(p.pairs)-1].GetKey()), 0)
		if bytes.Compare(after, start) > 0 {
			p.next, p.last = after, len(end) > 0 && bytes.Compare(after, end) >= 0
		}
	}
	return p, nil
}

// clip returns the smaller of two ends of ranges, where an empty one is the end of the key space, and whether that is
// the end of the whole scan.
func clip(end, regionEnd []byte) (to []byte, last bool) {
	if len(regionEnd) == 0 || (len(end) > 0 && bytes.Compare(end, regionEnd) <= 0) {
		return end, true
	}
	return regionEnd, false
}
