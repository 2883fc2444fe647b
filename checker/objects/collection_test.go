package objects

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/anishathalye/porcupine"
	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/world"
)

// TestUndecidedCollectionVerdicts checks that a search that reaches its limits is undecided, a
// history without successful operations yields INCONCLUSIVE, and an operation that the model does
// not support yields an error.
func TestUndecidedCollectionVerdicts(t *testing.T) {
	t.Parallel()
	var h checker.History
	for i := range 200 {
		h.Ops = append(h.Ops,
			checker.Op{Kind: checker.Increment, Value: fmt.Sprint(1 << (i % 60)), Return: 10, Outcome: checker.Ok})
	}
	h.Ops = append(h.Ops, checker.Op{Kind: checker.Get, Invoke: 20, Return: 21, Outcome: checker.Ok})
	r, err := ByName("counter").Check(&h, "", checker.Options{})
	require.NoError(t, err)
	require.Equal(t, checker.INCONCLUSIVE, r.Verdict)
	require.True(t, r.Undecided)
	require.Contains(t, r.Reasons[0], "too many ways")

	r, err = ByName("set").Check(&checker.History{Ops: []checker.Op{{Kind: checker.Add, Outcome: checker.Unknown}}},
		"", checker.Options{})
	require.NoError(t, err)
	require.Equal(t, checker.INCONCLUSIVE, r.Verdict)
	require.False(t, r.Undecided)

	require.Nil(t, ByName("tree"))
	for _, c := range []struct {
		model, problem string
		op             checker.Op
	}{
		{
			model:   "set",
			problem: "operation 7: unsupported kind append (valid: add, remove, get) for model set",
			op:      checker.Op{ID: 7, Kind: checker.Append, Outcome: checker.Ok},
		},
		{
			model:   "append",
			problem: "unsupported kind put (valid: append, get) for model append",
			op:      checker.Op{Kind: checker.Put, Outcome: checker.Ok},
		},
		{
			model:   "counter",
			problem: `increment "1.5" is not a 64-bit integer`,
			op:      checker.Op{Kind: checker.Increment, Value: "1.5", Outcome: checker.Ok},
		},
		{
			model:   "set",
			problem: "before it was invoked",
			op:      checker.Op{Kind: checker.Add, Invoke: 3, Return: 1, Outcome: checker.Ok},
		},
		{model: "set", problem: `unknown outcome "maybe"`, op: checker.Op{Kind: checker.Add, Outcome: "maybe"}},
	} {
		_, err = ByName(c.model).Check(&checker.History{Ops: []checker.Op{c.op}}, "", checker.Options{})
		require.ErrorContains(t, err, c.problem)
	}
}

// TestRegistersAreNotObjects checks that the register checker does not pass a history with
// operations on other objects.
func TestRegistersAreNotObjects(t *testing.T) {
	t.Parallel()
	for _, o := range []checker.Op{
		{Kind: checker.Append, Key: "x", Value: "a", Return: 1, Outcome: checker.Ok},
		{Kind: checker.Get, Key: "x", Items: []string{"a"}, Return: 1, Outcome: checker.Ok},
	} {
		h := &checker.History{Ops: []checker.Op{o}}
		require.Equal(t, checker.INCONCLUSIVE, checker.Check(h, checker.Options{}).Verdict)
	}
}

// collections returns the list, set and counter objects.
func collections() (all []*Object) {
	for _, o := range All {
		if o.IsCollection() {
			all = append(all, o)
		}
	}
	return all
}

// refState is the state of the reference model: the elements, or the count.
type refState struct {
	list string
	n    int64
}

// referenceModel returns an independent porcupine model of the named collection.
func referenceModel(model string) porcupine.Model {
	return porcupine.Model{
		Init: func() any { return refState{} },
		Step: func(before, input, _ any) (bool, any) {
			s := before.(refState)
			o := input.(checker.Op)
			has := strings.Fields(s.list)
			switch {
			case o.Kind == checker.Get && model == "counter":
				return o.Read == fmt.Sprint(s.n) || !o.Found && s.n == 0, s
			case o.Kind == checker.Get:
				saw := slices.Clone(o.Items)
				if model == "set" {
					slices.Sort(saw)
				}
				return slices.Equal(saw, has), s
			case o.Kind == checker.Increment:
				var n int64
				_, err := fmt.Sscan(o.Value, &n)
				return err == nil, refState{n: s.n + n}
			case o.Kind == checker.Append:
				return true, refState{list: s.list + " " + o.Value}
			}
			has = slices.DeleteFunc(has, func(v string) bool { return v == o.Value })
			if o.Kind == checker.Add {
				has = append(has, o.Value)
			}
			slices.Sort(has)
			return true, refState{list: strings.Join(has, " ")}
		},
	}
}

// TestCollectionsAgreeWithPorcupine compares the verdicts with porcupine's on random histories,
// many of which have wrong reads. A write of unknown outcome is one that porcupine may order last.
// Porcupine must also confirm each counterexample.
func TestCollectionsAgreeWithPorcupine(t *testing.T) {
	t.Parallel()
	for i := range collections() {
		m := collections()[i]
		for _, unique := range []bool{true, false} {
			r := rand.New(rand.NewPCG(*historiesSeed, uint64(i)))
			legal := 0
			n := *histories
			for range n {
				h := randomCollection(r, m.Name, unique)
				want := porcupine.CheckOperations(referenceModel(m.Name), porcupineOps(h.Ops))
				got, err := m.Check(h, "", asPrefix)
				require.NoError(t, err)
				require.Equal(t, want, got.Verdict != checker.FAIL && !got.Undecided, "%s: %q\n%v",
					m.Name, got.Reasons, formatHistory(h))
				require.Equal(t, !want, got.Verdict == checker.FAIL, "%s: %q\n%v", m.Name, got.Reasons,
					formatHistory(h))
				requireTrueCounterexamples(t, h, got, checkAs(m, ""))
				if want {
					legal++
				}
			}
			t.Logf("%s: %d of %d legal", m.Name, legal, n)
			require.Greater(t, legal, n/20)
			require.Greater(t, n-legal, n/20)
		}
	}
}

