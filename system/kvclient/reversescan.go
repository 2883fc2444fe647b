package kvclient

import (
	"bytes"
	"fmt"

	"ordeal/internal/proto/kvrpcpb"
	"ordeal/internal/proto/ordealpb"
	"ordeal/internal/proto/region"
	"ordeal/internal/proto/wire"
)

// ReverseScan reads up to limit pairs of [start, end) against the order of keys, beginning with the last in front of
// end. All else is as for Scan: one moment and one log position for each region, in the order of the reads.
func (c *Client) ReverseScan(start, end []byte, limit int) ([]*kvrpcpb.KvPair, []*ordealpb.ServedAt, error) {
	if err := checkScan(start, end, limit); err != nil {
		return nil, nil, fmt.Errorf("reverse scan: %w", err)
	}
	o := c.begin(read, "reverse scan to", start)
	return collect("below", end, limit, func(cursor []byte, limit int) (piece, error) {
		return o.reversePiece(start, cursor, limit)
	})
}

// reversePiece reads from end, which is exclusive, down to start or the border of the region that holds the keys in
// front of end, whichever comes first.
func (o *op) reversePiece(start, end []byte, limit int) (piece, error) {
	var p piece
	resp, err := o.atKey(before(end), func(e *entry) wire.Call {
		p.next = e.region.GetStartKey()
		p.last = bytes.Compare(p.next, start) <= 0
		return &kvrpcpb.RawScanRequest{Context: o.context(e), StartKey: end, EndKey: start, Limit: uint32(limit), Reverse: true}
	})
	p.pairs, p.position = resp.GetScan().GetKvs(), resp.GetServedAt()
	if resp.GetMore() && len(p.pairs) > 0 {
		// A key that is not in front of end is a store's mistake, and would have this scan run for ever.
		if least := p.pairs[len(p.pairs)-1].GetKey(); len(end) == 0 || bytes.Compare(least, end) < 0 {
			p.next, p.last = least, bytes.Compare(least, start) <= 0
		}
	}
	return p, err
}

// before returns the last key in front of end, for which an empty one is the end of the key space. There is such a key
// because keys have a longest size.
func before(end []byte) []byte {
	if len(end) == 0 {
		return bytes.Repeat([]byte{0xff}, region.MaxKeySize)
	}
	last := len(end) - 1
	if end[last] == 0 {
		return end[:last:last]
	}
	key := bytes.Repeat([]byte{0xff}, region.MaxKeySize)
	copy(key, end)
	key[last]--
	return key
}
