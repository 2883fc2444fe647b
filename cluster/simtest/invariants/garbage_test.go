package invariants

import (
	"encoding/binary"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/internal/kv/event"
	"ordeal/internal/kv/proto/kvrpcpb"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/wire"
	"ordeal/system/mvcc"
)

// The records of newGarbageTest. Key a has three versions, key b was deleted, and key c is locked.
var (
	stateA, stateB, stateC = recordOf("a", stateSuffix), recordOf("b", stateSuffix), recordOf("c", stateSuffix)
	newA, visibleA, oldA   = recordOf("a", versionSuffix,
		30), recordOf("a", versionSuffix, 12), recordOf("a", versionSuffix, 6)
	lateOutcome            = recordOf("a", outcomeSuffix, 19)
	oldOutcome             = recordOf("a", outcomeSuffix, 11)
	visibleValue, oldValue = recordOf("a", valueSuffix, 11), recordOf("a", valueSuffix, 5)
	deletionB, oldB        = recordOf("b", versionSuffix, 9), recordOf("b", versionSuffix, 4)
	allGarbage             = []string{oldA, oldOutcome, oldValue, stateB, oldB}
)

const testSafePoint = 20

func recordOf(key, suffix string, ts ...uint64) string {
	for _, ts := range ts {
		suffix += timestampSuffix(ts)
	}
	return string(mvcc.Encode([]byte(key))) + suffix
}

// newGarbageTest returns an observer whose region 7 holds the records above at index 6.
func newGarbageTest(t *testing.T) *Observer {
	v := newDataTest(t).v
	ts := func(ts uint64) string { return string(binary.BigEndian.AppendUint64(nil, ts)) }
	event.Publish(&v.Applied, event.Applied{Store: 1, Region: 7, Index: 6, Term: 5, Hash: 6})
	for key, value := range map[string]string{
		stateA: string(wire.Marshal(&ordealpb.TxnKey{CommitTs: 30, ValueTs: 30})),
		stateB: string(wire.Marshal(&ordealpb.TxnKey{CommitTs: 9})),
		stateC: string(wire.Marshal(&ordealpb.TxnKey{Lock: &kvrpcpb.LockInfo{LockVersion: 25}})),
		newA:   ts(19) + "px", visibleA: ts(11) + "r", oldA: ts(5) + "r", lateOutcome: ts(30), oldOutcome: ts(12),
		visibleValue: "long", oldValue: "long", deletionB: ts(8) + "d", oldB: ts(3) + "px",
	} {
		event.Publish(&v.Wrote, event.Wrote{Store: 1, Region: 7, Index: 6, Key: []byte(key), Value: []byte(value)})
	}
	return v
}

// collect applies an entry that removes records, and reports whether the observer accepts it.
func collect(v *Observer, records ...string) bool {
	event.Publish(&v.Applied, event.Applied{Store: 1, Region: 7, Index: 7, Term: 5, Hash: 7})
	for _, r := range records {
		event.Publish(&v.Deleted, event.Deleted{Store: 1, Region: 7, Index: 7, Start: []byte(r), End: []byte(r + "\x00")})
	}
	event.Publish(&v.GarbageRemoved, event.GarbageRemoved{Region: 7, Index: 7, SafePoint: testSafePoint})
	return v.Count() == 0
}

func TestGarbageCollectionIsInvisible(t *testing.T) {
	t.Parallel()
	require.True(t, collect(newGarbageTest(t), allGarbage...))
	require.True(t, collect(newGarbageTest(t), deletionB, oldB))
	for _, record := range []string{stateA, stateC, newA, visibleA, visibleValue, lateOutcome, deletionB} {
		v := newGarbageTest(t)
		require.False(t, collect(v, record), "%q", record)
		require.Equal(t, checkGarbageInvisible.Title, v.Violations()[0].Check)
		requireWellFormed(t, v.Violations()[0])
	}
}

func TestGarbageScanIsComplete(t *testing.T) {
	t.Parallel()
	accepts := func(from string, next []byte, locksUntil uint64, records ...string) bool {
		v := newGarbageTest(t)
		e := event.GarbageScanned{Store: 1, Region: regionOf(7), Index: 6, Next: next,
			Request: &ordealpb.CollectGarbageRequest{
				SafePoint:  testSafePoint,
				LocksUntil: locksUntil,
				StartKey:   []byte(from),
			}}
		for _, r := range records {
			e.Ops = append(e.Ops, &ordealpb.Op{Key: []byte(r)})
		}
		event.Publish(&v.GarbageScanned, e)
		return v.Count() == 0
	}
	require.True(t, accepts("", nil, 24, allGarbage...))
	require.False(t, accepts("", nil, 25, allGarbage...), "misses the lock")
	require.False(t, accepts("", nil, 24, allGarbage[1:]...), "misses a version")
	require.True(t, accepts("", []byte(oldA), 25), "stops before the garbage")
	require.True(t, accepts(oldA, []byte(lateOutcome), 25, oldA, oldValue))
	require.False(t, accepts(oldA, []byte(lateOutcome), 25), "resumes inside a key and keeps a hidden version")
}

func TestCheckCollected(t *testing.T) {
	t.Parallel()
	v := newGarbageTest(t)
	require.True(t, collect(v, allGarbage...))
	v.CheckCollected(testSafePoint)
	require.Zero(t, v.Count())
	v.CheckCollected(25)
	require.Equal(t, 1, v.Count(), "the lock remains")
	require.Equal(t, checkGarbageComplete.Title, v.Violations()[0].Check)
}

func TestSafePointStaysWithItsKeys(t *testing.T) {
	t.Parallel()
	v := newGarbageTest(t)
	require.True(t, collect(v, allGarbage...))
	event.Publish(&v.Applied, event.Applied{Store: 1, Region: 7, Index: 8, Term: 5, Hash: 8})
	e := event.TxnApplied{Store: 1, Region: 7, Index: 8, SafePoint: testSafePoint,
		Request: &kvrpcpb.TxnHeartBeatRequest{PrimaryLock: []byte("a")}, Response: &kvrpcpb.TxnHeartBeatResponse{}}
	event.Publish(&v.TxnApplied, e)
	require.Zero(t, v.Count())
	e.SafePoint = 0
	event.Publish(&v.TxnApplied, e)
	require.Equal(t, 1, v.Count())
}
