package objects

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/anishathalye/porcupine"
	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/internal/testutil"
	"ordeal/world"
)

var (
	histories = flag.Int("histories", testutil.Seeds(800, 30_000),
		"`number` of random histories to check for each kind of object")
	historiesSeed = flag.Uint64("histories.seed", 5, "`seed` of random histories")
)

// refAccounts are the accounts of the reference bank.
var refAccounts = []string{"a", "b", "c"}

// refStep is an independent model of each object, for porcupine. Its state is a space-separated
// list of words, oldest first.
func refStep(name string, state string, o checker.Op) (string, bool) {
	has := strings.Fields(state)
	unknown := o.Outcome == checker.Unknown
	switch o.Kind {
	case checker.Acquire:
		limit := map[string]int{"mutex": 1, "semaphore": 2}[name]
		return state + " p", len(has) < limit
	case checker.Release:
		return strings.TrimPrefix(state, " p"), len(has) > 0
	case checker.Enqueue, checker.Push:
		return state + " " + o.Value, true
	case checker.Dequeue, checker.Pop:
		if !o.Found && !unknown || len(has) == 0 {
			return state, len(has) == 0 && !o.Found
		}
		at := 0
		switch {
		case name == "stack":
			at = len(has) - 1
		case name == "bag":
			at = slices.Index(has, o.Read)
		}
		if at < 0 || !unknown && has[at] != o.Read {
			return state, false
		}
		has = slices.Delete(has, at, at+1)
		return " " + strings.Join(has, " "), true
	}
	for _, kv := range o.Pairs {
		at := slices.Index(refAccounts, kv.Key)
		if o.Kind == checker.Get && has[at] != kv.Value {
			return state, false
		}
		if o.Kind == checker.Transfer {
			n, _ := strconv.Atoi(has[at])
			by, _ := strconv.Atoi(kv.Value)
			has[at] = strconv.Itoa(n + by)
		}
	}
	return strings.Join(has, " "), true
}

// referenceAccepts reports whether porcupine finds a linearization. Operations of unknown outcome may or
// may not take effect. Unknown insertions of values that were never removed are omitted, since they
// are irrelevant and would take porcupine minutes.
func referenceAccepts(name, start string, ops []checker.Op) bool {
	var all []porcupine.Operation
	for _, o := range ops {
		ret := int64(o.Return)
		if o.Outcome == checker.Unknown {
			ret = 1 << 40
		}
		seen := !isPut(&o) || slices.ContainsFunc(ops, func(t checker.Op) bool { return t.Found && t.Read == o.Value })
		if o.Outcome == checker.Ok || o.Outcome == checker.Unknown && o.Kind != checker.Get && seen {
			all = append(all, porcupine.Operation{Input: o, Call: int64(o.Invoke), Return: ret})
		}
	}
	model := porcupine.NondeterministicModel{
		Init: func() []any { return []any{start} },
		Step: func(state, input, _ any) []any {
			o := input.(checker.Op)
			var next []any
			if o.Outcome == checker.Unknown {
				next = append(next, state)
			}
			if name == "bag" && o.Kind == checker.Dequeue && o.Outcome == checker.Unknown {
				has := strings.Fields(state.(string))
				for i := range has {
					next = append(next, " "+strings.Join(slices.Delete(slices.Clone(has), i, i+1), " "))
				}
				return next
			}
			if s, ok := refStep(name, state.(string), o); ok {
				next = append(next, s)
			}
			return next
		},
		Equal: func(a, b any) bool { return strings.TrimSpace(a.(string)) == strings.TrimSpace(b.(string)) },
	}
	return porcupine.CheckOperations(model.ToModel(), all)
}

// modeledObjects lists the objects that refStep models. IDs, streams, work queues and collections have
// their own tests.
var modeledObjects = slices.DeleteFunc(slices.Clone(All), func(o *Object) bool {
	return slices.Contains([]string{"ids", "timestamps", "stream", "work-queue", "watch"}, o.Name) || o.IsCollection()
})

