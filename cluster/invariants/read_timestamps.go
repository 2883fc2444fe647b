package invariants

import (
	"bytes"
	"slices"
	"strings"

	"ordeal/cluster/apimodel"
	"ordeal/internal/event"
	"ordeal/internal/proto/kvrpcpb"
	"ordeal/internal/xslices"
	"ordeal/system/mvcc"
	"ordeal/world"
	"ordeal/world/phrase"
)

var checkCommitAboveReads = newCheck("commit below an earlier read",
	"A transaction commits above every timestamp at which one of its keys has already been read.")

// recentReadsMax is the number of recent reads of keys that are remembered.
const recentReadsMax = 256

// keysRead returns the keys whose values, or whose absence, a read has returned. It omits the keys
// that a scan has found absent.
func keysRead(e event.TxnRead) [][]byte {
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
		succeeded := func(p *kvrpcpb.KvPair) bool { return p.GetError() == nil }
		return xslices.Select(r.GetPairs(), succeeded, (*kvrpcpb.KvPair).GetKey)
	}
	return nil
}

// watchReadTimestamps checks that no write commits at or below the timestamp of an earlier read of
// its key. Repeating that read would return a different value, which breaks snapshot isolation.
func watchReadTimestamps(v *Observer) {
	type read struct {
		key   string // encoded
		ts    uint64
		store world.NodeID
		at    world.Time
	}
	var recent [recentReadsMax]read // a ring buffer
	reads := 0
	checked := map[uint64]uint64{} // the index of the last checked prewrite, by region
	check := func(region, index uint64, keys keyRange, ts uint64, did string) {
		v.countCheck(checkCommitAboveReads)
		conflicts := func(r read) bool {
			return r.ts >= ts && r.key >= keys.start && (keys.end == "" || r.key < keys.end)
		}
		if i := slices.IndexFunc(recent[:], conflicts); i >= 0 {
			r := recent[i]
			v.fail(checkCommitAboveReads,
				eventAt(r.at, "%s served a read of key %q at timestamp %d",
					phrase.Store(r.store), mvcc.Decode([]byte(r.key)), r.ts),
				v.eventNow("entry %d of %s %s at timestamp %d", index, phrase.Region(region), did, ts))
		}
	}
	v.TxnRead.On(func(e event.TxnRead) {
		for _, key := range keysRead(e) {
			if !bytes.Contains(key, []byte(apimodel.Marker)) {
				recent[reads%recentReadsMax] = read{
					key:   string(mvcc.Encode(key)),
					ts:    mvcc.ReadTimestamp(e.Request),
					store: e.Store,
					at:    v.clock(),
				}
				reads++
			}
		}
	})
	v.Wrote.On(func(e event.Wrote) {
		if reads == 0 || !mvcc.IsRecord(e.Key) || !v.shouldRecordEffects(e.Store, e.Region, e.Index) {
			return
		}
		record := string(e.Key)
		key := encodedKey(record)
		suffix, isVersion := strings.CutPrefix(record[len(key):], versionSuffix)
		if _, repeated := v.pairs.Get(record); isVersion && !repeated {
			keys := keyRange{start: key, end: key + endSuffix}
			check(e.Region, e.Index, keys, ^timestampOf(suffix), "committed a write of that key")
		}
	})
	// A leader keeps one maximum for its whole region, so a timestamp that it chooses must exceed
	// the reads of all keys. That exposes a lost maximum even if the transaction writes other keys.
	v.TxnApplied.On(func(e event.TxnApplied) {
		req, _ := e.Request.(*kvrpcpb.PrewriteRequest)
		chosen := (req.GetTryOnePc() || req.GetUseAsyncCommit()) && req.GetMaxCommitTs() > 1 // 1 if declined
		// Check only the first store to apply the entry. A later one may follow reads that have
		// seen it.
		if chosen && e.Index > checked[e.Region] {
			checked[e.Region] = e.Index
			keys := v.region(e.Region).data.keys
			check(e.Region, e.Index, keys, req.GetMinCommitTs(), "was prepared to commit any of its keys")
		}
	})
}
