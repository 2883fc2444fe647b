package checker

import (
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/checker/anomaly"
	"ordeal/world"
)

// ms returns the time n milliseconds after the start.
func ms(n int) world.Time { return world.Time(n) * world.Time(time.Millisecond) }

// opAt returns o as a 1 ms operation of client on key x, invoked at from milliseconds. The optional
// arguments give the origin of the response: store, region, term, index and epoch version.
func opAt(client, from int, o Op, where ...uint64) Op {
	o.Client = client
	o.Key = "x"
	o.Invoke = ms(from)
	o.Return = ms(from + 1)
	if o.Outcome == "" {
		o.Outcome = Ok
	}
	for i, to := range []*uint64{&o.Store, &o.Region, &o.Term, &o.ApplyIndex, &o.Epoch.Version} {
		if i < len(where) {
			*to = where[i]
		}
	}
	return o
}

func put(v string) Op   { return Op{Kind: Put, Value: v} }
func getOp(v string) Op { return Op{Kind: Get, Found: v != "", Read: v} }
func casOp(from, to string) Op {
	return Op{Kind: CAS, Expect: &from, Value: to, Swapped: true}
}

var deleteOp = Op{Kind: Delete}

// TestDiagnosis checks the anomaly, headline and violated guarantee reported for histories with one
// violation each. Client 9 always has the wrong response.
func TestDiagnosis(t *testing.T) {
	t.Parallel()
	failed := put("7")
	failed.Outcome = Failed
	refused := Op{Kind: CAS, Expect: casOp("1", "2").Expect, Value: "2", Found: true, Read: "1"}
	for _, c := range []struct {
		name, headline, guarantee string
		ops                       []Op
	}{
		{
			name:      "read from a deposed leader",
			headline:  `Stale read: a get at s4 found x = "1", although s2 had already acknowledged delete x`,
			guarantee: leaderReads,
			ops: []Op{
				opAt(1, 0, put("1"), 4, 7, 5, 10), opAt(2, 2, deleteOp, 2, 7, 6, 12),
				opAt(9, 4, getOp("1"), 4, 7, 5, 11), opAt(3, 6, getOp(""), 2, 7, 6, 13),
			},
		},
		{
			name:      "read from a follower",
			headline:  `Stale read: a get at s3 found x = "1", although s2 had already acknowledged put x = "2"`,
			guarantee: followerReads,
			ops: []Op{
				opAt(1, 0, put("1"), 2, 7, 5, 10), opAt(2, 2, put("2"), 2, 7, 5, 12),
				opAt(9, 4, getOp("1"), 3, 7, 5, 10),
			},
		},
		{
			name:      "stale response between fresh ones",
			headline:  `Stale read: a get at s4 found x = "1", although s2 had already acknowledged put x = "2"`,
			guarantee: leaderReads,
			ops: []Op{
				opAt(1, 0, put("1"), 4, 7, 5, 10), opAt(2, 2, put("2"), 2, 7, 6, 12),
				opAt(3, 4, getOp("2"), 2, 7, 6, 12), opAt(9, 6, getOp("1"), 4, 7, 5, 10),
				opAt(4, 8, getOp("2"), 2, 7, 6, 13),
			},
		},
		{
			name:      "read from the former region",
			headline:  `Stale read: a get at s1 found x = "1", although s2 had already acknowledged put x = "2"`,
			guarantee: regionHandover,
			ops: []Op{
				opAt(1, 0, put("1"), 1, 7, 5, 10, 1), opAt(2, 2, put("2"), 2, 8, 6, 6, 2),
				opAt(9, 4, getOp("1"), 1, 7, 5, 11, 1),
			},
		},
		{
			name:      "lost write",
			headline:  `Lost write: a get at s3 found x = "1", although s2 had already acknowledged put x = "2"`,
			guarantee: durability,
			ops: []Op{
				opAt(1, 0, put("1"), 2, 7, 5, 10), opAt(2, 2, put("2"), 2, 7, 5, 12),
				opAt(9, 4, getOp("1"), 3, 7, 5, 14), opAt(9, 6, getOp("1"), 2, 7, 6, 15),
			},
		},
		{
			name:      "no other node has been asked for the write that a later position lacks",
			headline:  `Lost write or stale read: a get at s3 found x = "1", although s2 had already acknowledged put x = "2"`,
			guarantee: linearizability,
			ops: []Op{
				opAt(1, 0, put("1"), 2, 7, 5, 10), opAt(2, 2, put("2"), 2, 7, 5, 12),
				opAt(9, 4, getOp("1"), 3, 7, 5, 14), opAt(9, 6, getOp("1"), 3, 7, 5, 15),
			},
		},
		{
			name:      "another node still returns the write that a later position lacks",
			headline:  `Stale read: a get at s3 found x = "1", although s2 had already acknowledged put x = "2"`,
			guarantee: linearizability,
			ops: []Op{
				opAt(1, 0, put("1"), 2, 7, 5, 10), opAt(2, 2, put("2"), 2, 7, 5, 12),
				opAt(9, 4, getOp("1"), 3, 7, 5, 14), opAt(4, 6, getOp("2"), 2, 7, 5, 14),
			},
		},
		{
			name:      "another node still returns the deletion that a later position lacks",
			headline:  `Stale read: a get at s3 found x = "1", although s2 had already acknowledged delete x`,
			guarantee: linearizability,
			ops: []Op{
				opAt(1, 0, put("1"), 2, 7, 5, 10), opAt(2, 2, deleteOp, 2, 7, 5, 12),
				opAt(9, 4, getOp("1"), 3, 7, 5, 14), opAt(4, 6, getOp(""), 2, 7, 5, 14),
			},
		},
		{
			name: "the write that a later position lacks is overwritten before it is read again",
			headline: `Lost write or stale read: a get at s3 found x = "1", ` +
				`although s2 had already acknowledged put x = "2"`,
			guarantee: linearizability,
			ops: []Op{
				opAt(1, 0, put("1"), 2, 7, 5, 10), opAt(2, 2, put("2"), 2, 7, 5, 12),
				opAt(9, 4, getOp("1"), 3, 7, 5, 14), opAt(4, 6, put("3"), 2, 7, 5, 15),
			},
		},
		{
			name:      "a swap builds on the state that lacks the write",
			headline:  `Lost write: a get at s3 found x = "1", although s2 had already acknowledged put x = "2"`,
			guarantee: durability,
			ops: []Op{
				opAt(1, 0, put("1"), 2, 7, 5, 10), opAt(2, 2, put("2"), 2, 7, 5, 12),
				opAt(9, 4, getOp("1"), 3, 7, 5, 14), opAt(4, 6, casOp("1", "3"), 3, 7, 5, 15),
			},
		},
		{
			name:      "resurrected value",
			headline:  `Resurrected value: a get at s3 found x = "1", although s2 had already acknowledged delete x`,
			guarantee: durability,
			ops: []Op{
				opAt(1, 0, put("1"), 2, 7, 5, 10), opAt(2, 2, deleteOp, 2, 7, 5, 12),
				opAt(9, 4, getOp("1"), 3, 7, 5, 14), opAt(9, 6, getOp("1"), 2, 7, 6, 15),
			},
		},
		{
			name:      "read of a failed write",
			headline:  `Aborted read: c9's get found x = "7", although c1's put x = "7" failed`,
			guarantee: atMostOnce,
			ops:       []Op{opAt(1, 0, failed), opAt(9, 2, getOp("7"), 3, 7, 5, 14)},
		},
		{
			name:      "read of a failed delete",
			headline:  "Aborted read: c9's get found x absent, although c1's delete x failed",
			guarantee: atMostOnce,
			ops: []Op{
				opAt(2, 0, put("1"), 2, 7, 5, 10),
				opAt(1, 2, Op{Kind: Delete, Outcome: Failed}), opAt(9, 4, getOp(""), 3, 7, 5, 14),
			},
		},
		{
			name:      "value never written",
			headline:  `Read from nowhere: c9's get found x = "5", but that value was never written to the key`,
			guarantee: durability,
			ops:       []Op{opAt(1, 0, put("1"), 2, 7, 5, 10), opAt(9, 2, getOp("5"), 3, 7, 5, 14)},
		},
		{
			name: "two swaps replace one value",
			headline: `Lost update: c9's cas x from "1" to "3" was acknowledged, ` +
				`and c2's cas x from "1" to "2" was acknowledged: both replaced x = "1", which was written once`,
			guarantee: atomicCompare,
			ops: []Op{
				opAt(1, 0, put("1"), 2, 7, 5, 10), opAt(2, 2, casOp("1", "2"), 2, 7, 5, 12),
				opAt(9, 4, casOp("1", "3"), 2, 7, 5, 14),
			},
		},
		{
			name: "refusal despite a match",
			headline: `Wrong refusal: c9's cas found x = "1", but that is the expected value, ` +
				`so the swap should have succeeded`,
			guarantee: atomicCompare,
			ops:       []Op{opAt(1, 0, put("1"), 2, 7, 5, 10), opAt(9, 4, refused, 2, 7, 5, 14)},
		},

		{
			name:      "scan omits a key",
			headline:  `Incomplete scan: a scan found x absent, although s2 had already acknowledged put x = "1"`,
			guarantee: completeScans,
			ops: []Op{
				opAt(1, 0, put("1"), 2, 7, 5, 10), opAt(9, 4, Op{Kind: Scan, Start: "a"}),
				opAt(2, 6, getOp("1"), 2, 7, 5, 10),
			},
		},

		{
			name:      "no log positions, newer value still observed",
			headline:  `Stale read: a get found x = "1", although put x = "2" had already been acknowledged`,
			guarantee: linearizability,
			ops:       []Op{opAt(1, 0, put("1")), opAt(2, 2, put("2")), opAt(9, 4, getOp("1")), opAt(4, 6, getOp("2"))},
		},
		{
			name:      "newer value observed concurrently, then overwritten",
			headline:  `Stale read: a get found x = "1", although put x = "2" had already been acknowledged`,
			guarantee: linearizability,
			ops: []Op{
				opAt(1, 0, put("1")), opAt(2, 2, put("2")), opAt(9, 4, getOp("1")), opAt(4, 4, getOp("2")),
				opAt(2, 6, put("3")),
			},
		},
		{
			name: "newer value overwritten before it is read",
			headline: `Lost write or stale read: a get found x = "1", ` +
				`although put x = "2" had already been acknowledged`,
			guarantee: linearizability,
			ops: []Op{
				opAt(1, 0, put("1")), opAt(2, 2, put("2")), opAt(9, 4, getOp("1")), opAt(2, 6, put("3")),
				opAt(4, 8, getOp("3")),
			},
		},
		{
			name: "older value persists until it is overwritten",
			headline: `Lost write or stale read: a get found x = "1", ` +
				`although put x = "2" had already been acknowledged`,
			guarantee: linearizability,
			ops: []Op{
				opAt(1, 0, put("1")), opAt(2, 2, put("2")), opAt(9, 4, getOp("1")), opAt(4, 6, getOp("1")),
				opAt(2, 8, put("3")), opAt(4, 10, getOp("3")),
			},
		},
		{
			name:      "older value persists, then the newer one appears",
			headline:  `Stale read: a get found x = "1", although put x = "2" had already been acknowledged`,
			guarantee: linearizability,
			ops: []Op{
				opAt(1, 0, put("1")), opAt(2, 2, put("2")), opAt(9, 4, getOp("1")), opAt(4, 6, getOp("1")),
				opAt(4, 8, getOp("2")),
			},
		},
		{
			name: "a second delete explains the later absence",
			headline: `Lost write or stale read: a get found x = "1", ` +
				`although delete x had already been acknowledged`,
			guarantee: linearizability,
			ops: []Op{
				opAt(1, 0, put("1")), opAt(2, 2, deleteOp), opAt(9, 4, getOp("1")), opAt(2, 6, deleteOp),
				opAt(4, 8, getOp("")),
			},
		},
		{
			name:      "one of two concurrent writes still observed",
			headline:  `Stale read: a get found x = "1", although put x = "2" had already been acknowledged`,
			guarantee: linearizability,
			ops: []Op{
				opAt(1, 0, put("1")), opAt(2, 2, put("2")), opAt(3, 2, put("3")), opAt(9, 4, getOp("1")),
				opAt(4, 6, getOp("3")),
			},
		},
		{
			name: "a swap replaces the old value",
			headline: `Lost write: a cas found x = "1", although put x = "2" had already been acknowledged; ` +
				"or else the cas has ignored its condition",
			guarantee: linearizability,
			ops: []Op{
				opAt(1, 0, put("1")), opAt(2, 2, put("2")), opAt(9, 4, casOp("1", "3")),
				opAt(4, 6, getOp("3")),
			},
		},
		{
			name: "an indeterminate delete cannot explain the absence",
			headline: `Lost write or stale read: a get found x absent, ` +
				`although put x = "1" had already been acknowledged`,
			guarantee: linearizability,
			ops: []Op{
				opAt(2, 0, Op{Kind: CAD, Expect: new("0"), Outcome: Unknown}), opAt(1, 2, put("1")),
				opAt(9, 4, getOp("")),
			},
		},
		{
			name: "no log positions, value never observed again",
			headline: `Lost write or stale read: a get found x absent, ` +
				`although put x = "1" had already been acknowledged`,
			guarantee: linearizability,
			ops:       []Op{opAt(1, 0, put("1")), opAt(9, 4, getOp("")), opAt(4, 6, getOp(""))},
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			h := &History{Ops: c.ops}
			for i := range h.Ops {
				h.Ops[i].ID = i + 1
			}
			r := Check(h, Options{})
			require.Equal(t, FAIL, r.Verdict)
			v := r.Violations[0]
			require.Equal(t, c.headline, v.Headline, v.Message)
			require.Equal(t, c.guarantee, v.Guarantee)
			require.Equal(t, 9, h.Ops[v.Wrong-1].Client, "client with the wrong response")
			require.NotEmpty(t, v.Events)
			for _, e := range v.Events {
				require.True(t, slices.ContainsFunc(v.Ops, func(o Op) bool { return o.Return == e.At }),
					"%s is not shown", e)
			}
		})
	}
}

