package kvclient

import (
	"errors"
	"slices"

	"ordeal/internal/kv/proto/kvrpcpb"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/region"
	"ordeal/internal/kv/proto/wire"
	"ordeal/system/mvcc"
)

// Part is the beginning of a key range, as far as it lies in one region, in either API. It serves for
// one write that must take effect at most once; after ErrOutcomeUnknown, see [Part.Fence].
type Part struct {
	c *Client
	// txn is set if the cluster uses the transactional API.
	txn bool
	// From and To are the bounds, unencoded. Mark and Delete lower To to the end of the region.
	From, To []byte
	// mark is the position that Mark has noted.
	mark *ordealpb.ServedAt
	// route is the region to which the last request was sent.
	route *entry
}

// Part returns the beginning of [from, to) in a raw cluster.
func (c *Client) Part(from, to []byte) *Part { return &Part{c: c, From: from, To: to} }

// Part returns the beginning of [from, to).
func (t *TxnClient) Part(from, to []byte) *Part { return &Part{c: t.c, txn: true, From: from, To: to} }

// Mark notes the position of the region's log, for Fence. It reports whether the part is certainly empty.
func (p *Part) Mark() (isEmpty bool, err error) {
	resp, err := p.send(readOp, "read at", func(e *entry) wire.Call {
		if p.txn {
			return &kvrpcpb.ScanRequest{Context: e.context(), StartKey: p.From, EndKey: p.To, Limit: 1, Version: latestTS}
		}
		return &kvrpcpb.RawScanRequest{Context: e.context(), StartKey: p.From, EndKey: p.To, Limit: 1}
	})
	p.mark = resp.GetServedAt()
	if _, isRejected := errors.AsType[rejection](err); isRejected {
		return false, nil // a broken key cannot be read, but can be deleted
	}
	return len(resp.GetScan().GetKvs())+len(resp.GetTxn().GetScan().GetPairs()) == 0 && !resp.GetMore(), err
}

// Delete deletes the keys with one log entry. It lowers To if that entry has deleted only some.
func (p *Part) Delete() error {
	resp, err := p.send(writeOp, "delete range from", func(e *entry) wire.Call {
		if p.txn {
			return &kvrpcpb.DeleteRangeRequest{Context: e.context(), StartKey: p.From, EndKey: p.To}
		}
		return &kvrpcpb.RawDeleteRangeRequest{Context: e.context(), StartKey: p.From, EndKey: p.To}
	})
	if resp.GetMore() {
		p.To = resp.GetNextKey()
	}
	return err
}

// Fence splits the region, whose stores then refuse all requests that were sent earlier. It reports
// whether the region has certainly applied no write between Mark and the split. It needs the port for
// nodes.
func (p Part) Fence() (unwritten bool, err error) {
	resp, err := p.send(readOp, "fence the region of", func(e *entry) wire.Call {
		// The highest such key leaves room for further fences.
		key := append(slices.Clip(p.From), 0xff)
		for key[len(p.From)] > 0 && !region.Contains(e.region, p.encode(key)) {
			key[len(p.From)]--
		}
		split := &ordealpb.SplitRequest{SplitKeys: [][]byte{p.encode(key)}}
		return wire.Wrap(&ordealpb.AdminRequest{Context: e.context()}, split)
	})
	index := resp.GetAdmin().GetWriteIndex()
	return resp.GetServedAt().GetRegionId() == p.mark.GetRegionId() && 0 < index && index <= p.mark.GetApplyIndex(), err
}

// send performs an operation on the region of From.
func (p *Part) send(class opClass, label string, build func(*entry) wire.Call) (*ordealpb.Response, error) {
	return p.c.newOp(class, label, p.From).sendToKey(p.encode(p.From), func(e *entry) wire.Call {
		p.route = e
		end := e.region.GetEndKey()
		if p.txn && len(end) > 0 {
			end = mvcc.Decode(end)
		}
		p.To, _ = clampEnd(p.To, end)
		return build(e)
	})
}

// encode returns a key in the form of a region's bounds.
func (p *Part) encode(key []byte) []byte {
	if p.txn {
		return mvcc.Encode(key)
	}
	return key
}
