// Package workloadkv adapts a client of the store to the interfaces of package workloads. It is
// separate from package cluster so that the daemon does not depend on the harness.
package workloadkv

import (
	"context"
	"errors"

	"ordeal/checker"
	"ordeal/internal/kv/proto/kvrpcpb"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/xslices"
	"ordeal/system/kvclient"
	"ordeal/workloads"
)

// KV adapts a kvclient.Client to the interfaces of package workloads, including all optional ones.
// The adapter keeps the workloads independent of this store, and keeps the client independent of
// its tests. KV ignores contexts. Instead, the client's options bound each call, using the clock of
// the client's proc.
type KV struct {
	Intent
	// PageBytes, if not 0, is the size at which a store truncates a scan response.
	PageBytes int

	// c performs the operations.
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
	for _, at := range positions {
		// TiKV's protocol has no positions. Each empty one stands for a separate point in time.
		epoch := at.GetRegionEpoch()
		k.positions = append(k.positions, workloads.LogPosition{
			Region: at.GetRegionId(),
			Term:   at.GetTerm(),
			Index:  at.GetApplyIndex(),
			Epoch:  checker.Epoch{ConfVer: epoch.GetConfVer(), Version: epoch.GetVersion()},
		})
	}
	if len(k.positions) == 1 {
		k.positions[0].Store = k.c.ServedBy()
	}
	return k.explain(Classify(err))
}

// Classify marks an error as having had no effect, unless the outcome of the operation is unknown.
// It marks a batch across regions as refused by design.
func Classify(err error) error {
	switch {
	case errors.Is(err, kvclient.ErrOutcomeUnknown):
		return err
	case errors.Is(err, kvclient.ErrSpansRegions):
		return workloads.Declined(err)
	}
	return workloads.NoEffect(err)
}

func toBytes(keys []string) [][]byte {
	return xslices.Map(keys, func(key string) []byte { return []byte(key) })
}

// Get implements workloads.KV.
func (k *KV) Get(_ context.Context, key string) (workloads.Value, error) {
	value, found, at, err := k.c.Get([]byte(key))
	err = k.recordResponse(err, at)
	return workloads.Value{Found: found, Value: string(value)}, err
}

// Put implements workloads.KV.
func (k *KV) Put(_ context.Context, key, value string) error {
	at, err := k.c.Put([]byte(key), []byte(value))
	return k.recordResponse(err, at)
}

// Delete implements workloads.KV.
func (k *KV) Delete(_ context.Context, key string) error {
	at, err := k.c.Delete([]byte(key))
	return k.recordResponse(err, at)
}

// CompareAndSwap implements workloads.KV.
func (k *KV) CompareAndSwap(_ context.Context, key string, old workloads.Value, value string) (workloads.Swap, error) {
	swapped, seen, found, at, err := k.c.CompareAndSwap([]byte(key), []byte(old.Value), !old.Found, []byte(value))
	err = k.recordResponse(err, at)
	return newSwapResult(swapped, seen, found), err
}

// CompareAndDelete implements workloads.CompareAndDeleter.
func (k *KV) CompareAndDelete(_ context.Context, key, old string) (workloads.Swap, error) {
	swapped, seen, found, at, err := k.c.CompareAndDelete([]byte(key), []byte(old))
	err = k.recordResponse(err, at)
	return newSwapResult(swapped, seen, found), err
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

	// Over TiKV's protocol, the server may have assembled a large response from several pages,
	// which it has read at different times. A second empty position tells the checker so.
	size := xslices.Sum(seen, func(p checker.KV) int { return len(p.Key) + len(p.Value) })
	lacksPosition := len(positions) == 1 && positions[0] == nil
	fillsPage := k.PageBytes > 0 && size >= k.PageBytes
	if lacksPosition && fillsPage {
		positions = append(positions, nil)
	}
	err = k.recordResponse(err, positions...)
	return seen, err
}

// DeleteRange implements workloads.Ranges.
func (k *KV) DeleteRange(_ context.Context, start, end string) (string, error) {
	done, positions, err := k.c.DeleteRange([]byte(start), []byte(end))
	err = k.recordResponse(err, positions...)
	return string(done), err
}

// BatchGet implements workloads.Batches.
func (k *KV) BatchGet(_ context.Context, keys []string) ([]workloads.Value, error) {
	values, positions, err := k.c.BatchGet(toBytes(keys))
	seen := xslices.Map(values, func(v kvclient.Value) workloads.Value {
		return workloads.Value{Found: v.Found, Value: string(v.Value)}
	})
	err = k.recordResponse(err, positions...)
	return seen, err
}

// BatchPut implements workloads.Batches.
func (k *KV) BatchPut(_ context.Context, pairs []checker.KV) error {
	raw := xslices.Map(pairs, func(p checker.KV) *kvrpcpb.KvPair {
		return &kvrpcpb.KvPair{Key: []byte(p.Key), Value: []byte(p.Value)}
	})
	at, err := k.c.BatchPut(raw)
	return k.recordResponse(err, at)
}
