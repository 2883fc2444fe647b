package cluster

import (
	"ordeal/internal/kv/proto/kvrpcpb"
	"ordeal/internal/kv/proto/ordealpb"
)

// KeyValues has the methods that kvclient.Client and kvclient.TxnClient share.
type KeyValues interface {
	Get(key []byte) ([]byte, bool, *ordealpb.ServedAt, error)
	Put(key, value []byte) (*ordealpb.ServedAt, error)
	Delete(key []byte) (*ordealpb.ServedAt, error)
	CompareAndSwap(key, expect []byte, expectAbsent bool, value []byte) (bool, []byte, bool, *ordealpb.ServedAt, error)
	BatchPutPart(pairs []*kvrpcpb.KvPair) (int, error)
	Scan(start, end []byte, limit int) ([]*kvrpcpb.KvPair, []*ordealpb.ServedAt, error)
	ScanPart(start, end []byte, limit int) ([]*kvrpcpb.KvPair, []byte, bool, error)
	DeleteRange(start, end []byte) ([]byte, []*ordealpb.ServedAt, error)
}
