package invariants

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/internal/kv/event"
	"ordeal/world"
)

// TestServedAtOrder checks which log positions a response may have, given earlier responses.
func TestServedAtOrder(t *testing.T) {
	t.Parallel()
	op := func(kind checker.OpKind, invoke, ret world.Time, region, index uint64) checker.Op {
		return checker.Op{
			Kind:       kind,
			Key:        "k",
			Invoke:     invoke,
			Return:     ret,
			Outcome:    checker.Ok,
			Region:     region,
			ApplyIndex: index,
		}
	}
	failed := op(checker.Get, 3, 4, 1, 6)
	failed.Outcome = checker.Failed
	for _, c := range []struct {
		what string
		ops  []checker.Op
		bad  int
	}{
		{
			what: "read at the index of an earlier write",
			ops:  []checker.Op{op(checker.Put, 1, 2, 1, 7), op(checker.Get, 3, 4, 1, 7)},
			bad:  0,
		},
		{
			what: "read at an older index",
			ops:  []checker.Op{op(checker.Put, 1, 2, 1, 7), op(checker.Get, 3, 4, 1, 6)},
			bad:  1,
		},
		{
			what: "read at an older index than a write of another key",
			ops: []checker.Op{
				{Kind: checker.Put, Key: "l", Invoke: 1, Return: 2, Outcome: checker.Ok, Region: 1, ApplyIndex: 7},
				op(checker.Get, 3, 4, 1, 6),
			},
			bad: 1,
		},
		{
			what: "write at the index of an earlier read",
			ops:  []checker.Op{op(checker.Get, 1, 2, 1, 7), op(checker.CAS, 3, 4, 1, 7)},
			bad:  1,
		},
		{
			what: "write at a later index",
			ops:  []checker.Op{op(checker.Put, 1, 2, 1, 7), op(checker.CAS, 3, 4, 1, 8)},
			bad:  0,
		},
		{what: "another region", ops: []checker.Op{op(checker.Put, 1, 2, 1, 7), op(checker.Get, 3, 4, 2, 6)}, bad: 0},
		{what: "no position", ops: []checker.Op{op(checker.Put, 1, 2, 1, 7), op(checker.Get, 3, 4, 0, 0)}, bad: 0},
		{
			what: "concurrent operations",
			ops:  []checker.Op{op(checker.Put, 1, 3, 1, 7), op(checker.Get, 3, 4, 1, 6)},
			bad:  0,
		},
		{
			what: "two writes in one entry",
			ops:  []checker.Op{op(checker.Put, 1, 3, 1, 7), op(checker.Put, 2, 3, 1, 7)},
			bad:  0,
		},
		{what: "failed operation", ops: []checker.Op{op(checker.Put, 1, 2, 1, 7), failed}, bad: 0},
		{
			what: "long operation does not hide short ones",
			ops: []checker.Op{
				op(checker.Get, 1, 9, 1, 5),
				op(checker.Put, 2, 3, 1, 7),
				op(checker.Get, 4, 5, 1, 5),
				op(checker.Get, 6, 7, 1, 5),
			},
			bad: 2,
		},
		{
			what: "highest earlier index counts",
			ops:  []checker.Op{op(checker.Put, 1, 2, 1, 7), op(checker.Get, 2, 4, 1, 6), op(checker.Get, 5, 6, 1, 6)},
			bad:  1,
		},
	} {
		r, _ := CheckLogOrder(&checker.History{Ops: c.ops}, nil)
		require.Len(t, r.Violations, c.bad, c.what)
		require.Equal(t, c.bad > 0, r.Verdict == checker.FAIL, c.what)
		for _, v := range r.Violations {
			require.Len(t, v.Ops, 2, c.what)
			require.Equal(t, checkLogOrder.Title, v.Check)
		}
	}
}