// initialState returns the initial state of the reference model.
func initialState(name string) string {
	if name == "bank" {
		return "10 10 10"
	}
	return ""
}

// randomHistory executes random operations on an object, each taking effect between its call and its
// return, and then may mutate the history.
func randomHistory(r *rand.Rand, name string, unique bool) *checker.History {
	h := &checker.History{}
	state := initialState(name)
	gap := []int{2, 5, 12}[r.IntN(3)]
	spread := []int64{3, 9, 25}[r.IntN(3)]
	most := 9
	if name == "bag" { // porcupine is very slow on bags with unknown outcomes
		most = 7
	}
	for i := range 2 + r.IntN(most) {
		at := int64(40 + gap*i)
		o := checker.Op{
			ID:      i + 1,
			Client:  i,
			Outcome: checker.Ok,
			Invoke:  world.Time(at - r.Int64N(spread)),
			Return:  world.Time(at + r.Int64N(spread)),
		}
		randomOp(r, &o, name, state, i, unique)
		next, ok := refStep(name, state, o)
		switch {
		case !ok && r.IntN(3) > 0:
			continue
		case o.Kind != checker.Get && r.IntN(5) == 0:
			o.Outcome = checker.Unknown
			o.Return = checker.Never
			o.Found = false
			o.Read = ""
			ok = ok && r.IntN(2) == 0
		case r.IntN(20) == 0:
			o.Outcome = checker.Failed
			ok = false
		}
		if ok {
			state = next
		}
		h.Ops = append(h.Ops, o)
	}
	i, j := r.IntN(len(h.Ops)+1), r.IntN(len(h.Ops)+1)
	if r.IntN(3) == 0 && max(i, j) < len(h.Ops) && h.Ops[i].Outcome == checker.Ok && h.Ops[j].Outcome == checker.Ok {
		// mergeIntoDrain may merge the two
		h.Ops[i].Invoke = h.Ops[j].Invoke
		h.Ops[i].Return = h.Ops[j].Return
	}
	for range r.IntN(5) {
		if len(h.Ops) > 0 {
			mutate(r, h.Ops)
		}
	}
	return h
}

// randomOp generates an operation that is usually valid in the given state.
func randomOp(r *rand.Rand, o *checker.Op, name, state string, i int, unique bool) {
	has := strings.Fields(state)
	value := fmt.Sprint("v", i)
	if !unique {
		value = fmt.Sprint("v", r.IntN(3))
	}
	first := r.IntN(2) == 0
	switch name {
	case "mutex", "semaphore":
		o.Kind = checker.Release
		if first {
			o.Kind = checker.Acquire
		}
	case "bank":
		from := r.IntN(3)
		to := r.IntN(3)
		n := 1 + r.IntN(3)
		o.Kind = checker.Transfer
		o.Pairs = []checker.KV{
			{Key: refAccounts[from], Value: fmt.Sprint(-n)},
			{Key: refAccounts[to], Value: fmt.Sprint(n)},
		}
		if first {
			o.Kind = checker.Get
			o.Pairs = nil
			for at, n := range has {
				o.Pairs = append(o.Pairs, checker.KV{Key: refAccounts[at], Value: n})
			}
		}
	default:
		kinds := []checker.OpKind{checker.Enqueue, checker.Dequeue}
		if name == "stack" {
			kinds = []checker.OpKind{checker.Push, checker.Pop}
		}
		o.Kind = kinds[0]
		o.Value = value
		if !first {
			return
		}
		o.Kind = kinds[1]
		o.Value = ""
		o.Found = len(has) > 0
		if o.Found {
			o.Read = has[0]
			if name == "stack" {
				o.Read = has[len(has)-1]
			}
		}
	}
}

// mutate swaps the times or the responses of two operations.
func mutate(r *rand.Rand, ops []checker.Op) {
	a, b := &ops[r.IntN(len(ops))], &ops[r.IntN(len(ops))]
	switch {
	case r.IntN(2) == 0 && a.Outcome == checker.Ok && b.Outcome == checker.Ok:
		a.Invoke, b.Invoke = b.Invoke, a.Invoke
		a.Return, b.Return = b.Return, a.Return
	case a.Kind == b.Kind && a.Outcome == b.Outcome:
		a.Found, b.Found = b.Found, a.Found
		a.Read, b.Read = b.Read, a.Read
		a.Pairs, b.Pairs = b.Pairs, a.Pairs
	}
}

