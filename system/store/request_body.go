package store

import (
	"bytes"
	"errors"
	"fmt"

	"ordeal/internal/kv/proto/kvrpcpb"
	"ordeal/internal/kv/proto/metapb"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/region"
	"ordeal/internal/kv/proto/wire"
	"ordeal/system/mvcc"
)

// The functions in this file depend only on a request and its region.

// isRead reports whether a request is read-only, so that any replica may serve it.
func isRead(body *ordealpb.Request) bool {
	if txn := body.GetTxn(); txn != nil {
		return mvcc.IsRead(wire.Inner(txn))
	}
	return body.GetGet() != nil || body.GetBatchGet() != nil || body.GetScan() != nil
}

// isMultiKeyRead reports whether a request is a scan or a batch of reads.
func isMultiKeyRead(body *ordealpb.Request) bool {
	txn := body.GetTxn()
	return body.GetScan() != nil || body.GetBatchGet() != nil ||
		txn.GetScan() != nil || txn.GetBatchGet() != nil || txn.GetScanLock() != nil
}

// validateRequest validates a data request independently of its region. It rejects non-default
// column families, TTLs, and invalid keys, values and ranges. A reverse scan has its upper bound in
// StartKey.
func validateRequest(body *ordealpb.Request) error {
	r, hasFamily := wire.Inner(body).(interface{ GetCf() string })
	if hasFamily && r.GetCf() != "" && r.GetCf() != "default" {
		return fmt.Errorf("unknown column family %q (only the default is supported)", r.GetCf())
	}
	if body.GetPut().GetTtl() != 0 || len(body.GetBatchPut().GetTtls()) > 0 || body.GetCas().GetTtl() != 0 {
		return errors.New("TTL is not supported")
	}
	switch b := body.GetBody().(type) {
	case *ordealpb.Request_Get:
		return region.CheckKey(b.Get.GetKey())
	case *ordealpb.Request_BatchGet:
		return region.CheckBatchGet(b.BatchGet.GetKeys())
	case *ordealpb.Request_Scan:
		if b.Scan.GetReverse() {
			return region.CheckRange(b.Scan.GetEndKey(), b.Scan.GetStartKey())
		}
		return region.CheckRange(b.Scan.GetStartKey(), b.Scan.GetEndKey())
	case *ordealpb.Request_Put:
		return errors.Join(region.CheckKey(b.Put.GetKey()), region.CheckValue(b.Put.GetValue()))
	case *ordealpb.Request_BatchPut:
		return region.CheckBatchPut(b.BatchPut.GetPairs())
	case *ordealpb.Request_Delete:
		return region.CheckKey(b.Delete.GetKey())
	case *ordealpb.Request_DeleteRange:
		return region.CheckRange(b.DeleteRange.GetStartKey(), b.DeleteRange.GetEndKey())
	case *ordealpb.Request_Cas:
		return errors.Join(region.CheckKey(b.Cas.GetKey()), region.CheckValue(b.Cas.GetValue()),
			region.CheckValue(b.Cas.GetPreviousValue()))
	case *ordealpb.Request_Txn:
		return mvcc.Check(wire.Inner(b.Txn))
	}
	return errors.New("request has no body")
}

// findKeyOutside returns a key of a data request that lies outside r, if any. For a scan, only the
// position at which it starts must be in r.
func findKeyOutside(r *metapb.Region, body *ordealpb.Request) (key []byte, out bool) {
	switch b := body.GetBody().(type) {
	case *ordealpb.Request_Get:
		key = b.Get.GetKey()
	case *ordealpb.Request_Put:
		key = b.Put.GetKey()
	case *ordealpb.Request_Delete:
		key = b.Delete.GetKey()
	case *ordealpb.Request_Cas:
		key = b.Cas.GetKey()
	case *ordealpb.Request_BatchGet:
		return firstOutside(r, b.BatchGet.GetKeys(), func(k []byte) []byte { return k })
	case *ordealpb.Request_BatchPut:
		return firstOutside(r, b.BatchPut.GetPairs(), (*kvrpcpb.KvPair).GetKey)
	case *ordealpb.Request_Scan:
		key = b.Scan.GetStartKey()
		if b.Scan.GetReverse() {
			return key, !region.EndsIn(r, key)
		}
	case *ordealpb.Request_DeleteRange:
		key = b.DeleteRange.GetStartKey()
		if end := b.DeleteRange.GetEndKey(); !region.EndsIn(r, end) {
			return end, true
		}
	case *ordealpb.Request_Txn:
		return findTxnKeyOutside(r, wire.Inner(b.Txn))
	}
	return key, !region.Contains(r, key)
}

