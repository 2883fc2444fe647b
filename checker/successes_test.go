package checker

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/world"
)

// successesOf counts groups of operations.
func successesOf(groups ...[]Op) *Successes {
	var s Successes
	s.AddHistory(&History{Ops: slices.Concat(groups...)})
	return &s
}

// repeated returns n equal operations.
func repeated(n int, kind OpKind, outcome Outcome, err string) []Op {
	return slices.Repeat([]Op{{Kind: kind, Outcome: outcome, Err: err}}, n)
}

func TestAlmostNothingSucceeded(t *testing.T) {
	t.Parallel()
	ok := func(n int, kind OpKind) []Op { return repeated(n, kind, Ok, "") }
	failed := func(n int, kind OpKind) []Op { return repeated(n, kind, Failed, "no table") }
	whole := func(kind OpKind, outcome Outcome) []Op {
		return []Op{{Kind: kind, Outcome: outcome, Items: []string{"a"}}}
	}
	const cause = ` succeeded; the others ended most often with "no table"`
	for name, c := range map[string]struct {
		ops  [][]Op
		want string
	}{
		"too few attempts":      {ops: [][]Op{failed(19, Put), failed(19, Get)}},
		"no write":              {ops: [][]Op{failed(20, Put), ok(500, Get)}, want: "only 0 of 20 writes" + cause},
		"no read":               {ops: [][]Op{ok(500, Put), failed(20, Get)}, want: "only 0 of 20 reads" + cause},
		"one in twenty":         {ops: [][]Op{ok(5, Put), failed(95, Put)}},
		"fewer":                 {ops: [][]Op{ok(5, Put), failed(96, Put)}, want: "only 5 of 101 writes" + cause},
		"many in any case":      {ops: [][]Op{ok(1000, Put), failed(50_000, Put)}},
		"not quite":             {ops: [][]Op{ok(999, Put), failed(20_000, Put)}, want: "only 999 of 20999 writes" + cause},
		"timeouts":              {ops: [][]Op{repeated(20, Add, Unknown, "")}, want: "only 0 of 20 writes succeeded"},
		"contended lock":        {ops: [][]Op{ok(1, Acquire), failed(50, Acquire)}},
		"empty queue and stack": {ops: [][]Op{failed(50, Dequeue), failed(50, Pop)}},
		"mismatches":            {ops: [][]Op{repeated(50, CAS, Failed, ""), repeated(50, CAD, Failed, "")}},
		"refused swaps":         {ops: [][]Op{failed(20, CAS)}, want: "only 0 of 20 writes" + cause},
		"unanswered swaps":      {ops: [][]Op{repeated(20, CAS, Unknown, "")}, want: "only 0 of 20 writes succeeded"},
		"unanswered dequeues":   {ops: [][]Op{repeated(20, Dequeue, Unknown, "")}, want: "only 0 of 20 reads succeeded"},
		"deletes store nothing": {
			ops:  [][]Op{failed(20, Put), ok(9, Delete), ok(9, CAD), ok(9, Remove), ok(9, Release)},
			want: "only 0 of 20 writes" + cause,
		},
		"final read of a set":    {ops: [][]Op{ok(50, Add), failed(50, Get), whole(Get, Ok), ok(1, Get)}},
		"final drain":            {ops: [][]Op{failed(50, Get), whole(Drain, Ok), failed(1, Add)}},
		"writes follow the read": {[][]Op{whole(Get, Ok), ok(1, Add), failed(20, Get)}, "only 1 of 21 reads" + cause},
		"no whole collection": {
			ops:  [][]Op{failed(70, Get), ok(1, Get), whole(Poll, Ok), whole(Get, Unknown)},
			want: "only 2 of 73 reads" + cause,
		},
		"consumers are no writers": {
			ops:  [][]Op{failed(20, Send), ok(9, Poll), ok(9, Dequeue), ok(9, Pop), ok(9, Drain), ok(9, Notify)},
			want: "only 0 of 20 writes" + cause,
		},
		"initial values are no writes": {
			ops:  [][]Op{slices.Repeat([]Op{InitialPut("k", "v")}, 9), failed(20, Put)},
			want: "only 0 of 20 writes" + cause,
		},
		"intended errors": {ops: [][]Op{
			repeated(50, Ack, Unknown, ErrUnconfirmed.Error()),
			repeated(50, Put, Failed, ErrClientCrashed.Error()),
			repeated(50, Put, Failed, "put: "+ErrWithheld.Error()),
		}},
	} {
		if err := successesOf(c.ops...).CheckEnough(); c.want == "" {
			require.NoError(t, err, name)
		} else {
			require.EqualError(t, err, c.want, name)
		}
	}
}

