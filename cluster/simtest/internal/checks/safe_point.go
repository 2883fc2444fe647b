package checks

import (
	"fmt"
	"slices"
	"time"

	"ordeal/cluster"
	"ordeal/cluster/simtest/internal/apimodel"
	"ordeal/cluster/simtest/internal/state"
	"ordeal/internal/kv/event"
	"ordeal/internal/kv/proto/kvrpcpb"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/region"
	"ordeal/internal/kv/proto/wire"
	"ordeal/internal/phrase"
	"ordeal/internal/xslices"
	"ordeal/nemesis/target"
	"ordeal/system/kvclient"
	"ordeal/world"
)

// Few transactions last until garbage collection overtakes them. A prober therefore makes the calls
// of such a transaction.

var checkBelowSafePoint = state.NewCheck("call served below the safe point",
	"A transaction that started before the safe point can neither read nor lock, and gets no guessed outcome.")

// expiredCallPause is the time between two calls of the prober.
const expiredCallPause = 150 * time.Millisecond

// expiredCalls returns the calls that a store must refuse if ts is below its safe point and key has
// never been written.
func expiredCalls(ctx *kvrpcpb.Context, key []byte, ts uint64) []wire.Call {
	keys := [][]byte{key}
	put := []*kvrpcpb.Mutation{{Op: kvrpcpb.Op_Put, Key: key}}
	lock := []*kvrpcpb.Mutation{{Op: kvrpcpb.Op_PessimisticLock, Key: key}}
	return []wire.Call{
		&kvrpcpb.GetRequest{Context: ctx, Key: key, Version: ts},
		&kvrpcpb.BatchGetRequest{Context: ctx, Keys: keys, Version: ts},
		&kvrpcpb.ScanRequest{Context: ctx, StartKey: key, EndKey: Successor(key), Limit: 1, Version: ts},
		&kvrpcpb.PrewriteRequest{Context: ctx, Mutations: put, PrimaryLock: key, StartVersion: ts},
		&kvrpcpb.PessimisticLockRequest{
			Context: ctx, Mutations: lock, PrimaryLock: key, StartVersion: ts, ForUpdateTs: ts,
		},
		&kvrpcpb.CommitRequest{Context: ctx, Keys: keys, StartVersion: ts, CommitVersion: ts + 1},
		&kvrpcpb.CheckSecondaryLocksRequest{Context: ctx, Keys: keys, StartVersion: ts},
	}
}

// isExpiredCallRefused reports whether resp refuses one of expiredCalls.
func isExpiredCallRefused(call wire.Call, resp *ordealpb.Response) bool {
	if regionErr, _, ok := wire.Errors(call, resp); !ok || regionErr != nil {
		return true
	}
	switch r := wire.Inner(resp).(type) {
	case *kvrpcpb.CommitResponse:
		return false // a key error would claim that the transaction has not committed
	case interface{ GetPairs() []*kvrpcpb.KvPair }:
		return slices.ContainsFunc(r.GetPairs(), func(p *kvrpcpb.KvPair) bool { return p.GetError() != nil })
	case interface{ GetErrors() []*kvrpcpb.KeyError }:
		return len(r.GetErrors()) > 0
	case interface{ GetError() *kvrpcpb.KeyError }:
		return r.GetError() != nil
	}
	return false
}

// callBelowSafePoints starts the prober. Its key lies among the garbage keys of bucket. The safe
// point of a key never decreases, so it must survive restarts, snapshots, splits and merges.
func (tx *Transactions) callBelowSafePoints(bucket int) {
	key := fmt.Appendf(nil, "k%02x/garbage%sexpired", bucket, apimodel.Marker)
	encoded := tx.Cluster.Boundary(key)
	safePoint := tx.trackSafePoint(encoded)
	hasKey := func(r target.Region) bool { return region.Overlaps(r.Start, r.End, encoded, Successor(encoded)) }

	tx.Handle.Go(cluster.ProbeNode, "expired transaction", func(p world.Proc) {
		for n := 0; !tx.Handle.FaultsEnded(); p.Sleep(expiredCallPause) {
			point := safePoint()
			if point == 0 {
				continue
			}
			r := xslices.Find(tx.Cluster.Regions(), hasKey)
			if r.Leader == 0 {
				continue
			}
			calls := expiredCalls(ContextOf(r, 0, 0), key, point-1)
			call := calls[n%len(calls)]
			n++
			resp, err := kvclient.ProcCaller(p).CallStore(world.Addr{Node: r.Leader}, call, expiredCallPause)
			if err != nil {
				continue
			}
			tx.CountChecks(checkBelowSafePoint, 1)
			if !isExpiredCallRefused(call, resp) {
				tx.Violate(checkBelowSafePoint, "%s served a %T for key %q just below its safe point %d",
					phrase.Store(r.Leader), call, phrase.Key(key), point)
			}
		}
	})
}

// trackSafePoint returns a function that returns the highest safe point that any replica has
// applied to an encoded key, or 0.
func (tx *Transactions) trackSafePoint(key []byte) func() uint64 {
	var safePoint uint64
	event.On(&tx.Observer.Stores.GarbageRemoved, func(e event.GarbageRemoved) {
		if region.Contains(e.Descriptor, key) {
			safePoint = max(safePoint, e.SafePoint)
		}
	})
	return func() uint64 { return safePoint }
}