// TestMissingElement checks that an element that a read lacks is lost only if no later read has it,
// and a read has a later element.
func TestMissingElement(t *testing.T) {
	t.Parallel()
	for want, later := range map[string][]string{
		"Stale read":               {"1", "2"},
		"Lost write":               {"1", "3"},
		"Lost write or stale read": {"1"},
	} {
		h := &History{Ops: []Op{
			opAt(1, 0, Op{Kind: Append, Value: "1"}), opAt(2, 2, Op{Kind: Append, Value: "2"}),
			opAt(9, 4, Op{Kind: Get, Items: []string{"1"}}), opAt(3, 6, Op{Kind: Append, Value: "3"}),
			opAt(4, 7, Op{Kind: Get, Items: later}),
		}}
		for i := range h.Ops {
			h.Ops[i].ID = i + 1
		}
		v := Violation{Key: "x", Ops: slices.Clone(h.Ops[1:3])}
		Explain(&v, h, Options{})
		require.Equal(t, want+`: a get found x without "2", although append "2" to x had already been acknowledged`,
			v.Headline)
		require.Equal(t, []string{`a result with "2"`}, v.Legal)
	}
}

// TestMissingIncrement checks that a short read of a counter is called stale only if later operations
// rule out a lost increment.
func TestMissingIncrement(t *testing.T) {
	t.Parallel()
	increment := Op{Kind: Increment, Value: "1"}
	read := func(value string) Op { return Op{Kind: Get, Found: true, Read: value} }
	unknown := opAt(2, 4, increment)
	unknown.Outcome = Unknown
	failedRead := func(at int) Op {
		o := opAt(4, at, Op{Kind: Get})
		o.Outcome = Failed
		return o
	}
	const healed = 60_000
	finalReads := Options{FinalReadsStart: opAt(1, healed, increment).Invoke}
	for name, c := range map[string]struct {
		later []Op
		opts  Options
		want  string
	}{
		"counted later":      {later: []Op{opAt(3, 4, read("1"))}, want: "Stale read"},
		"never read":         {want: "Lost write or stale read"},
		"lost":               {later: []Op{opAt(2, 4, increment), opAt(3, 6, read("1"))}, want: "Lost write: .*absent"},
		"perhaps lost":       {later: []Op{unknown, opAt(3, 6, read("1"))}, want: "Lost write or stale read"},
		"lost afterwards":    {later: []Op{opAt(2, 4, read("1")), opAt(3, 6, read("0"))}, want: `Lost write: .*"0".* at least 1$`},
		"final read retried": {later: []Op{opAt(2, 4, read("1")), failedRead(6), opAt(3, 8, read("0"))}, want: "Lost write: "},
		"no final read": {
			later: []Op{opAt(2, 4, read("1")), opAt(3, 6, read("0"))},
			opts:  Options{FinalReadsStart: Never},
			want:  "Stale read",
		},
		"long lag before a permanent outage": {
			later: []Op{opAt(2, 4, read("1")), opAt(3, 5000, read("0")), failedRead(healed)},
			opts:  finalReads,
			want:  "Stale read",
		},
		"one node is down": {
			later: []Op{opAt(2, 4, read("1")), opAt(3, healed, read("0")), failedRead(healed + 2)},
			opts:  finalReads,
			want:  "Lost write: ",
		},
		"increment just before the final reads": {
			later: []Op{opAt(2, 4, read("1")), opAt(2, healed-2, increment), opAt(3, healed, read("1")), failedRead(healed + 2)},
			opts:  finalReads,
			want:  "Lost write: ",
		},
	} {
		h := &History{Ops: append([]Op{opAt(1, 0, increment), opAt(9, 2, Op{Kind: Get})}, c.later...)}
		for i := range h.Ops {
			h.Ops[i].ID = i + 1
		}
		v := Violation{Key: "x", Ops: slices.Clone(h.Ops[:2])}
		Explain(&v, h, c.opts)
		require.Regexp(t, "^"+c.want, v.Headline, name)
	}
}