func TestMostOperationsFailed(t *testing.T) {
	t.Parallel()
	half := slices.Concat(
		repeated(2, Get, Ok, ""),
		repeated(1, Put, Unknown, "timeout"),
		repeated(1, Put, Failed, "n1 is not the leader"),
	)
	require.Empty(t, successesOf(half).Warning())
	require.Equal(t, MostFailed+`: 3 of 5, most often with "n1 is not the leader"`,
		successesOf(repeated(1, Get, Failed, "n2 is not the leader"), half).Warning())
	require.Equal(t, "a", MostFrequent([]string{"a", "b"}), "the first wins a tie")
}

// parseRefusals returns a history of one object, with an operation for each word. A word is a kind, or
// "cas" followed by the expected and the new value, or "put" or "cad" followed by a value. A prefix gives the
// outcome: ! for Failed, ? for Unknown, and ~ for a mismatch. The suffix + makes an operation overlap the next.
func parseRefusals(text string) *History {
	h := new(History)
	for i, word := range strings.Fields(text) {
		o := Op{Outcome: Ok, Swapped: word[0] != '~', Invoke: world.Time(10 * i), Return: world.Time(10*i + 5)}
		if strings.HasSuffix(word, "+") {
			o.Return += 10
		}
		if word[0] == '!' {
			o.Outcome = Failed
		} else if word[0] == '?' {
			o.Outcome = Unknown
			o.Return = Never
		}
		word = strings.Trim(word, "!?~+")
		o.Kind = OpKind(strings.TrimRight(word, "0123456789"))
		if values := word[len(o.Kind):]; values != "" {
			o.Expect = new(values[:1])
			o.Value = values[len(values)-1:]
		}
		h.Ops = append(h.Ops, o)
	}
	return h
}

func TestWhichRefusalsAreExplained(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]int{
		"!acquire ?acquire":                 0,
		"acquire !acquire ?acquire":         2,
		"acquire release !acquire":          0,
		"acquire !release !acquire":         1,
		"acquire release+ !acquire":         1,
		"!acquire+ acquire":                 1,
		"!acquire acquire":                  0,
		"?acquire acquire":                  0,
		"!acquire+ get":                     0,
		"!acquire+ ?release":                0,
		"!acquire+ acquire release acquire": 1,
		"!dequeue !pop ?pop":                2,
		"enqueue !dequeue":                  0,
		"push !pop":                         0,
		"?enqueue !dequeue":                 1,
		"enqueue dequeue !dequeue":          1,
		"push ?pop !pop":                    1,
		"enqueue enqueue dequeue !dequeue":  0,
		"enqueue drain !dequeue":            1,
		"!cas12 !cad1":                      2,
		"put1 !cas12 !cad1":                 0,
		"put1 !cas23 !cad2 !cas":            3,
		"put1 cas12 !cas13":                 1,
		"put1 ~cas32 !cas13":                0,
		"put1 delete !cas12":                1,
		"put1 cad1 !cas12":                  1,
		"put1 ~cad2 !cas12":                 0,
		"put1 get !cas12":                   0,
		"put1 ?cas23":                       0,
	} {
		n := 0
		for _, explained := range explainedRefusals(parseRefusals(text)) {
			if explained {
				n++
			}
		}
		require.Equal(t, want, n, text)
	}
}
