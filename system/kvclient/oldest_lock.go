package kvclient

import (
	"time"

	"ordeal/internal/proto/kvrpcpb"
	"ordeal/internal/proto/wire"
	"ordeal/system/mvcc"
)

// lockPageMax is the maximum number of locks that OldestLockAge reads with one request.
const lockPageMax = 256

// OldestLockAge returns the time from the start of the oldest transaction that holds a lock to the
// start of the call, or 0 if there is no lock. Locks have no index, so it visits every key of the
// cluster. Options.OpTimeout applies to each request.
func (c *Client) OldestLockAge() (time.Duration, error) {
	now, err := c.Timestamp()
	if err != nil {
		return 0, err
	}
	oldest := now
	var from []byte
	for {
		t := &Txn{o: c.newOp(readOp, "scan locks from", from)}
		p, _, err := t.send([][]byte{from}, false /* command */, func(p regionCall) wire.Call {
			return &kvrpcpb.ScanLockRequest{Context: p.ctx, StartKey: from, MaxVersion: now, Limit: lockPageMax}
		})
		if err != nil {
			return 0, err
		}
		for _, lock := range p.GetTxn().GetScanLock().GetLocks() {
			oldest = min(oldest, lock.GetLockVersion())
		}
		switch {
		case p.GetMore():
			from = p.GetNextKey()
		case len(p.region.GetEndKey()) > 0:
			from = mvcc.Decode(p.region.GetEndKey())
		default:
			return Elapsed(oldest, now), nil
		}
	}
}
