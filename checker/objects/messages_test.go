package objects

import (
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/checker/anomaly"
	"ordeal/world"
)

// op returns an operation with times in milliseconds. A return time of 0 means an unknown outcome.
func op(client int, kind checker.OpKind, value string, from, to world.Time) checker.Op {
	o := checker.Op{Client: client, Kind: kind, Invoke: from * 1e6, Return: to * 1e6, Outcome: checker.Ok}
	if to == 0 {
		o.Outcome = checker.Unknown
		o.Return = checker.Never
	}
	switch kind {
	case checker.Dequeue, checker.Pop:
		o.Found = value != ""
		o.Read = value
	default:
		o.Value = value
	}
	return o
}

// TestViolationMessages checks the message, the first wrong response and the size of the counterexample for each
// kind of violation.
func TestViolationMessages(t *testing.T) {
	t.Parallel()
	const (
		enq      = checker.Enqueue
		deq      = checker.Dequeue
		push     = checker.Push
		pop      = checker.Pop
		acq, rel = checker.Acquire, checker.Release
	)
	for _, c := range []struct {
		object, words string
		wrong, shown  int
		ops           []checker.Op
	}{
		{
			object: "mutex",
			words:  "c0 had held the lock since 0.002 s at the latest, and no release had been invoked",
			wrong:  2,
			shown:  2,
			ops:    []checker.Op{op(0, acq, "", 1, 2), op(1, acq, "", 3, 4), op(0, rel, "", 5, 6)},
		},
		{
			object: "mutex",
			words:  "released a permit that was not held",
			wrong:  1,
			shown:  1,
			ops:    []checker.Op{op(0, rel, "", 1, 2), op(1, acq, "", 3, 4)},
		},
		{
			object: "semaphore",
			words:  "all 2 permits were held",
			wrong:  3,
			shown:  3,
			ops:    []checker.Op{op(0, acq, "", 1, 2), op(1, acq, "", 1, 4), op(2, acq, "", 5, 6)},
		},
		{
			object: "queue",
			words: `"b" was removed, although "a" was ahead of it: ` +
				`c0's enqueue of "a" had returned at 0.002 s, before c0's enqueue of "b" was invoked at 0.003 s`,
			wrong: 3,
			shown: 3,
			ops: []checker.Op{
				op(0, enq, "a", 1, 2), op(0, enq, "b", 3, 4), op(1, deq, "b", 5, 6),
				op(1, deq, "a", 7, 8),
			},
		},
		{
			object: "queue",
			words:  `found empty, although "a" was present`,
			wrong:  2,
			shown:  2,
			ops:    []checker.Op{op(0, enq, "a", 1, 2), op(1, deq, "", 3, 4), op(1, deq, "a", 5, 6)},
		},
		{
			object: "queue",
			words:  `"a" was inserted once but removed twice`,
			wrong:  3,
			shown:  3,
			ops:    []checker.Op{op(0, enq, "a", 1, 0), op(1, deq, "a", 3, 4), op(2, deq, "a", 5, 6)},
		},
		{
			object: "queue",
			words:  `"a" was returned, although c0's enqueue of "a" was not invoked until 0.005 s`,
			wrong:  1,
			shown:  2,
			ops:    []checker.Op{op(1, deq, "a", 3, 4), op(0, enq, "a", 5, 6)},
		},
		{
			object: "bag",
			words:  `"a" was never written`,
			wrong:  1,
			shown:  1,
			ops:    []checker.Op{op(1, deq, "a", 3, 4), op(0, enq, "b", 5, 6)},
		},
		{
			object: "bag",
			words:  "at least one of 2 values was present throughout the operation",
			wrong:  5,
			shown:  4,
			ops: []checker.Op{
				op(0, enq, "a", 1, 2), op(0, enq, "b", 3, 4), op(1, deq, "a", 6, 7),
				op(2, deq, "b", 11, 12), op(3, deq, "", 3, 10),
			},
		},
		{
			object: "stack",
			words:  `"a" was removed, although "b" was on top of it`,
			wrong:  3,
			shown:  3,
			ops: []checker.Op{
				op(0, push, "a", 1, 2), op(0, push, "b", 3, 4), op(1, pop, "a", 5, 6),
				op(1, pop, "b", 7, 8),
			},
		},
		{
			object: "queue",
			words:  "the 4 operations up to this response are not linearizable",
			wrong:  4,
			shown:  4,
			ops: []checker.Op{
				op(0, enq, "a", 1, 2), op(0, enq, "b", 3, 4), op(0, enq, "a", 5, 6),
				op(1, deq, "b", 7, 8),
			},
		},
	} {
		for i := range c.ops {
			c.ops[i].ID = i + 1
		}
		r, err := ByName(c.object).Check(&checker.History{Ops: c.ops}, "2", checker.Options{})
		require.NoError(t, err)
		require.Equal(t, checker.FAIL, r.Verdict, c.words)
		require.Contains(t, r.Violations[0].Message, c.words)
		require.Equal(t, c.wrong, r.Violations[0].Wrong, r.Violations[0].Message)
		require.Len(t, r.Violations[0].Ops, c.shown, r.Violations[0].Message)
	}
}

