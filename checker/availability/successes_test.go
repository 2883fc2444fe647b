package availability

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/world"
)

// successesOf judges groups of operations without a limit.
func successesOf(groups ...[]checker.Op) Result {
	h := &checker.History{Ops: slices.Concat(groups...)}
	return Check(Record{Histories: []History{{Ops: h}}, Repeats: true}, Promise{})
}

// repeated returns n equal operations.
func repeated(n int, kind checker.OpKind, outcome checker.Outcome, err string) []checker.Op {
	return slices.Repeat([]checker.Op{{Kind: kind, Outcome: outcome, Err: err}}, n)
}

func TestAlmostNothingSucceeded(t *testing.T) {
	t.Parallel()
	ok := func(n int, kind checker.OpKind) []checker.Op { return repeated(n, kind, checker.Ok, "") }
	failed := func(n int, kind checker.OpKind) []checker.Op { return repeated(n, kind, checker.Failed, "no table") }
	whole := func(kind checker.OpKind, outcome checker.Outcome) []checker.Op {
		return []checker.Op{{Kind: kind, Outcome: outcome, Items: []string{"a"}}}
	}
	const cause = ` succeeded; the others ended most often with "no table"`
	for name, c := range map[string]struct {
		ops  [][]checker.Op
		want string
	}{
		"too few attempts":      {ops: [][]checker.Op{failed(19, checker.Put), failed(19, checker.Get)}},
		"no write":              {ops: [][]checker.Op{failed(20, checker.Put), ok(500, checker.Get)}, want: "only 0 of 20 writes" + cause},
		"no read":               {ops: [][]checker.Op{ok(500, checker.Put), failed(20, checker.Get)}, want: "only 0 of 20 reads" + cause},
		"one in twenty":         {ops: [][]checker.Op{ok(5, checker.Put), failed(95, checker.Put)}},
		"fewer":                 {ops: [][]checker.Op{ok(5, checker.Put), failed(96, checker.Put)}, want: "only 5 of 101 writes" + cause},
		"many in any case":      {ops: [][]checker.Op{ok(1000, checker.Put), failed(50_000, checker.Put)}},
		"not quite":             {ops: [][]checker.Op{ok(999, checker.Put), failed(20_000, checker.Put)}, want: "only 999 of 20999 writes" + cause},
		"timeouts":              {ops: [][]checker.Op{repeated(20, checker.Add, checker.Unknown, "")}, want: "only 0 of 20 writes succeeded"},
		"contended lock":        {ops: [][]checker.Op{ok(1, checker.Acquire), failed(50, checker.Acquire)}},
		"empty queue and stack": {ops: [][]checker.Op{failed(50, checker.Dequeue), failed(50, checker.Pop)}},
		"mismatches":            {ops: [][]checker.Op{repeated(50, checker.CAS, checker.Failed, ""), repeated(50, checker.CAD, checker.Failed, "")}},
		"refused swaps":         {ops: [][]checker.Op{failed(20, checker.CAS)}, want: "only 0 of 20 writes" + cause},
		"unanswered swaps":      {ops: [][]checker.Op{repeated(20, checker.CAS, checker.Unknown, "")}, want: "only 0 of 20 writes succeeded"},
		"unanswered dequeues":   {ops: [][]checker.Op{repeated(20, checker.Dequeue, checker.Unknown, "")}, want: "only 0 of 20 reads succeeded"},
		"deletes store nothing": {
			ops:  [][]checker.Op{failed(20, checker.Put), ok(9, checker.Delete), ok(9, checker.CAD), ok(9, checker.Remove), ok(9, checker.Release)},
			want: "only 0 of 20 writes" + cause,
		},
		"final read of a set":    {ops: [][]checker.Op{ok(50, checker.Add), failed(50, checker.Get), whole(checker.Get, checker.Ok), ok(1, checker.Get)}},
		"final drain":            {ops: [][]checker.Op{failed(50, checker.Get), whole(checker.Drain, checker.Ok), failed(1, checker.Add)}},
		"writes follow the read": {[][]checker.Op{whole(checker.Get, checker.Ok), ok(1, checker.Add), failed(20, checker.Get)}, "only 1 of 21 reads" + cause},
		"no whole collection": {
			ops:  [][]checker.Op{failed(70, checker.Get), ok(1, checker.Get), whole(checker.Poll, checker.Ok), whole(checker.Get, checker.Unknown)},
			want: "only 2 of 73 reads" + cause,
		},
		"consumers are no writers": {
			ops:  [][]checker.Op{failed(20, checker.Send), ok(9, checker.Poll), ok(9, checker.Dequeue), ok(9, checker.Pop), ok(9, checker.Drain), ok(9, checker.Notify)},
			want: "only 0 of 20 writes" + cause,
		},
		"initial values are no writes": {
			ops:  [][]checker.Op{slices.Repeat([]checker.Op{checker.InitialPut("k", "v")}, 9), failed(20, checker.Put)},
			want: "only 0 of 20 writes" + cause,
		},
		"intended errors": {ops: [][]checker.Op{
			slices.Repeat([]checker.Op{{Kind: checker.Put, Outcome: checker.Unknown, ErrKind: checker.Unconfirmed}}, 50),
		}},
	} {
		if err := successesOf(c.ops...).Unexercised; c.want == "" {
			require.NoError(t, err, name)
		} else {
			require.EqualError(t, err, c.want, name)
		}
	}
}

func TestMostOperationsFailed(t *testing.T) {
	t.Parallel()
	half := slices.Concat(
		repeated(2, checker.Get, checker.Ok, ""),
		repeated(1, checker.Put, checker.Unknown, "timeout"),
		repeated(1, checker.Put, checker.Failed, "n1 is not the leader"),
	)
	require.Empty(t, successesOf(half).Warnings)
	require.Equal(t, MostFailed+`: 3 of 5, most often with "n1 is not the leader"`,
		successesOf(repeated(1, checker.Get, checker.Failed, "n2 is not the leader"), half).Warnings[0])
	require.Equal(t, "a", checker.MostFrequent([]string{"a", "b"}), "the first wins a tie")
}

func TestAmpleSuccessesCauseNoWarning(t *testing.T) {
	t.Parallel()
	warnings := func(succeeded, failed int) []string {
		rejections := repeated(failed, checker.Put, checker.Failed, "no leader")
		return successesOf(rejections, repeated(succeeded, checker.Put, checker.Ok, "")).Warnings
	}
	require.Empty(t, warnings(200, 800))
	require.NotEmpty(t, warnings(200, 801))
	require.NotEmpty(t, warnings(199, 200))
}

// parseRefusals returns a history of one object, with an operation for each word. A word is a kind, or
// "cas" followed by the expected and the new value, or "put" or "cad" followed by a value. A prefix gives the
// outcome: ! for Failed, ? for Unknown, and ~ for a mismatch. The suffix + makes an operation overlap the next.
func parseRefusals(text string) *checker.History {
	h := new(checker.History)
	for i, word := range strings.Fields(text) {
		o := checker.Op{Outcome: checker.Ok, Swapped: word[0] != '~', Invoke: world.Time(10 * i), Return: world.Time(10*i + 5)}
		if strings.HasSuffix(word, "+") {
			o.Return += 10
		}
		if word[0] == '!' {
			o.Outcome = checker.Failed
		} else if word[0] == '?' {
			o.Outcome = checker.Unknown
			o.Return = checker.Never
		}
		word = strings.Trim(word, "!?~+")
		o.Kind = checker.OpKind(strings.TrimRight(word, "0123456789"))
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