// TestShortReadBeforeInvalidCount checks that a later response that is no number is not taken for a count.
func TestShortReadBeforeInvalidCount(t *testing.T) {
	t.Parallel()
	h := &History{Ops: []Op{
		opAt(1, 0, Op{Kind: Increment, Value: "1"}),
		opAt(2, 2, Op{Kind: Get, Found: true, Read: "1"}),
		opAt(3, 4, Op{Kind: Get, Found: true, Read: "0"}),
		opAt(3, 6, Op{Kind: Get, Found: true, Read: "many"}),
	}}
	h.Ops[0].Outcome = Unknown
	for i := range h.Ops {
		h.Ops[i].ID = i + 1
	}
	v := Violation{Key: "x", Ops: slices.Clone(h.Ops[:3])}
	Explain(&v, h, Options{})
	require.Regexp(t, "^Lost write or stale read", v.Headline)
}

// TestMissingIncrementAfterUnknownOne checks a read that equals the sum of the acknowledged
// increments, but lacks one of them because an increment of unknown outcome has taken effect.
func TestMissingIncrementAfterUnknownOne(t *testing.T) {
	t.Parallel()
	h := &History{Ops: []Op{
		opAt(1, 0, Op{Kind: Increment, Value: "1", Outcome: Unknown}),
		opAt(2, 2, Op{Kind: Get, Found: true, Read: "1"}),
		opAt(3, 4, Op{Kind: Increment, Value: "1"}),
		opAt(4, 6, Op{Kind: Get, Found: true, Read: "1"}),
		opAt(5, 8, Op{Kind: Get, Found: true, Read: "2"}),
	}}
	for i := range h.Ops {
		h.Ops[i].ID = i + 1
	}
	v := Violation{Key: "x", Ops: slices.Clone(h.Ops[:4])}
	Explain(&v, h, Options{})
	require.Regexp(t, "^Stale read", v.Headline)
}