// TestStaleReadsAgreeWithPorcupine compares the level checker.StaleReads with porcupine's verdict on the
// same history if every read had been invoked at its start. The check of a counter ignores the order of
// the increments, so it may miss a violation.
func TestStaleReadsAgreeWithPorcupine(t *testing.T) {
	t.Parallel()
	for i, m := range collections() {
		r := rand.New(rand.NewPCG(*historiesSeed, uint64(i)))
		failed := 0
		for range *histories {
			h := randomCollection(r, m.Name, true /* unique */)
			ops := porcupineOps(h.Ops)
			for n := range ops {
				if ops[n].Input.(checker.Op).Kind == checker.Get {
					ops[n].Call = 0
				}
			}
			isLegal := porcupine.CheckOperations(referenceModel(m.Name), ops)
			got, err := m.Check(h, "", checker.Options{Reads: checker.StaleReads})
			require.NoError(t, err)
			require.False(t, got.Undecided, "%s: %q", m.Name, got.Reasons)
			if isLegal || m.Name != "counter" {
				require.Equal(t, isLegal, got.Verdict != checker.FAIL, "%s: %q\n%v", m.Name, got.Reasons, formatHistory(h))
			}
			if got.Verdict == checker.FAIL {
				failed++
			}
		}
		require.Positive(t, failed, m.Name)
	}
}

func TestUnsupportedReadLevels(t *testing.T) {
	t.Parallel()
	_, err := ByName("queue").Check(&checker.History{}, "", checker.Options{Reads: checker.StaleReads})
	require.EqualError(t, err, `unsupported read level "stale" for model queue`)
	_, err = ByName("set").Check(&checker.History{}, "", checker.Options{Reads: checker.MonotonicReads})
	require.EqualError(t, err, `unsupported read level "monotonic" for model set`)
}

func porcupineOps(ops []checker.Op) []porcupine.Operation {
	var all []porcupine.Operation
	for _, o := range ops {
		ret := int64(o.Return)
		if o.Outcome == checker.Unknown {
			ret = 1 << 40
		}
		if o.Outcome == checker.Ok || o.Outcome == checker.Unknown && o.Kind != checker.Get {
			all = append(all, porcupine.Operation{Input: o, Call: int64(o.Invoke), Return: ret})
		}
	}
	return all
}

// randomCollection executes random operations on an object, each taking effect between its call and
// its return. If unique is set, elements are written once and never removed.
func randomCollection(r *rand.Rand, model string, unique bool) *checker.History {
	step := referenceModel(model).Step
	s := any(refState{})
	past := []refState{{}}
	h := &checker.History{}
	gap := []int{3, 12}[r.IntN(2)]
	for i := range 2 + r.IntN(9) {
		at := int64(20 + gap*i)
		o := checker.Op{
			ID:      i + 1,
			Client:  i,
			Key:     "x",
			Outcome: checker.Ok,
			Invoke:  world.Time(at - r.Int64N(9)),
			Return:  world.Time(at + r.Int64N(9)),
		}
		makeWrite(r, &o, model, i, unique)
		if r.IntN(3) == 0 {
			o.Kind = checker.Get
			o.Value = ""
			o.Found = true
			saw := s.(refState)
			if r.IntN(2) == 0 {
				saw = past[r.IntN(len(past))]
			}
			o.Items = strings.Fields(saw.list)
			if len(o.Items) > 0 && r.IntN(6) == 0 {
				mutateRead(r, &o)
			}
			if model == "counter" {
				o.Items = nil
				o.Read = fmt.Sprint(saw.n)
			}
		}
		acts := true
		switch {
		case o.Kind != checker.Get && r.IntN(4) == 0:
			o.Outcome, acts = checker.Unknown, r.IntN(2) == 0
		case r.IntN(12) == 0:
			o.Outcome, acts = checker.Failed, r.IntN(9) == 0
		}
		if acts {
			_, s = step(s, o, nil)
			past = append(past, s.(refState))
		}
		h.Ops = append(h.Ops, o)
	}
	return h
}

// mutateRead changes the result of a read.
func mutateRead(r *rand.Rand, o *checker.Op) {
	i := r.IntN(len(o.Items))
	switch r.IntN(3) {
	case 0:
		o.Items = append(o.Items, "v9")
	case 1:
		o.Items = slices.Delete(o.Items, i, i+1)
	default:
		o.Items[0], o.Items[i] = o.Items[i], o.Items[0]
	}
}

// makeWrite makes o the i-th write.
func makeWrite(r *rand.Rand, o *checker.Op, model string, i int, unique bool) {
	element := fmt.Sprint("v", i)
	if !unique {
		element = fmt.Sprint("v", r.IntN(3))
	}
	switch model {
	case "append":
		o.Kind = checker.Append
		o.Value = element
	case "set":
		o.Kind = checker.Add
		o.Value = element
		if !unique && r.IntN(2) == 0 {
			o.Kind = checker.Remove
		}
	default:
		o.Kind = checker.Increment
		o.Value = "1"
		if !unique {
			o.Value = fmt.Sprint(r.IntN(4) - 1)
		}
	}
}
