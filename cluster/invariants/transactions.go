package invariants

import (
	"bytes"
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"ordeal/cluster/apimodel"
	"ordeal/internal/event"
	"ordeal/internal/proto/kvrpcpb"
	"ordeal/system/mvcc"
)

var checkOneOutcome = newCheck("transaction with two outcomes",
	"A transaction has the same outcome on all of its keys: committed at one timestamp, or rolled back.")

var checkBypassedLock = newCheck("commit timestamp below a read that bypassed the lock",
	"A transaction commits above the timestamp of every read that bypassed its lock.")

// txnOutcomesMax is the number of recent transactions that are remembered.
const txnOutcomesMax = 1 << 12

// txnOutcome reports whether a command ended a transaction or found it ended, and returns its start and
// commit timestamps. The commit timestamp is 0 for a rollback.
func txnOutcome(call, response proto.Message) (start, commit uint64, ended bool) {
	switch r := call.(type) {
	case *kvrpcpb.CommitRequest:
		// A delayed request changes nothing. Its response carries the timestamp at which the
		// transaction actually committed.
		done := response.(*kvrpcpb.CommitResponse)
		return r.GetStartVersion(), cmp.Or(done.GetCommitVersion(), r.GetCommitVersion()), done.GetError() == nil
	case *kvrpcpb.BatchRollbackRequest:
		return r.GetStartVersion(), 0, response.(*kvrpcpb.BatchRollbackResponse).GetError() == nil
	case *kvrpcpb.ResolveLockRequest:
		return r.GetStartVersion(), r.GetCommitVersion(), true
	case *kvrpcpb.CheckTxnStatusRequest:
		status := response.(*kvrpcpb.CheckTxnStatusResponse)
		open := status.GetError() != nil || status.GetLockTtl() > 0 || status.GetAction() == kvrpcpb.Action_LockNotExistDoNothing ||
			status.GetAction() == kvrpcpb.Action_TTLExpirePessimisticRollback
		return r.GetLockTs(), status.GetCommitVersion(), !open
	}
	return 0, 0, false
}

// bypassingReadTS returns the timestamp of the read that a command allowed to bypass a live
// transaction's lock. It returns 0 if the command allowed no such read.
func bypassingReadTS(call, response proto.Message) uint64 {
	req, _ := call.(*kvrpcpb.CheckTxnStatusRequest)
	status, _ := response.(*kvrpcpb.CheckTxnStatusResponse)
	if status.GetAction() != kvrpcpb.Action_MinCommitTSPushed || req.GetCallerStartTs() == math.MaxUint64 {
		return 0 // a read of the latest version accepts any commit timestamp
	}
	return req.GetCallerStartTs()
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

func watchTransactions(v *Observer) {
	type end struct {
		commit, region, index uint64
		by                    string
		// prewritten is the index of a later successful prewrite of the primary key, or 0.
		prewritten uint64
	}
	var ends boundedMap[end]
	var passed boundedMap[uint64] // the latest read that bypassed each transaction's lock
	var safePoint uint64          // the maximum over all regions, since the primary's may be ahead
	describe := func(e end) string {
		what := fmt.Sprintf("committed it at timestamp %d", e.commit)
		if e.commit == 0 {
			what = "rolled it back"
		}
		if e.prewritten != 0 {
			what += fmt.Sprintf(", but entry %d prewrote its primary key again", e.prewritten)
		}
		return fmt.Sprintf("entry %d of region %d, %s, %s", e.index, e.region, e.by, what)
	}
	v.TxnApplied.On(func(e event.TxnApplied) {
		if keys := mvcc.Keys(e.Request); len(keys) > 0 && bytes.Contains(keys[0], []byte(apimodel.Marker)) {
			return // generated calls need not follow the protocol
		}
		start, commit, ended := txnOutcome(e.Request, e.Response)
		if reader := bypassingReadTS(e.Request, e.Response); reader != 0 {
			passed.put(start, reader, txnOutcomesMax, v.clock())
			if i, known := passed.find(start); known {
				passed.values[i] = max(passed.values[i], reader)
			}
		}
		if i, known := ends.find(primaryPrewritten(e.Request, e.Response)); known {
			if was := &ends.values[i]; was.commit == 0 && was.region == e.Region && was.index < e.Index {
				was.prewritten = e.Index
			}
		}
		if safePoint = max(safePoint, e.SafePoint); !ended || commit == 0 && start < safePoint {
			return // a transaction whose record was collected is rolled back with no effect
		}
		if i, known := passed.find(start); known && commit != 0 {
			v.countCheck(checkBypassedLock)
			if reader := passed.values[i]; commit <= reader {
				v.fail(checkBypassedLock,
					eventAt(passed.insertedAt[i], "a read at timestamp %d bypassed a lock of transaction %d, which must therefore commit at a later timestamp", reader, start),
					v.eventNow("entry %d of region %d committed it at timestamp %d", e.Index, e.Region, commit))
			}
		}
		v.countCheck(checkOneOutcome)
		now := end{commit, e.Region, e.Index, strings.TrimPrefix(fmt.Sprintf("%T", e.Request), "*kvrpcpb."), 0}
		if first, at := ends.put(start, now, txnOutcomesMax, v.clock()); first.commit != commit {
			v.fail(checkOneOutcome,
				eventAt(at, "transaction %d: %s", start, describe(first)), v.eventNow("%s", describe(now)))
		}
	})
}
