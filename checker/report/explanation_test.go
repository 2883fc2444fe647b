package report

import (
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
)

// TestHeadlines checks that the headline of a failure names the anomaly if it is known.
func TestHeadlines(t *testing.T) {
	t.Parallel()
	put := func(value string, at int) checker.Op {
		return checker.Op{
			ID:      at,
			Client:  1,
			Kind:    checker.Put,
			Key:     "x",
			Value:   value,
			Invoke:  second * 1,
			Return:  second*1 + 5,
			Outcome: checker.Ok,
		}
	}
	one := put("1", 1)
	two := put("2", 2)
	two.Invoke = 2 * second
	two.Return = 2*second + 5
	get := checker.Op{
		ID:      3,
		Client:  2,
		Kind:    checker.Get,
		Key:     "x",
		Invoke:  3 * second,
		Return:  3*second + 5,
		Outcome: checker.Ok,
	}
	found := func(value string) checker.Op {
		o := get
		o.Found = true
		o.Read = value
		return o
	}
	for _, c := range []struct {
		ops  []checker.Op
		want string
	}{
		{
			ops: []checker.Op{one, two, found("1")},
			want: `Lost write or stale read: a get found x = "1", ` +
				`although put x = "2" had already been acknowledged`,
		},
		{
			ops: []checker.Op{one, get},
			want: "Lost write or stale read: a get found x absent, " +
				`although put x = "1" had already been acknowledged`,
		},
		{
			ops:  []checker.Op{one, found("3")},
			want: `Read from nowhere: c2's get found x = "3", but that value was never written to the key`,
		},
	} {
		h := &checker.History{Ops: c.ops}
		r := checker.Check(h, checker.Options{})
		require.Equal(t, checker.FAIL, r.Verdict)
		d := &Data{Verdict: checker.FAIL, Violations: r.Violations}
		require.Equal(t, c.want, headline(d)+": "+newExplanation(d).Observed, "%q", r.Reasons)
	}
	require.Equal(t, "One leader a term",
		headline(&Data{
			Verdict:    checker.FAIL,
			Violations: []checker.Violation{{Check: "one leader a term", Message: "two"}},
		}))
	require.Equal(t, genericFailure, headline(&Data{Verdict: checker.FAIL}))
}

// TestPassingHeadlines checks that the headline of a passing run claims only the checked
// properties.
func TestPassingHeadlines(t *testing.T) {
	t.Parallel()
	for want, d := range map[string]Data{
		"The history is linearizable and all invariants held.": {
			Linearizable: true, Checked: []checker.CheckCount{{Invariant: true, Times: 1}},
		},
		"The history is linearizable.": {
			Linearizable: true, Checked: []checker.CheckCount{{Times: 1}, {Invariant: true}},
		},
		"No violation was found.": {},
	} {
		d.Verdict = checker.OK
		require.Equal(t, want, headline(&d))
	}
}