// logOp returns the log operation for a request, or nil for a read. A DELETE_RANGE operation
// carries its end key in Value. The result shares its keys and values with the request.
func logOp(body *ordealpb.Request) *ordealpb.Op {
	switch b := body.GetBody().(type) {
	case *ordealpb.Request_Put:
		return &ordealpb.Op{Kind: ordealpb.Op_PUT, Key: b.Put.GetKey(), Value: b.Put.GetValue()}
	case *ordealpb.Request_BatchPut:
		op := &ordealpb.Op{Kind: ordealpb.Op_BATCH_PUT}
		for _, kv := range b.BatchPut.GetPairs() {
			op.Pairs = append(op.Pairs, &ordealpb.KeyValue{Key: kv.GetKey(), Value: kv.GetValue()})
		}
		return op
	case *ordealpb.Request_Delete:
		return &ordealpb.Op{Kind: ordealpb.Op_DELETE, Key: b.Delete.GetKey()}
	case *ordealpb.Request_DeleteRange:
		return &ordealpb.Op{
			Kind:  ordealpb.Op_DELETE_RANGE,
			Key:   b.DeleteRange.GetStartKey(),
			Value: b.DeleteRange.GetEndKey(),
		}
	case *ordealpb.Request_Cas:
		op := &ordealpb.Op{
			Kind:         ordealpb.Op_COMPARE_AND_SWAP,
			Key:          b.Cas.GetKey(),
			Value:        b.Cas.GetValue(),
			Expect:       b.Cas.GetPreviousValue(),
			ExpectAbsent: b.Cas.GetPreviousNotExist(),
		}
		if b.Cas.GetDelete() {
			op.Kind = ordealpb.Op_COMPARE_AND_DELETE
			op.Value = nil
		}
		return op
	case *ordealpb.Request_Txn:
		return txnLogOp(b.Txn)
	}
	return nil
}

// findOpKeyOutside returns a key that an operation would write and that is not in r. The key is
// meaningful only if out is true. For a range deletion, it may be the exclusive end key.
func findOpKeyOutside(r *metapb.Region, op *ordealpb.Op) (key []byte, out bool) {
	switch op.GetKind() {
	case ordealpb.Op_BATCH_PUT:
		return firstOutside(r, op.GetPairs(), (*ordealpb.KeyValue).GetKey)
	case ordealpb.Op_DELETE_RANGE:
		if !region.EndsIn(r, op.GetValue()) {
			return op.GetValue(), true
		}
	}
	return op.GetKey(), !region.Contains(r, op.GetKey())
}

// firstOutside returns the first key of a batch that is not in r.
func firstOutside[T any](r *metapb.Region, batch []T, keyOf func(T) []byte) (key []byte, out bool) {
	for _, item := range batch {
		if key := keyOf(item); !region.Contains(r, key) {
			return key, true
		}
	}
	return nil, false
}

// opSize returns the total size of an operation's keys and values in bytes.
func opSize(op *ordealpb.Op) int {
	n := len(op.GetKey()) + len(op.GetValue()) + len(op.GetExpect())
	for _, kv := range op.GetPairs() {
		n += len(kv.GetKey()) + len(kv.GetValue())
	}
	return n
}

// maxKey returns the larger of two keys.
func maxKey(a, b []byte) []byte {
	if bytes.Compare(a, b) >= 0 {
		return a
	}
	return b
}

// clipEnd returns the smaller of two range ends. An empty key denotes the end of the key space.
func clipEnd(a, b []byte) []byte {
	if len(a) == 0 || (len(b) > 0 && bytes.Compare(b, a) < 0) {
		return b
	}
	return a
}
