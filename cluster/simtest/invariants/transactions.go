package invariants

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"ordeal/internal/kv/event"
	"ordeal/internal/kv/proto/kvrpcpb"
	"ordeal/internal/phrase"
	"ordeal/system/mvcc"
)

var checkOneOutcome = newCheck("transaction with two outcomes",
	"A transaction has the same outcome on all of its keys: committed at one timestamp, or rolled back.")

// txnOutcomesMax is the number of recent transactions that are remembered.
const txnOutcomesMax = 1 << 12

// txnOutcome reports whether a command ended a transaction or found it ended, and returns its start
// and commit timestamps. The commit timestamp is 0 for a rollback.
func txnOutcome(call, response proto.Message) (start, commit uint64, ended bool) {
	switch r := call.(type) {
	case *kvrpcpb.CommitRequest:
		// A delayed request changes nothing. Its response carries the timestamp at which the
		// transaction actually committed.
		done := response.(*kvrpcpb.CommitResponse)
		commit = cmp.Or(done.GetCommitVersion(), r.GetCommitVersion())
		return r.GetStartVersion(), commit, done.GetError() == nil
	case *kvrpcpb.BatchRollbackRequest:
		return r.GetStartVersion(), 0, response.(*kvrpcpb.BatchRollbackResponse).GetError() == nil
	case *kvrpcpb.PrewriteRequest:
		commit = response.(*kvrpcpb.PrewriteResponse).GetOnePcCommitTs()
		return r.GetStartVersion(), commit, commit != 0
	case *kvrpcpb.CheckSecondaryLocksRequest:
		status := response.(*kvrpcpb.CheckSecondaryLocksResponse)
		return r.GetStartVersion(), status.GetCommitTs(), len(status.GetLocks()) == 0
	case *kvrpcpb.ResolveLockRequest:
		return r.GetStartVersion(), r.GetCommitVersion(), true
	case *kvrpcpb.CheckTxnStatusRequest:
		status := response.(*kvrpcpb.CheckTxnStatusResponse)
		// These two actions concern only a pessimistic lock, and leave the transaction undecided.
		undecided := status.GetAction() == kvrpcpb.Action_LockNotExistDoNothing ||
			status.GetAction() == kvrpcpb.Action_TTLExpirePessimisticRollback
		open := status.GetError() != nil || status.GetLockTtl() > 0 || undecided
		return r.GetLockTs(), status.GetCommitVersion(), !open
	}
	return 0, 0, false
}

// primaryPrewritten returns a transaction's start timestamp if the command prewrote that
// transaction's primary key, and 0 otherwise.
func primaryPrewritten(call, response proto.Message) uint64 {
	r, _ := call.(*kvrpcpb.PrewriteRequest)
	done, _ := response.(*kvrpcpb.PrewriteResponse)
	primary := func(m *kvrpcpb.Mutation) bool { return bytes.Equal(m.GetKey(), r.GetPrimaryLock()) }
	if len(done.GetErrors()) > 0 || !slices.ContainsFunc(r.GetMutations(), primary) {
		return 0
	}
	return r.GetStartVersion()
}

// txnEnd is a transaction's outcome, and the log entry that showed it.
type txnEnd struct {
	// commit is the commit timestamp, or 0 for a rollback.
	commit uint64
	// region is the region whose log holds the entry.
	region uint64
	// index is the entry's index.
	index uint64
	// requestType is the name of the entry's request type.
	requestType string
	// prewritten is the index of a later successful prewrite of the primary key, or 0. It only
	// helps to explain a violation.
	prewritten uint64
}

// describe describes the outcome for a violation.
func (e txnEnd) describe() phrase.Text {
	outcome := fmt.Sprintf("committed it at timestamp %d", e.commit)
	if e.commit == 0 {
		outcome = "rolled it back"
	}
	if e.prewritten != 0 {
		outcome += fmt.Sprintf(", but entry %d prewrote its primary key again", e.prewritten)
	}
	return phrase.Format("entry %d of %s, %s, %s", e.index, phrase.Region(e.region), e.requestType, outcome)
}

