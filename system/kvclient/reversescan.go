package kvclient

import (
	"bytes"
	"fmt"

	"ordeal/internal/proto/kvrpcpb"
	"ordeal/internal/proto/ordealpb"
	"ordeal/internal/proto/region"
	"ordeal/internal/proto/wire"
)

// ReverseScan returns up to limit pairs in [start, end) in descending key order. As with Scan, each
// page is read atomically and has one log position, in read order.
func (c *Client) ReverseScan(start, end []byte, limit int) ([]*kvrpcpb.KvPair, []*ordealpb.ServedAt, error) {
	if err := checkScan(start, end, limit); err != nil {
		return nil, nil, fmt.Errorf("reverse scan: %w", err)
	}
	o := c.newOp(readOp, "reverse scan to", start)
	return collectPages("below", end, limit, func(cursor []byte, limit int) (scanPage, error) {
		return o.readReversePage(start, cursor, limit)
	})
}

// readReversePage reads backward from end (exclusive) to start or to the region boundary, whichever
// comes first.
func (o *op) readReversePage(start, end []byte, limit int) (scanPage, error) {
	var p scanPage
	resp, err := o.sendToKey(region.PrevKey(end), func(e *entry) wire.Call {
		p.next = e.region.GetStartKey()
		p.last = bytes.Compare(p.next, start) <= 0
		return &kvrpcpb.RawScanRequest{
			Context:  o.context(e),
			StartKey: end,
			EndKey:   start,
			Limit:    uint32(limit),
			Reverse:  true,
		}
	})
	p.pairs = resp.GetScan().GetKvs()
	p.position = resp.GetServedAt()
	if resp.GetMore() && len(p.pairs) > 0 {
		// Ignore a key that is not before end. That is a bug in the store, and would make the scan
		// loop forever.
		lowest := p.pairs[len(p.pairs)-1].GetKey()
		if len(end) == 0 || bytes.Compare(lowest, end) < 0 {
			p.next = lowest
			p.last = bytes.Compare(lowest, start) <= 0
		}
	}
	return p, err
}
