package invariants

import (
	"bytes"
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"ordeal/internal/event"
	"ordeal/internal/proto/kvrpcpb"
)

var checkOneOutcome = property("transaction with two outcomes",
	"A transaction has the same outcome on all of its keys: committed at one timestamp, or rolled back.")

var checkPassedLock = property("commit below a read that bypassed its lock",
	"A transaction commits above the timestamp of every read that bypassed its lock.")

// endsMax is the number of recent transactions that are remembered.
const endsMax = 1 << 12

// endOf reports whether a command ended a transaction or found it ended, and returns its start and
// commit timestamps. The commit timestamp is 0 for a rollback.
func endOf(call, response proto.Message) (start, commit uint64, ended bool) {
	switch r := call.(type) {
	case *kvrpcpb.CommitRequest:
		// A delayed request changes nothing, and its response has the timestamp of the actual
		// commit.
		done := response.(*kvrpcpb.CommitResponse)
		return r.GetStartVersion(), cmp.Or(done.GetCommitVersion(), r.GetCommitVersion()), done.GetError() == nil
	case *kvrpcpb.BatchRollbackRequest:
		return r.GetStartVersion(), 0, response.(*kvrpcpb.BatchRollbackResponse).GetError() == nil
	case *kvrpcpb.ResolveLockRequest:
		return r.GetStartVersion(), r.GetCommitVersion(), true
	case *kvrpcpb.CheckTxnStatusRequest:
		is := response.(*kvrpcpb.CheckTxnStatusResponse)
		open := is.GetError() != nil || is.GetLockTtl() > 0 || is.GetAction() == kvrpcpb.Action_LockNotExistDoNothing ||
			is.GetAction() == kvrpcpb.Action_TTLExpirePessimisticRollback
		return r.GetLockTs(), is.GetCommitVersion(), !open
	}
	return 0, 0, false
}

// passes returns the timestamp of a read that was allowed to bypass the lock of a live transaction,
// or 0.
func passes(call, response proto.Message) uint64 {
	req, _ := call.(*kvrpcpb.CheckTxnStatusRequest)
	is, _ := response.(*kvrpcpb.CheckTxnStatusResponse)
	if is.GetAction() != kvrpcpb.Action_MinCommitTSPushed || req.GetCallerStartTs() == math.MaxUint64 {
		return 0 // a read of the latest version accepts any commit timestamp
	}
	return req.GetCallerStartTs()
}

// primaryPrewritten returns the start timestamp of the transaction whose primary key the command
// prewrote, or 0 for other commands.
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
		start, commit, ended := endOf(e.Call, e.Answer)
		if reader := passes(e.Call, e.Answer); reader != 0 {
			passed.put(start, reader, endsMax, v.clock())
			if i, known := passed.find(start); known {
				passed.value[i] = max(passed.value[i], reader)
			}
		}
		if i, known := ends.find(primaryPrewritten(e.Call, e.Answer)); known {
			if was := &ends.value[i]; was.commit == 0 && was.region == e.Region && was.index < e.Index {
				was.prewritten = e.Index
			}
		}
		if safePoint = max(safePoint, e.SafePoint); !ended || commit == 0 && start < safePoint {
			return // a transaction whose record was collected is rolled back with no effect
		}
		if i, known := passed.find(start); known && commit != 0 {
			v.countCheck(checkPassedLock)
			if reader := passed.value[i]; commit <= reader {
				v.fail(checkPassedLock,
					eventAt(passed.since[i], "a read at timestamp %d bypassed a lock of transaction %d, which promised to commit later", reader, start),
					v.eventNow("entry %d of region %d committed it at timestamp %d", e.Index, e.Region, commit))
			}
		}
		v.countCheck(checkOneOutcome)
		now := end{commit, e.Region, e.Index, strings.TrimPrefix(fmt.Sprintf("%T", e.Call), "*kvrpcpb."), 0}
		if first, at := ends.put(start, now, endsMax, v.clock()); first.commit != commit {
			v.fail(checkOneOutcome,
				eventAt(at, "transaction %d: %s", start, describe(first)), v.eventNow("%s", describe(now)))
		}
	})
}