// txnWatcher is the state of watchTransactions.
type txnWatcher struct {
	*Observer
	// ends holds the first outcome of each recent transaction, by start timestamp.
	ends boundedMap[txnEnd]
	// prewritten holds the keys that each recent transaction has tried to prewrite.
	prewritten boundedMap[map[string]bool]
	// safePoint is the highest safe point of any region. The region of a transaction's primary key
	// may have collected its record while the other regions lag behind.
	safePoint uint64
}

func init() { register(watchTransactions) }

// watchTransactions checks that all commands that end a transaction, or find it ended, agree on its
// outcome, in whichever regions they are applied.
func watchTransactions(ob *Observer) {
	w := &txnWatcher{Observer: ob}
	event.On(&ob.TxnApplied, w.onTxnApplied)
}

// onTxnApplied checks each outcome that a command shows.
func (w *txnWatcher) onTxnApplied(e event.TxnApplied) {
	if keys := mvcc.Keys(e.Request); len(keys) > 0 && isGeneratedKey(keys[0]) {
		return // generated calls need not follow the protocol
	}
	if i, known := w.ends.find(primaryPrewritten(e.Request, e.Response)); known {
		end := &w.ends.values[i]
		rolledBackEarlier := end.commit == 0 && end.region == e.Region && end.index < e.Index
		if rolledBackEarlier {
			end.prewritten = e.Index
		}
	}

	w.checkPrewrite(e)
	w.safePoint = max(w.safePoint, e.SafePoint)
	if start, commit, ended := txnOutcome(e.Request, e.Response); ended {
		w.recordOutcome(e, start, commit)
	}
	resolve, _ := e.Request.(*kvrpcpb.ResolveLockRequest)
	for _, txn := range resolve.GetTxnInfos() {
		w.recordOutcome(e, txn.GetTxn(), txn.GetStatus())
	}
}

// checkPrewrite checks that a transaction prewrites no further key after its commit. Had its client
// crashed in between, the transaction would have committed only some of its keys.
func (w *txnWatcher) checkPrewrite(e event.TxnApplied) {
	req, ok := e.Request.(*kvrpcpb.PrewriteRequest)
	if !ok {
		return
	}
	start := req.GetStartVersion()
	keys, _ := w.prewritten.put(start, map[string]bool{}, txnOutcomesMax, w.clock())
	i, ended := w.ends.find(start)
	// A committed transaction has no keys only if they have been forgotten.
	committed := ended && w.ends.values[i].commit != 0
	if committed && len(keys) == 0 {
		return
	}
	for _, key := range mvcc.Keys(req) {
		if committed && !keys[string(key)] {
			w.fail(checkOneOutcome,
				untimedEvent("transaction %d: %s", start, w.ends.values[i].describe()),
				w.eventNow("entry %d of %s is its first prewrite of key %q",
					e.Index, phrase.Region(e.Region), phrase.Key(key)))
			return
		}
		keys[string(key)] = true
	}
}

// recordOutcome records the outcome that the command of e shows, and compares it with the first one
// of the transaction.
func (w *txnWatcher) recordOutcome(e event.TxnApplied, start, commit uint64) {
	if commit == 0 && start < w.safePoint {
		return // a transaction whose record was collected is rolled back with no effect
	}
	w.countCheck(checkOneOutcome)
	requestType := strings.TrimPrefix(fmt.Sprintf("%T", e.Request), "*kvrpcpb.")
	end := txnEnd{commit: commit, region: e.Region, index: e.Index, requestType: requestType}
	first, at := w.ends.put(start, end, txnOutcomesMax, w.clock())
	if first.commit != commit {
		w.fail(checkOneOutcome,
			eventAt(at, "transaction %d: %s", start, first.describe()),
			w.eventNow("%s", end.describe()))
	}
}