// TestReadsThatGoBack checks the diagnosis of a read that lacks what only an earlier read has shown,
// because the write's outcome is unknown.
func TestReadsThatGoBack(t *testing.T) {
	t.Parallel()
	list := func(items ...string) Op { return Op{Kind: Get, Items: items} }
	for name, c := range map[string]struct {
		write, newer, older Op
	}{
		"list":    {write: Op{Kind: Append, Value: "1"}, newer: list("1"), older: list()},
		"counter": {write: Op{Kind: Increment, Value: "1"}, newer: getOp("1"), older: getOp("0")},
	} {
		c.write.Outcome = Unknown
		h := &History{Ops: []Op{opAt(1, 0, c.write), opAt(2, 2, c.newer), opAt(9, 4, c.older), opAt(3, 6, c.newer)}}
		for i := range h.Ops {
			h.Ops[i].ID = i + 1
		}
		for n, want := range map[int]string{3: anomaly.LostOrStale, 4: anomaly.StaleRead} {
			v := Violation{Key: "x", Ops: slices.Clone(h.Ops[:3])}
			Explain(&v, &History{Ops: h.Ops[:n]}, Options{})
			require.Equal(t, want, v.Anomaly, name)
			require.Contains(t, v.Headline, "although a get had already", name)
		}
	}
}

