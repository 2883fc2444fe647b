package kvclient

import (
	"bytes"
	"errors"
	"fmt"
	"math"
	"time"

	"ordeal/internal/kv/proto/kvrpcpb"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/pdpb"
	"ordeal/internal/kv/proto/region"
	"ordeal/internal/xslices"
)

// TxnClient provides Client's key-value methods for a cluster that uses the transactional API. Each
// call runs as its own transaction, and returns no log positions.
type TxnClient struct {
	c *Client
	// readTS is the timestamp of scans, or 0 for the time of the call.
	readTS uint64
}

// Txn returns a TxnClient that uses c.
func (c *Client) Txn() *TxnClient { return &TxnClient{c: c} }

// Client returns the Client that t uses.
func (t *TxnClient) Client() *Client { return t.c }

// At returns a client whose scans read the snapshot at timestamp ts.
func (t *TxnClient) At(ts uint64) *TxnClient { return &TxnClient{c: t.c, readTS: ts} }

const (
	// logicalBits is the width of a timestamp's logical part.
	logicalBits = 18
	// latestTS is greater than all timestamps.
	latestTS = math.MaxUint64
)

// Elapsed returns the physical time between two timestamps.
func Elapsed(from, to uint64) time.Duration {
	fromMillis, toMillis := from>>logicalBits, to>>logicalBits
	return time.Duration(toMillis-fromMillis) * time.Millisecond
}

// Timestamp allocates a timestamp from PD.
func (c *Client) Timestamp() (uint64, error) {
	return c.newOp(readOp, "get timestamp", nil).timestamp()
}

func (o *op) timestamp() (uint64, error) {
	var got *pdpb.TsoResponse
	err := o.run(func() (f *failure) {
		got, f = attemptPDRequest[*pdpb.TsoResponse](o, &pdpb.TsoRequest{Count: 1})
		return f
	})
	return uint64(got.GetTimestamp().GetPhysical())<<logicalBits + uint64(got.GetTimestamp().GetLogical()), err
}

// Latest returns a read-only transaction that reads the latest committed versions, and needs no
// timestamp from PD. Each key is linearizable by itself, but the reads are not from one snapshot.
func (c *Client) Latest() *Txn { return &Txn{o: c.newOp(readOp, "read", nil), readTS: latestTS} }

// Get returns the value of key. found is false if the key does not exist.
func (t *TxnClient) Get(key []byte) (value []byte, found bool, position *ordealpb.ServedAt, err error) {
	txn, err := t.c.Begin(TxnOptions{})
	if err != nil {
		return nil, false, nil, err
	}
	got, err := txn.Get(key)
	if err != nil {
		return nil, false, nil, err
	}
	return got[0].Value, got[0].Found, nil, nil
}

// Put sets the value of key.
func (t *TxnClient) Put(key, value []byte) (*ordealpb.ServedAt, error) {
	return nil, t.write(&kvrpcpb.Mutation{Op: kvrpcpb.Op_Put, Key: key, Value: value})
}

// Delete removes key.
func (t *TxnClient) Delete(key []byte) (*ordealpb.ServedAt, error) {
	return nil, t.write(&kvrpcpb.Mutation{Op: kvrpcpb.Op_Del, Key: key})
}

// BatchPutPart writes all pairs in one transaction.
func (t *TxnClient) BatchPutPart(pairs []*kvrpcpb.KvPair) (done int, err error) {
	all := xslices.Map(pairs, func(p *kvrpcpb.KvPair) *kvrpcpb.Mutation {
		return &kvrpcpb.Mutation{Op: kvrpcpb.Op_Put, Key: p.GetKey(), Value: p.GetValue()}
	})
	if err := t.write(all...); err != nil {
		return 0, err
	}
	return len(pairs), nil
}

// PutMissingPart writes, in one transaction, the pairs whose keys do not exist. done counts all pairs,
// even after an error.
func (t *TxnClient) PutMissingPart(pairs []*kvrpcpb.KvPair) (done int, err error) {
	return len(pairs), t.retryOnConflict(func(txn *Txn) error {
		current, err := txn.Get(xslices.Map(pairs, (*kvrpcpb.KvPair).GetKey)...)
		if err != nil {
			return err
		}
		var missing []*kvrpcpb.Mutation
		for i, p := range pairs {
			if !current[i].Found {
				missing = append(missing, &kvrpcpb.Mutation{Op: kvrpcpb.Op_Put, Key: p.GetKey(), Value: p.GetValue()})
			}
		}
		return txn.Commit(missing)
	})
}

