package invariants

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"ordeal/cluster/apimodel"
	"ordeal/internal/event"
	"ordeal/internal/proto/kvrpcpb"
	"ordeal/system/mvcc"
	"ordeal/world/phrase"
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
		return r.GetStartVersion(), cmp.Or(done.GetCommitVersion(), r.GetCommitVersion()), done.GetError() == nil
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
		open := status.GetError() != nil || status.GetLockTtl() > 0 ||
			status.GetAction() == kvrpcpb.Action_LockNotExistDoNothing ||
			status.GetAction() == kvrpcpb.Action_TTLExpirePessimisticRollback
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

// watchTransactions checks that all commands that end a transaction, or find it ended, agree on its
// outcome, in whichever regions they are applied.
func watchTransactions(v *Observer) {
	// end is a transaction's outcome, and the log entry that showed it.
	type end struct {
		// commit is the commit timestamp, or 0 for a rollback.
		commit uint64
		// region and index locate the entry.
		region, index uint64
		// by is the name of the entry's request type.
		by string
		// prewritten is the index of a later successful prewrite of the primary key, or 0.
		prewritten uint64
	}
	var ends boundedMap[end] // by start timestamp
	var safePoint uint64     // the maximum over all regions, since the primary's may be ahead
	describe := func(e end) phrase.Text {
		what := fmt.Sprintf("committed it at timestamp %d", e.commit)
		if e.commit == 0 {
			what = "rolled it back"
		}
		if e.prewritten != 0 {
			what += fmt.Sprintf(", but entry %d prewrote its primary key again", e.prewritten)
		}
		return phrase.Format("entry %d of %s, %s, %s", e.index, phrase.Region(e.region), e.by, what)
	}
	record := func(e event.TxnApplied, start, commit uint64) {
		if commit == 0 && start < safePoint {
			return // a transaction whose record was collected is rolled back with no effect
		}
		v.countCheck(checkOneOutcome)
		by := strings.TrimPrefix(fmt.Sprintf("%T", e.Request), "*kvrpcpb.")
		now := end{commit: commit, region: e.Region, index: e.Index, by: by}
		if first, at := ends.put(start, now, txnOutcomesMax, v.clock()); first.commit != commit {
			v.fail(checkOneOutcome,
				eventAt(at, "transaction %d: %s", start, describe(first)), v.eventNow("%s", describe(now)))
		}
	}
	v.TxnApplied.On(func(e event.TxnApplied) {
		if keys := mvcc.Keys(e.Request); len(keys) > 0 && bytes.Contains(keys[0], []byte(apimodel.Marker)) {
			return // generated calls need not follow the protocol
		}
		if i, known := ends.find(primaryPrewritten(e.Request, e.Response)); known {
			if was := &ends.values[i]; was.commit == 0 && was.region == e.Region && was.index < e.Index {
				was.prewritten = e.Index
			}
		}
		safePoint = max(safePoint, e.SafePoint)
		if start, commit, ended := txnOutcome(e.Request, e.Response); ended {
			record(e, start, commit)
		}
		resolve, _ := e.Request.(*kvrpcpb.ResolveLockRequest)
		for _, txn := range resolve.GetTxnInfos() {
			record(e, txn.GetTxn(), txn.GetStatus())
		}
	})
}