func TestRepeatedWritesAreNamed(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		object string
		write  checker.OpKind
		items  []string
		count  string
		// want is "" if the history is valid.
		want string
	}{
		{object: "append", write: checker.Append, items: []string{"1"}},
		{object: "append", write: checker.Append, items: []string{"1", "1"}, want: anomaly.DuplicateWrite},
		{object: "counter", write: checker.Increment, count: "1"},
		{object: "counter", write: checker.Increment, count: "2", want: anomaly.Overcount},
	} {
		read := op(1, checker.Get, "", 3, 4)
		read.ID, read.Found, read.Read, read.Items = 1, true, c.count, c.items
		h := &checker.History{Ops: []checker.Op{op(0, c.write, "1", 1, 2), read}}
		r, err := ByName(c.object).Check(h, "", checker.Options{})
		require.NoError(t, err)
		if c.want == "" {
			require.Equal(t, checker.OK, r.Verdict)
		} else {
			require.Equal(t, c.want, r.Violations[0].Anomaly)
		}
	}
}

// TestForeignRelease checks that a release by another client passes with a note, since only some
// locks forbid it.
func TestForeignRelease(t *testing.T) {
	t.Parallel()
	for client, notes := range []int{0, 1} {
		ops := []checker.Op{op(0, checker.Acquire, "", 1, 2), op(client, checker.Release, "", 3, 4)}
		r, err := ByName("mutex").Check(&checker.History{Ops: ops}, "", checker.Options{})
		require.NoError(t, err)
		require.Equal(t, checker.OK, r.Verdict)
		require.Len(t, r.Reasons, notes)
	}
	r, err := ByName("mutex").Check(&checker.History{
		Ops: []checker.Op{op(0, checker.Acquire, "", 1, 2), op(1, checker.Release, "", 3, 4)},
	},
		"", checker.Options{})
	require.NoError(t, err)
	require.Contains(t, r.Reasons[0],
		"at 0.004 s, c1 released a lock that it had not acquired; lock ownership is not checked")
}

// balances returns a read of two accounts.
func balances(client int, a, b string, from, to world.Time) checker.Op {
	o := op(client, checker.Get, "", from, to)
	o.Pairs = []checker.KV{{Key: "a", Value: a}, {Key: "b", Value: b}}
	return o
}

// TestBankMessages checks the verdict and the message for each final read, after a transfer of 3
// between accounts that held 10 and 0.
func TestBankMessages(t *testing.T) {
	t.Parallel()
	move := op(0, checker.Transfer, "", 5, 6)
	move.Pairs = []checker.KV{{Key: "a", Value: "-3"}, {Key: "b", Value: "3"}}
	for _, c := range []struct {
		last    checker.Op
		verdict checker.Verdict
		words   string
	}{
		{last: balances(1, "7", "3", 7, 8), verdict: checker.OK, words: ""},
		{
			last:    balances(1, "-7", "17", 7, 8),
			verdict: checker.FAIL,
			words:   "{a -7, b 17} at [0.007 s, 0.008 s]: the 3 operations up to this response",
		},
		{
			last:    balances(1, "10", "0", 7, 8),
			verdict: checker.FAIL,
			words:   "c1's get it → {a 10, b 0} at [0.007 s, 0.008 s]: the 3 operations",
		},
		{
			last:    balances(1, "10", "3", 7, 8),
			verdict: checker.FAIL,
			words:   "the total was 13, but c1 had observed 10",
		},
		{last: balances(1, "10", "nil", 7, 8), verdict: checker.FAIL, words: `account b held "nil"`},
	} {
		r, err := ByName("bank").Check(&checker.History{Ops: []checker.Op{balances(1, "10", "0", 1, 2), move, c.last}},
			"", checker.Options{})
		require.NoError(t, err)
		require.Equal(t, c.verdict, r.Verdict, r.Reasons)
		if c.words != "" {
			require.Contains(t, r.Reasons[0], c.words)
		}
	}
	move.Pairs[0].Value = "-2"
	_, err := ByName("bank").Check(&checker.History{Ops: []checker.Op{move}}, "", checker.Options{})
	require.ErrorContains(t, err, "transfer amounts sum to 1, want 0")
}

// TestUndecidedVerdicts checks that a search that reaches its limits and a
// semaphore with an unknown number of permits are INCONCLUSIVE.
func TestUndecidedVerdicts(t *testing.T) {
	t.Parallel()
	var h checker.History
	for i := range 40 {
		h.Ops = append(h.Ops, op(i, checker.Enqueue, string(rune('a'+i%20)), 1, 9))
	}
	h.Ops = append(h.Ops, op(0, checker.Dequeue, "a", 10, 11))
	r, err := ByName("queue").Check(&h, "", asPrefix)
	require.NoError(t, err)
	require.Equal(t, checker.OK, r.Verdict, "the first order that the search tries is a linearization")
	h.Ops[40].Read = "t"
	r, err = ByName("queue").Check(&h, "", checker.Options{})
	require.NoError(t, err)
	require.Equal(t, checker.INCONCLUSIVE, r.Verdict)
	require.Contains(t, r.Reasons[0], "too many ways")

	h.Ops = []checker.Op{op(0, checker.Acquire, "", 1, 2), op(1, checker.Acquire, "", 3, 4)}
	r, err = ByName("semaphore").Check(&h, "", checker.Options{})
	require.NoError(t, err)
	require.Equal(t, checker.INCONCLUSIVE, r.Verdict)
	require.Contains(t, r.Reasons[0], "requires at least 2")

	_, err = ByName("mutex").Check(&checker.History{Ops: []checker.Op{op(0, checker.Push, "a", 1, 2)}}, "",
		checker.Options{})
	require.ErrorContains(t, err, "(valid: acquire, release) for model mutex")
}
