package objects

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/world"
)

// randomStreamHistory returns a history of a correct stream. Each operation takes effect at a distinct
// instant. Some sends have no response, and some consumers seek to a random position.
func randomStreamHistory(r *rand.Rand) *checker.History {
	h := &checker.History{}
	var records []checker.KV
	position := map[int]int{}
	offset := 0
	for i := range 5 + r.IntN(40) {
		at := world.Time(100 * (i + 1))
		o := checker.Op{ID: i + 1, Client: r.IntN(3), Outcome: checker.Ok, Invoke: at, Return: at + 1}
		if r.IntN(2) == 0 {
			offset += 1 + r.IntN(2)
			o.Client += 3 // producers may be slow and overlap other operations
			o.Invoke, o.Return = at-world.Time(r.IntN(90)), at+world.Time(r.IntN(9))
			o.Kind = checker.Send
			o.Value = fmt.Sprint("v", i)
			o.Found = true
			o.Read = fmt.Sprint(offset)
			records = append(records, checker.KV{Key: o.Read, Value: o.Value})
			if r.IntN(6) == 0 {
				o.Outcome = checker.Unknown
				o.Return = checker.Never
				o.Found = false
				o.Read = ""
			}
		} else {
			from, known := position[o.Client]
			o.Kind = checker.Poll
			o.Found = known
			if r.IntN(5) == 0 {
				o.Found, from = false, r.IntN(len(records)+1)
			}
			to := min(len(records), from+r.IntN(4))
			o.Pairs = slices.Clone(records[from:to])
			position[o.Client] = to
			if to == from {
				delete(position, o.Client)
			}
		}
		h.Ops = append(h.Ops, o)
	}
	return h
}

// TestStreams checks that a correct stream passes, and that one that loses, duplicates or reorders
// observed records fails.
func TestStreams(t *testing.T) {
	t.Parallel()
	r := rand.New(rand.NewPCG(5, 5))
	checkKey := func(h *checker.History) checker.Result {
		result, err := ByName("stream").Check(h, "", asPrefix)
		require.NoError(t, err)
		return result
	}
	corrupted := 0
	for range 5_000 {
		h := randomStreamHistory(r)
		result := checkKey(h)
		require.NotEqual(t, checker.FAIL, result.Verdict, "%v\n%s", result.Reasons, formatHistory(h))
		for i := range h.Ops {
			o := &h.Ops[i]
			if len(o.Pairs) < 3 {
				continue
			}
			whole := o.Pairs
			for _, wrong := range [][]checker.KV{
				{whole[0], whole[2]}, {whole[1], whole[0]}, {whole[0], whole[0]},
				{whole[0], {Key: whole[1].Key, Value: "unsent"}},
			} {
				o.Pairs = wrong
				known := slices.ContainsFunc(h.Ops,
					func(s checker.Op) bool { return s.Found && s.Value == whole[1].Value })
				if known || wrong[1] != whole[2] {
					result := checkKey(h)
					require.Equal(t, checker.FAIL, result.Verdict, "%d: %v\n%s", o.ID, wrong, formatHistory(h))
					requireTrueCounterexamples(t, h, result, checkAs(ByName("stream"), ""))
					corrupted++
				}
			}
			o.Pairs = whole
			break
		}
	}
	require.Greater(t, corrupted, 1_000)
}

// TestPollsFromTheCommittedOffset sends three records, the first of which one consumer receives.
func TestPollsFromTheCommittedOffset(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ anomaly, resumesAt string }{
		{resumesAt: "0"},
		{resumesAt: "1"},
		{resumesAt: "2", anomaly: "lost record"},
	} {
		h := &checker.History{}
		add := func(o checker.Op) {
			o.ID, o.Client, o.Outcome = len(h.Ops)+1, len(h.Ops), checker.Ok
			o.Invoke, o.Return = world.Time(2*o.ID), world.Time(2*o.ID+1)
			h.Ops = append(h.Ops, o)
		}
		for _, offset := range []string{"0", "1", "2"} {
			add(checker.Op{Kind: checker.Send, Value: offset, Found: true, Read: offset})
		}
		for _, offset := range []string{"0", c.resumesAt} {
			records := []checker.KV{{Key: offset, Value: offset}}
			add(checker.Op{Kind: checker.Poll, Value: checker.FromCommitted, Pairs: records})
		}
		check := checkAs(ByName("stream"), "")
		result, err := check(h)
		require.NoError(t, err)
		if c.anomaly == "" {
			require.Equal(t, checker.OK, result.Verdict, result.Reasons)
			continue
		}
		require.Equal(t, c.anomaly, result.Violations[0].Anomaly)
		requireTrueCounterexamples(t, h, result, check)
	}
}

// TestIDs checks that a duplicate ID is a violation.
func TestIDs(t *testing.T) {
	t.Parallel()
	for id, want := range map[string]checker.Verdict{"7": checker.FAIL, "8": checker.OK} {
		h := &checker.History{Ops: []checker.Op{
			{ID: 1, Kind: checker.Generate, Found: true, Read: "7", Invoke: 1, Return: 2, Outcome: checker.Ok},
			{
				ID:      2,
				Client:  1,
				Kind:    checker.Generate,
				Found:   true,
				Read:    id,
				Invoke:  1,
				Return:  3,
				Outcome: checker.Ok,
			},
		}}
		r, err := ByName("ids").Check(h, "", checker.Options{})
		require.NoError(t, err)
		require.Equal(t, want, r.Verdict)
	}
}

// TestOffsetAnomalies follows the record "a" at offset 2 with one more operation.
func TestOffsetAnomalies(t *testing.T) {
	t.Parallel()
	send := func(offset, value string) checker.Op {
		return checker.Op{Kind: checker.Send, Value: value, Found: true, Read: offset}
	}
	for _, c := range []struct {
		anomaly string
		next    checker.Op
	}{
		{next: send("3", "b")},
		{anomaly: "non-increasing offset", next: send("1", "b")},
		{anomaly: "two records at one offset", next: send("2", "b")},
		{anomaly: "duplicate record", next: checker.Op{Kind: checker.Poll, Pairs: []checker.KV{{Key: "3", Value: "a"}}}},
	} {
		h := &checker.History{Ops: []checker.Op{send("0", "first"), send("2", "a"), c.next}}
		for i := range h.Ops {
			o := &h.Ops[i]
			o.ID, o.Outcome = i+1, checker.Ok
			o.Invoke, o.Return = world.Time(2*i+1), world.Time(2*i+2)
		}
		result, err := ByName("stream").Check(h, "", checker.Options{})
		require.NoError(t, err)
		if c.anomaly == "" {
			require.Empty(t, result.Violations)
			continue
		}
		require.Equal(t, checker.FAIL, result.Verdict, c.anomaly)
		require.Equal(t, c.anomaly, result.Violations[0].Anomaly)
		requireTrueCounterexamples(t, h, result, checkAs(ByName("stream"), ""))
	}
}
