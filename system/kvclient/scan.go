package kvclient

import (
	"bytes"
	"fmt"

	"ordeal/internal/kv/proto/kvrpcpb"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/region"
	"ordeal/internal/kv/proto/wire"
)

// Scan returns up to limit pairs in [start, end) in key order; an empty start or end means no
// bound. limit must be at least 1.
//
// The result is a sequence of pages, each read atomically from one region, with one log position
// per page. Between two pages, writes may occur and regions may split or merge. A page extends at
// most to the end of its region at the epoch that the store accepted, and the next page starts
// exactly there.
//
// Scan returns the stores' pairs even if they are out of order or out of range, so that a history
// checker can detect that.
func (c *Client) Scan(start, end []byte, limit int) ([]*kvrpcpb.KvPair, []*ordealpb.ServedAt, error) {
	if err := checkScan(start, end, limit); err != nil {
		return nil, nil, fmt.Errorf("scan: %w", err)
	}
	o := c.newOp(readOp, "scan from", start)
	return collectPages("from", start, limit, func(cursor []byte, limit int) (scanPage, error) {
		return o.readPage(cursor, end, limit)
	})
}

// collectPages reads consecutive pages, starting at cursor, until it has limit pairs or has read
// the last page. The direction argument is used in error messages, to describe where the failed
// page lies relative to its cursor.
func collectPages(direction string, cursor []byte, limit int, read func(cursor []byte, limit int) (scanPage, error)) (
	pairs []*kvrpcpb.KvPair, positions []*ordealpb.ServedAt, err error,
) {
	for {
		p, err := read(cursor, min(limit-len(pairs), region.ScanLimitMax))
		if err != nil {
			return nil, nil, fmt.Errorf("%w (while reading %s %s)", err, direction, region.FormatKey(cursor))
		}
		pairs = append(pairs, p.pairs...)
		positions = append(positions, p.position)
		if p.last || len(pairs) >= limit {
			return pairs, positions, nil
		}
		cursor = p.next
	}
}

// ScanPart returns the first page of a Scan: up to limit pairs and about region.ScanBytesMax bytes,
// read atomically from one region. next is the key at which to continue, unless last is true. It is
// meant for ranges that do not fit in memory.
func (c *Client) ScanPart(start, end []byte, limit int) (pairs []*kvrpcpb.KvPair, next []byte, last bool, err error) {
	if err := checkScan(start, end, limit); err != nil {
		return nil, nil, false, fmt.Errorf("scan: %w", err)
	}
	p, err := c.newOp(readOp, "scan from", start).readPage(start, end, min(limit, region.ScanLimitMax))
	return p.pairs, p.next, p.last, err
}

// Probe performs an empty read in the region that begins at start. txn indicates that the cluster
// uses the transactional API.
func (c *Client) Probe(start []byte, txn bool) error {
	o := c.newOp(readOp, "read at", start)
	_, err := o.sendToKey(start, func(e *entry) wire.Call {
		if txn {
			return &kvrpcpb.ScanRequest{Context: o.context(e), Version: latestTS}
		}
		return &kvrpcpb.RawScanRequest{Context: o.context(e), StartKey: start}
	})
	return err
}

func checkScan(start, end []byte, limit int) error {
	if limit < 1 {
		return fmt.Errorf("%w: limit %d, want at least 1", ErrInvalid, limit)
	}
	return wrapInvalid(region.CheckRange(start, end))
}

// scanPage is one region's response to a scan.
type scanPage struct {
	pairs    []*kvrpcpb.KvPair
	position *ordealpb.ServedAt
	// next is the key at which the next page begins, unless last is set.
	next []byte
	// last is set if no page follows.
	last bool
}

// readPage reads from start up to end or up to the region boundary, whichever comes first.
func (o *op) readPage(start, end []byte, limit int) (scanPage, error) {
	var p scanPage
	resp, err := o.sendToKey(start, func(e *entry) wire.Call {
		// The store rejects any epoch but its own, so a successful response covers at most the
		// region in e.
		p.next, p.last = clampEnd(end, e.region.GetEndKey())
		return &kvrpcpb.RawScanRequest{Context: o.context(e), StartKey: start, EndKey: end, Limit: uint32(limit)}
	})
	if err != nil {
		return scanPage{}, err
	}
	p.pairs = resp.GetScan().GetKvs()
	p.position = resp.GetServedAt()
	if resp.GetMore() && len(p.pairs) > 0 {
		// Ignore a key that precedes start. That is a bug in the store, and would make the scan
		// loop forever.
		after := append(bytes.Clone(p.pairs[len(p.pairs)-1].GetKey()), 0)
		if bytes.Compare(after, start) > 0 {
			p.next = after
			p.last = len(end) > 0 && bytes.Compare(after, end) >= 0
		}
	}
	return p, nil
}

// clampEnd returns the smaller of end and regionEnd, where an empty key means no bound. last
// reports whether the result is the end of the whole range.
func clampEnd(end, regionEnd []byte) (to []byte, last bool) {
	if len(regionEnd) == 0 || (len(end) > 0 && bytes.Compare(end, regionEnd) <= 0) {
		return end, true
	}
	return regionEnd, false
}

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
