package invariants

import (
	"slices"
	"strings"

	"ordeal/internal/kv/event"
	"ordeal/internal/kv/proto/kvrpcpb"
	"ordeal/internal/phrase"
	"ordeal/internal/xslices"
	"ordeal/system/mvcc"
	"ordeal/world"
)

var checkCommitAboveReads = newCheck("commit below an earlier read",
	"A transaction commits above every timestamp at which one of its keys has already been read.")

// recentReadsMax is the number of recent reads of keys that are remembered.
const recentReadsMax = 256

const (
	// logicalBits is the size of the counter in a timestamp. The bits above it hold milliseconds.
	logicalBits = 18
	// declinedMaxCommitTS is the max_commit_ts of a prewrite whose leader has declined to choose a
	// commit timestamp.
	declinedMaxCommitTS = 1
)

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

// servedRead is a read of one key.
type servedRead struct {
	// key is the encoded key.
	key string
	// ts is the timestamp of the read.
	ts uint64
	// store is the store that served it.
	store world.NodeID
	// at is when it did so.
	at world.Time
	// byKey is set if the leader has recorded the read for this key, and not for its whole region.
	// region and term identify that leader.
	byKey        bool
	region, term uint64
}

// readWatcher is the state of watchReadTimestamps.
type readWatcher struct {
	*Observer
	// recent is a ring buffer of the latest reads.
	recent [recentReadsMax]servedRead
	// reads counts all reads that were added to it.
	reads int
	// checked holds the index of the last checked prewrite, by region.
	checked map[uint64]uint64
	// rebuiltAt identifies the last rebuild of PD of which any store knows, or is 0.
	rebuiltAt uint64
	// allocatedAtRebuild is the highest timestamp that any PD had sent when the first store learned of it.
	allocatedAtRebuild uint64
	// term is the term of the entry that is being applied.
	term uint64
}

// watchReadTimestamps checks that no write commits at or below the timestamp of an earlier read of
// its key. Repeating that read would return a different value, which breaks snapshot isolation.
func watchReadTimestamps(ob *Observer) {
	w := &readWatcher{Observer: ob, checked: map[uint64]uint64{}}
	event.On(&ob.CheckpointAdopted, func(e event.CheckpointAdopted) {
		if at := e.Checkpoint.GetRebuiltAt(); at > w.rebuiltAt {
			w.rebuiltAt, w.allocatedAtRebuild = at, w.allocated
		}
	})
	event.On(&ob.Applied, func(e event.Applied) { w.term = e.Term })
	event.On(&ob.TxnRead, w.onTxnRead)
	event.On(&ob.Wrote, w.onWrote)
	event.On(&ob.TxnApplied, w.onTxnApplied)
}

// onTxnRead remembers the keys of a read.
func (w *readWatcher) onTxnRead(e event.TxnRead) {
	if w.isAheadOfPD(mvcc.ReadTimestamp(e.Request)) {
		return // a read at an invented timestamp need not be repeatable
	}
	if e.Unverified && mvcc.ReadTimestamp(e.Request) <= w.allocatedAtRebuild {
		return // the timestamp may be from the lost PD, and no store need have seen it before the rebuild
	}
	for _, key := range keysRead(e) {
		if isGeneratedKey(key) {
			continue
		}
		w.recent[w.reads%recentReadsMax] = servedRead{
			key:    string(mvcc.Encode(key)),
			ts:     mvcc.ReadTimestamp(e.Request),
			store:  e.Store,
			at:     w.clock(),
			byKey:  e.ByKey,
			region: e.Region,
			term:   e.Term,
		}
		w.reads++
	}
}

// onWrote checks the commit timestamp of each new version.
func (w *readWatcher) onWrote(e event.Wrote) {
	if w.reads == 0 || !mvcc.IsRecord(e.Key) {
		return
	}
	if first := w.countEffect(e.Store, e.Region, e.Index); !first {
		return
	}
	record := string(e.Key)
	key := encodedKey(record)
	isVersion := strings.HasPrefix(record[len(key):], versionSuffix)
	_, repeated := w.pairs.Get(record)
	if isVersion && !repeated {
		binds := func(r servedRead) bool { return r.key == key }
		commit := decodeVersion(record, string(e.Value)).commitTS
		w.checkAboveReads(e.Region, e.Index, binds, commit, "committed a write of that key")
	}
}

// onTxnApplied checks a commit timestamp that a leader has chosen. A leader keeps one maximum for
// its whole region, so the timestamp must exceed the reads of all keys. That exposes a lost maximum
// even if the transaction writes other keys. The exceptions are reads that the same leader has
// recorded by key.
func (w *readWatcher) onTxnApplied(e event.TxnApplied) {
	req, _ := e.Request.(*kvrpcpb.PrewriteRequest)
	requested := req.GetTryOnePc() || req.GetUseAsyncCommit()
	chosen := requested && req.GetMaxCommitTs() != declinedMaxCommitTS
	// Check only the first store to apply the entry. A later one may follow reads that have seen
	// it.
	if !chosen || e.Index <= w.checked[e.Region] {
		return
	}
	w.checked[e.Region] = e.Index
	keys := w.region(e.Region).data.keys
	binds := func(r servedRead) bool {
		if r.byKey && r.region == e.Region && w.term <= r.term {
			return slices.ContainsFunc(mvcc.Keys(req), func(key []byte) bool {
				return string(mvcc.Encode(key)) == r.key
			})
		}
		return keys.contains(r.key)
	}
	w.checkAboveReads(e.Region, e.Index, binds, req.GetMinCommitTs(), "was prepared to commit any of its keys")
}

// checkAboveReads checks that ts exceeds the timestamps of all recent reads that bind it. In a
// violation, action describes what the entry at index has done at that timestamp.
func (w *readWatcher) checkAboveReads(region, index uint64, binds func(servedRead) bool, ts uint64, action string) {
	w.countCheck(checkCommitAboveReads)
	conflicts := func(r servedRead) bool { return r.ts >= ts && binds(r) }
	i := slices.IndexFunc(w.recent[:], conflicts)
	if i < 0 {
		return
	}
	r := w.recent[i]
	w.fail(checkCommitAboveReads,
		eventAt(r.at, "%s served a read of key %q at timestamp %d",
			phrase.Store(r.store), phrase.Key(mvcc.Decode([]byte(r.key))), r.ts),
		w.eventNow("entry %d of %s %s at timestamp %d", index, phrase.Region(region), action, ts))
}