// TestReadsThatDisagreeOnConcurrentWrites checks that such reads get a diagnosis that a documented
// stale read can explain, unless a write may still have been in progress.
func TestReadsThatDisagreeOnConcurrentWrites(t *testing.T) {
	t.Parallel()
	h := &History{Ops: []Op{
		opAt(1, 0, put("1")), opAt(2, 0, put("2")), opAt(3, 4, getOp("2")), opAt(4, 4, getOp("1")),
		opAt(3, 8, getOp("2")),
	}}
	for i := range h.Ops {
		h.Ops[i].ID = i + 1
	}
	v := Violation{Key: "x", Ops: slices.Clone(h.Ops[:4])}
	Explain(&v, h, Options{})
	require.Equal(t, anomaly.LostOrStale, v.Anomaly)
	require.Contains(t, v.Headline, `a get found x = "1"`)
	require.Equal(t, 4, h.Ops[v.Wrong-1].Client)

	// A read may overlap the write that it observes.
	h.Ops[2].Invoke = h.Ops[0].Return + 1
	h.Ops[1].Return = h.Ops[0].Return + 2
	v = Violation{Key: "x", Ops: slices.Clone(h.Ops[:4])}
	Explain(&v, h, Options{})
	require.Equal(t, anomaly.LostOrStale, v.Anomaly)

	h.Ops[1].Outcome = Unknown
	v = Violation{Key: "x", Ops: slices.Clone(h.Ops[:4])}
	Explain(&v, h, Options{})
	require.Equal(t, anomaly.Contradiction, v.Anomaly)
}