// TestLogOrderWithObserver checks that a response must reflect all entries that a store had applied
// at invocation, even if no client had seen them.
func TestLogOrderWithObserver(t *testing.T) {
	t.Parallel()
	now := world.Time(0)
	observer := New(func() world.Time { return now }, &event.Bus{})
	for i, at := range []time.Duration{1000, 1200, 5000, 9000} {
		// the first two are in the same millisecond
		now = world.Time(at * time.Microsecond)
		event.Publish(&observer.Applied, event.Applied{Store: 1, Region: 7, Index: uint64(i + 10), Term: 5})
		event.Publish(&observer.Applied, event.Applied{Store: 2, Region: 7, Index: uint64(i + 10), Term: 5})
	}
	require.Zero(t, observer.appliedBefore(8, now))
	require.Zero(t, observer.appliedBefore(7, world.Time(1200*time.Microsecond)), "only strictly earlier times count")
	for _, c := range []struct {
		kind  checker.OpKind
		at    time.Duration
		index uint64
		bad   bool
	}{
		{kind: checker.Get, at: 4, index: 11, bad: false},
		{kind: checker.Get, at: 4, index: 10, bad: true},
		{kind: checker.Get, at: 5, index: 11, bad: false},
		{kind: checker.Get, at: 6, index: 11, bad: true},
		{kind: checker.Get, at: 6, index: 13, bad: false},
		{kind: checker.Put, at: 6, index: 13, bad: false},
		{kind: checker.Put, at: 6, index: 12, bad: true},
	} {
		o := checker.Op{
			Kind:       c.kind,
			Key:        "k",
			Invoke:     world.Time(c.at * time.Millisecond),
			Return:     now,
			Outcome:    checker.Ok,
			Region:     7,
			ApplyIndex: c.index,
		}
		r, _ := CheckLogOrder(&checker.History{Ops: []checker.Op{o}}, observer)
		require.Equal(t, c.bad, r.Verdict == checker.FAIL, "%+v", c)
		if c.bad {
			require.Contains(t, r.Violations[0].Message,
				"had been reached in that region on some store before the operation was invoked at")
		}
	}
}

// TestLogOrderAfterMerge checks that no response may come from a merged region at or after its
// freeze index.
func TestLogOrderAfterMerge(t *testing.T) {
	t.Parallel()
	observer := New(nil, &event.Bus{})
	event.Publish(&observer.MergeCommitted, event.MergeCommitted{
		Store:  1,
		Region: regionOf(8),
		Source: regionOf(7),
		Commit: 20,
	})
	for _, c := range []struct {
		region, index uint64
		bad           bool
	}{
		{region: 7, index: 19, bad: false},
		{region: 7, index: 20, bad: true},
		{region: 7, index: 21, bad: true},
		{region: 8, index: 21, bad: false},
	} {
		o := checker.Op{
			Kind:       checker.Get,
			Key:        "k",
			Invoke:     1,
			Return:     2,
			Outcome:    checker.Ok,
			Region:     c.region,
			ApplyIndex: c.index,
		}
		r, _ := CheckLogOrder(&checker.History{Ops: []checker.Op{o}}, observer)
		require.Equal(t, c.bad, r.Verdict == checker.FAIL, "%+v", c)
		if c.bad {
			require.Contains(t, r.Violations[0].Message,
				"of region 7, which had been frozen at index 20 for a merge into region 8")
		}
	}
}

// TestApplyProgressIsBounded checks that the oldest records are dropped.
func TestApplyProgressIsBounded(t *testing.T) {
	t.Parallel()
	now := world.Time(0)
	observer := New(func() world.Time { return now }, &event.Bus{})
	for i := range uint64(progressRecordsMax + 1) {
		now = now.Add(time.Millisecond)
		observer.recordApplied(observer.region(7), 1, i+1)
	}
	require.Len(t, observer.region(7).applyProgress, progressRecordsMax/2+1)
	require.EqualValues(t, progressRecordsMax, observer.appliedBefore(7, now).index)
	require.Zero(t, observer.appliedBefore(7, world.Time(time.Second)))
}

// TestServedAtOrderBounds checks that memory use does not grow with the number of violations or
// completed operations.
func TestServedAtOrderBounds(t *testing.T) {
	t.Parallel()
	w := &logOrder{latest: map[uint64]*checker.Op{}}
	w.check(&checker.Op{Kind: checker.Put, Invoke: 1, Return: 2, Outcome: checker.Ok, Region: 1, ApplyIndex: 10})
	for at := world.Time(3); at < 3_000; at += 2 {
		w.check(&checker.Op{
			Kind:       checker.Get,
			Invoke:     at,
			Return:     at + 1,
			Outcome:    checker.Ok,
			Region:     1,
			ApplyIndex: 9,
		})
	}
	require.Len(t, w.found, repeatsMax)
	require.Len(t, w.open, 1)
	require.Equal(t, checker.FAIL, newResult(w.found, w.total, "stale responses").Verdict)
}