func formatHistory(h *checker.History) string {
	var b strings.Builder
	for i := range h.Ops {
		fmt.Fprintln(&b, h.Ops[i].String())
	}
	return b.String()
}

// TestAgreesWithPorcupine compares the verdicts with porcupine's on random histories, with unique
// and with repeated values.
func TestAgreesWithPorcupine(t *testing.T) {
	t.Parallel()
	for i, object := range modeledObjects {
		for _, unique := range []bool{true, false} {
			t.Run(fmt.Sprint(object.Name, unique), func(t *testing.T) {
				t.Parallel()
				r := rand.New(rand.NewPCG(*historiesSeed, uint64(i)))
				legal := 0
				for range *histories {
					h := randomHistory(r, object.Name, unique)
					want := requireAgreement(t, object, h)
					if want {
						legal++
					}
				}
				t.Logf("%d of %d legal", legal, *histories)
				require.Greater(t, legal, *histories/20)
				require.Greater(t, *histories-legal, *histories/20)
			})
		}
	}
}

func requireAgreement(t *testing.T, object *Object, h *checker.History) bool {
	want := referenceAccepts(object.Name, initialState(object.Name), h.Ops)
	mergeIntoDrain(h)
	if object.Name == "bank" && !want {
		want = acceptsAnyInitialBalances(h.Ops)
	}
	got, err := object.Check(h, "2", asPrefix)
	require.NoError(t, err)
	require.Equal(t, want, got.Verdict != checker.FAIL && !got.Undecided, "%s: %q\n%v", object.Name,
		got.Reasons, formatHistory(h))
	require.Equal(t, !want, got.Verdict == checker.FAIL, "%s: %q\n%v", object.Name, got.Reasons, formatHistory(h))
	requireTrueCounterexamples(t, h, got, checkAs(object, "2"))
	return want
}

// mergeIntoDrain merges an empty dequeue and the successful dequeues with the same interval into one
// drain.
func mergeIntoDrain(h *checker.History) {
	for i := range h.Ops {
		o := &h.Ops[i]
		if o.Kind != checker.Dequeue || o.Found || o.Outcome != checker.Ok {
			continue
		}
		o.Kind = checker.Drain
		h.Ops = slices.DeleteFunc(h.Ops, func(d checker.Op) bool {
			same := d.Kind == checker.Dequeue && d.Found && d.Outcome == checker.Ok &&
				d.Invoke == o.Invoke && d.Return == o.Return
			if same {
				o.Items = append(o.Items, d.Read)
			}
			return same
		})
		return
	}
}

// acceptsAnyInitialBalances reports whether the history is linearizable for some initial balances. The candidates
// are the first read minus any subset of the transfers that may precede it.
func acceptsAnyInitialBalances(ops []checker.Op) bool {
	for _, read := range ops {
		if read.Kind != checker.Get || read.Outcome != checker.Ok {
			continue
		}
		for some := range 1 << len(ops) {
			balances := []int{}
			for _, kv := range read.Pairs {
				n, _ := strconv.Atoi(kv.Value)
				balances = append(balances, n)
			}
			possible := true
			for i, o := range ops {
				if some&(1<<i) == 0 {
					continue
				}
				possible = o.Kind == checker.Transfer && o.Outcome != checker.Failed && o.Invoke <= read.Return
				if !possible {
					break
				}
				for _, kv := range o.Pairs {
					n, _ := strconv.Atoi(kv.Value)
					balances[slices.Index(refAccounts, kv.Key)] -= n
				}
			}
			if possible && referenceAccepts("bank", strings.Trim(fmt.Sprint(balances), "[]"), ops) {
				return true
			}
		}
		return false
	}
	return true
}
