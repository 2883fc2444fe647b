package cluster

import (
	"context"
	"errors"

	"ordeal/checker"
	"ordeal/internal/proto/kvrpcpb"
	"ordeal/internal/proto/ordealpb"
	"ordeal/internal/xslices"
	"ordeal/system/kvclient"
	"ordeal/workloads"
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

// KV adapts a kvclient.Client to the interfaces of package workloads, including all optional ones.
// The adapter keeps the workloads independent of this store, and keeps the client independent of
// its tests. KV ignores contexts. Instead, the client's options bound each call, using the clock of
// the client's proc.
type KV struct {
	// PageBytes, if not 0, is the size at which a store truncates a scan response.
	PageBytes int

	c *kvclient.Client
	// positions holds the log positions of the last response.
	positions []workloads.LogPosition
	// onStats, if not nil, receives the statistics of each operation.
	onStats func(kvclient.OpStats)
}

// NewKV returns a KV that uses c. If onStats is not nil, it receives the statistics of each
// operation.
func NewKV(c *kvclient.Client, onStats func(kvclient.OpStats)) *KV {
	return &KV{c: c, onStats: onStats}
}

// Positions implements workloads.LogPositions.
func (k *KV) Positions() []workloads.LogPosition { return k.positions }

// recordResponse records the log positions of a response and translates its error.
func (k *KV) recordResponse(err error, positions ...*ordealpb.ServedAt) error {
	if k.onStats != nil {
		k.onStats(k.c.LastOpStats())
	}
	k.positions = k.positions[:0]
	for _, w := range positions {
		// TiKV's protocol has no positions; each empty one stands for a separate point in time
		e := w.GetRegionEpoch()
		k.positions = append(k.positions, workloads.LogPosition{
			Region: w.GetRegionId(), Term: w.GetTerm(), Index: w.GetApplyIndex(),
			Epoch: checker.Epoch{ConfVer: e.GetConfVer(), Version: e.GetVersion()},
		})
	}
	if len(k.positions) == 1 {
		k.positions[0].Store = k.c.ServedBy()
	}
	return Classify(err)
}

// Classify marks an error as having had no effect, unless the outcome of the operation is unknown.
func Classify(err error) error {
	if errors.Is(err, kvclient.ErrOutcomeUnknown) {
		return err
	}
	return workloads.NoEffect(err)
}

func toBytes(keys []string) [][]byte {
	return xslices.Map(keys, func(key string) []byte { return []byte(key) })
}

// Get implements workloads.KV.
func (k *KV) Get(_ context.Context, key string) (workloads.Value, error) {
	value, found, w, err := k.c.Get([]byte(key))
	return workloads.Value{Found: found, Value: string(value)}, k.recordResponse(err, w)
}

// Put implements workloads.KV.
func (k *KV) Put(_ context.Context, key, value string) error {
	w, err := k.c.Put([]byte(key), []byte(value))
	return k.recordResponse(err, w)
}

// Delete implements workloads.KV.
func (k *KV) Delete(_ context.Context, key string) error {
	w, err := k.c.Delete([]byte(key))
	return k.recordResponse(err, w)
}

// CompareAndSwap implements workloads.KV.
func (k *KV) CompareAndSwap(_ context.Context, key string, old workloads.Value, value string) (workloads.Swap, error) {
	swapped, seen, found, w, err := k.c.CompareAndSwap([]byte(key), []byte(old.Value), !old.Found, []byte(value))
	return newSwapResult(swapped, seen, found), k.recordResponse(err, w)
}

// CompareAndDelete implements workloads.CompareAndDeleter.
func (k *KV) CompareAndDelete(_ context.Context, key, old string) (workloads.Swap, error) {
	swapped, seen, found, w, err := k.c.CompareAndDelete([]byte(key), []byte(old))
	return newSwapResult(swapped, seen, found), k.recordResponse(err, w)
}

func newSwapResult(swapped bool, seen []byte, found bool) workloads.Swap {
	return workloads.Swap{Swapped: swapped, Seen: &workloads.Value{Found: found, Value: string(seen)}}
}

// Scan implements workloads.Ranges.
func (k *KV) Scan(_ context.Context, start, end string, limit int, reverse bool) ([]checker.KV, error) {
	scan := k.c.Scan
	if reverse {
		scan = k.c.ReverseScan
	}
	pairs, positions, err := scan([]byte(start), []byte(end), limit)
	seen := xslices.Map(pairs, func(p *kvrpcpb.KvPair) checker.KV {
		return checker.KV{Key: string(p.GetKey()), Value: string(p.GetValue())}
	})
	size := xslices.Sum(seen, func(p checker.KV) int { return len(p.Key) + len(p.Value) })
	if len(positions) == 1 && positions[0] == nil && k.PageBytes > 0 && size >= k.PageBytes {
		// the server may have assembled the response from several pages
		positions = append(positions, nil)
	}
	return seen, k.recordResponse(err, positions...)
}

// DeleteRange implements workloads.Ranges.
func (k *KV) DeleteRange(_ context.Context, start, end string) (string, error) {
	done, positions, err := k.c.DeleteRange([]byte(start), []byte(end))
	return string(done), k.recordResponse(err, positions...)
}

// BatchGet implements workloads.Batches.
func (k *KV) BatchGet(_ context.Context, keys []string) ([]workloads.Value, error) {
	values, positions, err := k.c.BatchGet(toBytes(keys))
	seen := xslices.Map(values, func(v kvclient.Value) workloads.Value {
		return workloads.Value{Found: v.Found, Value: string(v.Value)}
	})
	return seen, k.recordResponse(err, positions...)
}

// BatchPut implements workloads.Batches.
func (k *KV) BatchPut(_ context.Context, pairs []checker.KV) error {
	raw := xslices.Map(pairs, func(p checker.KV) *kvrpcpb.KvPair {
		return &kvrpcpb.KvPair{Key: []byte(p.Key), Value: []byte(p.Value)}
	})
	w, err := k.c.BatchPut(raw)
	return k.recordResponse(err, w)
}