// TestLaggingReadsAreNamedStale checks random histories of a register whose writes overlap and
// are linearizable, and whose reads lag. A rule for stale reads must be able to explain them.
func TestLaggingReadsAreNamedStale(t *testing.T) {
	t.Parallel()
	const (
		histories = 300
		length    = 30
		lagMax    = 6  // in operations
		spacing   = 10 // milliseconds between the effects of two operations
		delayMax  = 25 // milliseconds of a request or a response in transit
	)
	failed := 0
	for seed := range uint64(histories) {
		random := rand.New(rand.NewPCG(seed, 0))
		states := []string{""}
		var h History
		for i := 1; i <= length; i++ {
			current := states[len(states)-1]
			o := getOp(states[max(0, len(states)-1-random.IntN(lagMax))])
			if random.IntN(2) == 0 {
				o = put(strconv.Itoa(i))
				if current != "" && random.IntN(2) == 0 {
					o = casOp(current, o.Value)
				}
				current = o.Value
			}
			states = append(states, current)

			effect := delayMax + i*spacing
			o = opAt(i, effect-random.IntN(delayMax), o)
			o.Return = ms(effect + 1 + random.IntN(delayMax))
			o.ID = i
			h.Ops = append(h.Ops, o)
		}
		for _, v := range Check(&h, Options{}).Violations {
			failed++
			require.Contains(t, []string{anomaly.StaleRead, anomaly.LostOrStale}, v.Anomaly, "seed %d: %s", seed, v.Message)
		}
	}
	require.Greater(t, failed, histories/2)
}

