package invariants

import (
	"strings"

	"ordeal/cluster/apimodel"
	"ordeal/internal/event"
	"ordeal/internal/proto/kvrpcpb"
	"ordeal/system/mvcc"
	"ordeal/world"
)

var checkCommitAboveReads = newCheck("commit below an earlier read",
	"A transaction commits above every timestamp at which one of its keys has already been read.")

// readKeysMax is the number of keys whose reads are remembered. At the limit, all are forgotten.
const readKeysMax = 1 << 14

// keysRead returns the keys whose values, or whose absence, a read has returned. It omits the keys that
// a scan has found absent.
func keysRead(e event.TxnRead) (keys [][]byte) {
	ctx := e.Request.(interface{ GetContext() *kvrpcpb.Context }).GetContext()
	if ctx.GetIsolationLevel() == kvrpcpb.IsolationLevel_RC || len(ctx.GetCommittedLocks()) > 0 {
		return nil // the read need not be repeatable, or may have seen a lock's value
	}
	switch r := e.Response.(type) {
	case *kvrpcpb.GetResponse:
		if r.GetError() == nil {
			return mvcc.Keys(e.Request)
		}
	case interface{ GetPairs() []*kvrpcpb.KvPair }:
		for _, pair := range r.GetPairs() {
			if pair.GetError() == nil {
				keys = append(keys, pair.GetKey())
			}
		}
	}
	return keys
}

func watchReadTimestamps(v *Observer) {
	type read struct {
		ts    uint64
		store world.NodeID
		at    world.Time
	}
	latest := map[string]read{} // by encoded key
	v.TxnRead.On(func(e event.TxnRead) {
		if len(latest) >= readKeysMax {
			clear(latest)
		}
		for _, key := range keysRead(e) {
			if ts, k := mvcc.ReadTimestamp(e.Request), string(mvcc.Encode(key)); ts > latest[k].ts && !strings.Contains(string(key), apimodel.Marker) {
				latest[k] = read{ts, e.Store, v.clock()}
			}
		}
	})
	v.Wrote.On(func(e event.Wrote) {
		if len(latest) == 0 || !mvcc.IsRecord(e.Key) || !v.shouldRecordEffects(e.Store, e.Region, e.Index) {
			return
		}
		record := string(e.Key)
		key := encodedKey(record)
		suffix, isVersion := strings.CutPrefix(record[len(key):], versionSuffix)
		if _, repeated := v.pairs.Get(record); repeated || !isVersion {
			return
		}
		v.countCheck(checkCommitAboveReads)
		if r, commit := latest[key], ^timestampOf(suffix); commit <= r.ts {
			v.fail(checkCommitAboveReads,
				eventAt(r.at, "store %d served a read of key %q at timestamp %d", r.store, mvcc.Decode(e.Key), r.ts),
				v.eventNow("entry %d of region %d committed a write of that key at timestamp %d", e.Index, e.Region, commit))
		}
	})
}