// write commits mutations, retrying on conflicts.
func (t *TxnClient) write(all ...*kvrpcpb.Mutation) error {
	return t.retryOnConflict(func(txn *Txn) error { return txn.Commit(all) })
}

// retryOnConflict runs a transaction, and retries it on conflicts until OpTimeout expires.
func (t *TxnClient) retryOnConflict(do func(*Txn) error) error {
	end := t.c.deadline()
	for {
		txn, err := t.c.Begin(TxnOptions{})
		if err != nil {
			return err
		}
		err = do(txn)
		if !errors.Is(err, ErrConflict) || t.c.p.Now() >= end {
			return err
		}
	}
}

// CompareAndSwap sets key to value if the key's current value equals expect. If expectAbsent is
// set, the condition is instead that the key does not exist. The results are as for
// Client.CompareAndSwap.
func (t *TxnClient) CompareAndSwap(key, expect []byte, expectAbsent bool, value []byte) (
	swapped bool, seen []byte, seenFound bool, position *ordealpb.ServedAt, err error,
) {
	if err := wrapInvalid(region.CheckValue(expect), region.CheckValue(value)); err != nil {
		return false, nil, false, nil, fmt.Errorf("compare-and-swap: %w", err)
	}
	err = t.retryOnConflict(func(txn *Txn) error {
		got, err := txn.Get(key)
		if err != nil {
			return err
		}
		seen = got[0].Value
		seenFound = got[0].Found
		swapped = !seenFound
		if !expectAbsent {
			swapped = seenFound && bytes.Equal(seen, expect)
		}
		if !swapped {
			return nil
		}
		return txn.Commit([]*kvrpcpb.Mutation{{Op: kvrpcpb.Op_Put, Key: key, Value: value}})
	})
	return swapped && err == nil, seen, seenFound, nil, err
}

// beginScan starts a transaction that reads at the client's timestamp.
func (t *TxnClient) beginScan(start []byte) (txn *Txn, err error) {
	txn = &Txn{o: t.c.newOp(readOp, "scan from", start), readTS: t.readTS}
	if txn.readTS == 0 {
		txn.readTS, err = txn.timestamp()
	}
	return txn, err
}

// Scan returns up to limit pairs in [start, end) from a single snapshot.
func (t *TxnClient) Scan(
	start, end []byte, limit int,
) (pairs []*kvrpcpb.KvPair, positions []*ordealpb.ServedAt, err error) {
	if err := checkScan(start, end, limit); err != nil {
		return nil, nil, fmt.Errorf("scan: %w", err)
	}
	txn, err := t.beginScan(start)
	if err != nil {
		return nil, nil, err
	}
	pairs, err = txn.Scan(start, end, limit)
	return pairs, nil, err
}

// ScanPart returns the first page of a Scan; see Client.ScanPart.
func (t *TxnClient) ScanPart(
	start, end []byte, limit int,
) (pairs []*kvrpcpb.KvPair, next []byte, last bool, err error) {
	if err := checkScan(start, end, limit); err != nil {
		return nil, start, false, fmt.Errorf("scan: %w", err)
	}
	txn, err := t.beginScan(start)
	if err != nil {
		return nil, start, false, err
	}
	for {
		pairs, next, last, err = txn.scanPart(start, end, limit)
		// Retry here if there is a lock at start, since only this transaction knows whether it may
		// bypass the lock.
		lockedAtStart := !last && len(pairs) == 0 && bytes.Equal(next, start)
		if err != nil || !lockedAtStart {
			return pairs, next, last, err
		}
	}
}

// DeleteRange deletes all versions of the keys in [start, end), one part of a region at a time. All
// keys in [start, done) were deleted. An error, even ErrNotExecuted, therefore concerns only
// the keys from done on. Each part has its own timeout, and takes effect at most once. The deletion
// changes the outcome of no transaction; see mvcc.DeleteRange.
func (t *TxnClient) DeleteRange(start, end []byte) (done []byte, positions []*ordealpb.ServedAt, err error) {
	if err := wrapInvalid(region.CheckRange(start, end)); err != nil {
		return start, nil, fmt.Errorf("delete range: %w", err)
	}
	for last := false; !last; {
		part := t.Part(start, end)
		if err := part.Delete(); err != nil {
			return start, nil, err
		}
		start, last = part.To, bytes.Equal(part.To, end)
	}
	return start, nil, nil
}