// TestLateReadIsBlamed checks which read is blamed, and for missing which write, if only the conditions of
// swaps put the writes in order.
func TestLateReadIsBlamed(t *testing.T) {
	t.Parallel()
	during := func(from, to int, o Op) Op {
		o = opAt(0, from, o)
		o.Return = ms(to)
		return o
	}
	for headline, ops := range map[string][]Op{
		`a get found x = "2", although put x = "1" had already been acknowledged`: {
			during(0, 4, put("2")), during(0, 5, put("1")), during(6, 20, casOp("1", "3")),
			during(7, 8, getOp("2")), during(10, 11, getOp("3")),
		},
		`a get found x = "3", although put x = "4" had already been acknowledged`: {
			during(0, 1, put("1")), during(2, 10, casOp("1", "2")), during(2, 8, casOp("2", "3")),
			during(2, 6, put("4")), during(12, 13, getOp("3")),
		},
	} {
		for i := range ops {
			ops[i].ID = i + 1
			ops[i].Client = i + 1
		}
		require.Equal(t, "Lost write or stale read: "+headline, Check(&History{Ops: ops}, Options{}).Violations[0].Headline)
	}
}

// TestStaleReadDoesNotProveALoss checks a swap that builds on another value than a read has returned. That
// shows a lost write only if the value of the read is certainly the newer one.
func TestStaleReadDoesNotProveALoss(t *testing.T) {
	t.Parallel()
	timedOut := Op{Kind: Put, Value: "2", Outcome: Unknown}
	for want, second := range map[string]Op{
		anomaly.LostOrStale: opAt(2, 0, timedOut),
		anomaly.LostWrite:   opAt(2, 2, timedOut),
	} {
		h := &History{Ops: []Op{opAt(1, 0, put("1")), second, opAt(3, 4, getOp("2")), opAt(4, 6, casOp("1", "3"))}}
		for i := range h.Ops {
			h.Ops[i].ID = i + 1
		}
		require.Equal(t, want, Check(h, Options{}).Violations[0].Anomaly)
	}
}

// TestImpossibleSwapsAreNotStaleReads checks that a lagging replica does not explain swaps that have
// no order, even if only reads show that they took effect.
func TestImpossibleSwapsAreNotStaleReads(t *testing.T) {
	t.Parallel()
	timedOut := func(from, to string) Op { return Op{Kind: CAS, Expect: &from, Value: to, Outcome: Unknown} }
	h := &History{Ops: []Op{
		opAt(1, 0, put("1")), opAt(2, 2, timedOut("1", "2")), opAt(3, 2, timedOut("1", "3")),
		opAt(4, 6, getOp("2")), opAt(5, 8, getOp("3")),
	}}
	for i := range h.Ops {
		h.Ops[i].ID = i + 1
	}
	require.Equal(t, anomaly.Contradiction, Check(h, Options{}).Violations[0].Anomaly)
}

// TestReadsThatMissAWriteAfterATimeout checks histories in which only reads show when a write with an
// unknown outcome took effect.
func TestReadsThatMissAWriteAfterATimeout(t *testing.T) {
	t.Parallel()
	timedOut := func(o Op) Op {
		o.Outcome = Unknown
		return o
	}
	absent := Op{Kind: Get, Key: "x", Outcome: Ok}
	overlapping := opAt(2, 4, put("2"))
	overlapping.Return = opAt(2, 8, put("2")).Return
	for name, test := range map[string]struct {
		ops   []Op
		wrong int
	}{
		"delete": {wrong: 5, ops: []Op{
			opAt(1, 0, put("1")), timedOut(opAt(2, 4, Op{Kind: Delete, Key: "x"})), opAt(3, 8, absent),
			opAt(1, 12, put("2")), opAt(3, 16, absent),
		}},
		"put": {wrong: 4, ops: []Op{
			timedOut(opAt(1, 0, put("1"))), overlapping, opAt(3, 5, getOp("1")),
			opAt(2, 12, getOp("2")), opAt(3, 13, getOp("1")),
		}},
	} {
		h := &History{Ops: test.ops}
		for i := range h.Ops {
			h.Ops[i].ID = i + 1
		}
		v := Violation{Key: "x", Ops: slices.Clone(h.Ops)}
		Explain(&v, h, Options{})
		require.Equal(t, anomaly.LostOrStale, v.Anomaly, name)
		require.Equal(t, test.wrong, v.Wrong, name)
	}
}

// TestPersists checks how long a write that may have been lost is reported to stay missing.
func TestPersists(t *testing.T) {
	t.Parallel()
	for want, later := range map[time.Duration][]Op{
		0:                     {opAt(3, 6, put("3")), opAt(3, 8, getOp("3"))},
		50 * time.Millisecond: {opAt(3, 54, getOp("1"))},
	} {
		h := &History{Ops: append([]Op{opAt(1, 0, put("1")), opAt(2, 2, put("2")), opAt(9, 4, getOp("1"))}, later...)}
		for i := range h.Ops {
			h.Ops[i].ID = i + 1
		}
		v := Violation{Key: "x", Ops: slices.Clone(h.Ops[:3])}
		Explain(&v, h, Options{})
		require.Equal(t, anomaly.LostOrStale, v.Anomaly)
		require.Equal(t, want, v.Persists)
	}
}

// TestBlindRefusalIsNamed checks the diagnosis of refusals that do not return the current value.
func TestBlindRefusalIsNamed(t *testing.T) {
	t.Parallel()
	refusal := func(expect string) Op { return Op{Kind: CAS, Expect: &expect, Value: "9" + expect, ReadUnknown: true} }
	swap := func(expect, value string) Op { return Op{Kind: CAS, Expect: &expect, Value: value, Swapped: true} }
	lasting := opAt(2, 2, swap("4", "5"))
	lasting.Return = ms(20)
	for name, c := range map[string]struct {
		ops  []Op
		want string
	}{
		"after a swap, whose condition the counterexample omits": {
			[]Op{
				opAt(1, 0, put("1")), opAt(1, 2, swap("1", "2")), opAt(9, 4, refusal("2")),
				opAt(2, 6, Op{Kind: Get, Found: true, Read: "2"}),
			},
			anomaly.WrongRefusal,
		},
		"during a swap, whose value is written later": {
			[]Op{opAt(1, 0, put("1")), opAt(9, 2, refusal("1")), lasting, opAt(3, 6, put("4"))},
			anomaly.WrongRefusal,
		},
		"after a put": {[]Op{opAt(1, 0, put("1")), opAt(9, 2, refusal("1"))}, anomaly.WrongRefusal},
		"absent key":  {[]Op{opAt(9, 2, Op{Kind: CAS, Value: "9", ReadUnknown: true})}, anomaly.WrongRefusal},
		"either of two": {
			[]Op{opAt(1, 0, put("1")), opAt(2, 0, put("2")), opAt(8, 2, refusal("1")), opAt(9, 4, refusal("2"))},
			anomaly.Contradiction,
		},
	} {
		for i := range c.ops {
			c.ops[i].ID = i + 1
		}
		require.Equal(t, c.want, Check(&History{Ops: c.ops}, Options{}).Violations[0].Anomaly, name)
	}
}

// TestIrrelevantConditionIsNotBlamed checks that a correct swap is not blamed because the counterexample
// omits the write of its expected value.
func TestIrrelevantConditionIsNotBlamed(t *testing.T) {
	t.Parallel()
	ops := []Op{opAt(1, 0, put("0"))}
	for i := range 2 * shrinkWholeMax {
		ops = append(ops, opAt(2, 2*i+2, casOp(strconv.Itoa(i), strconv.Itoa(i+1))))
	}
	ops = append(ops, opAt(9, 2*len(ops), getOp("0")))
	for i := range ops {
		ops[i].ID = i + 1
	}
	result := Check(&History{Ops: ops}, Options{})
	require.Len(t, result.Violations, 1)
	v := result.Violations[0]
	require.Contains(t, v.Notes, droppedConditionNote)
	require.Equal(t, ops[len(ops)-1].ID, v.Wrong)
}
