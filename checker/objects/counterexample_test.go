package objects

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
)

// requireTrueCounterexamples checks the operations of each violation of h again, by themselves. They
// must also fail if writes of unknown outcome supply the values that only the rest of h has written.
func requireTrueCounterexamples(
	t *testing.T, h *checker.History, r checker.Result, check func(*checker.History) (checker.Result, error),
) {
	t.Helper()
	for _, v := range r.Violations {
		for _, ops := range [][]checker.Op{v.Ops, withWriters(v.Ops, h)} {
			part := &checker.History{Ops: ops}
			again, err := check(part)
			require.NoError(t, err)
			if again.Verdict != checker.FAIL {
				t.Errorf("a counterexample passes: %s\n%s\nof\n%s", v.Message, formatHistory(part), formatHistory(h))
			}
		}
	}
}

// checkAs returns the check of an object.
func checkAs(o *Object, initial string) func(*checker.History) (checker.Result, error) {
	return func(h *checker.History) (checker.Result, error) { return o.Check(h, initial, asPrefix) }
}

// withWriters returns the shown operations, and with an unknown outcome those of h that have written a
// value that they return.
func withWriters(shown []checker.Op, h *checker.History) []checker.Op {
	ops := slices.Clone(shown)
	for _, w := range h.Ops {
		isSame := func(o checker.Op) bool { return o.ID == w.ID }
		if w.Outcome == checker.Failed || slices.ContainsFunc(shown, isSame) {
			continue
		}
		if slices.ContainsFunc(shown, func(o checker.Op) bool { return observesWrite(&o, &w) }) {
			w.Outcome, w.Found, w.Read = checker.Unknown, false, ""
			if w.Feed != nil {
				w.Feed = &checker.Feed{Writes: w.Feed.Writes}
			}
			ops = append(ops, w)
		}
	}
	return ops
}

// observesWrite reports whether o returns a value that w writes.
func observesWrite(o, w *checker.Op) bool {
	if o.Kind == checker.Notify && w.Kind == checker.Commit {
		return len(o.Feed.Events) > 0
	}
	hasValue := func(kv checker.KV) bool { return kv.Value == w.Value }
	return isPut(w) && !isPut(o) &&
		(o.Read == w.Value || slices.Contains(o.Items, w.Value) || slices.ContainsFunc(o.Pairs, hasValue))
}

func TestCounterexamplesOfLongHistories(t *testing.T) {
	t.Parallel()
	for _, object := range modeledObjects {
		for seed := range uint64(10) {
			h := longHistory(seed, object.Name, 100 /* ops */, 3 /* clients */, noUnknownOutcomes)
			corrupt(h, object.Name)
			r, err := checkAs(object, "2")(h)
			require.NoError(t, err)
			requireTrueCounterexamples(t, h, r, checkAs(object, "2"))
		}
	}
}

func TestCounterexamplesOfConvergence(t *testing.T) {
	t.Parallel()
	check := func(h *checker.History) (checker.Result, error) {
		return Converged(h, isGet, true /* marked */, checker.Options{})
	}
	r := rand.New(rand.NewPCG(*historiesSeed, 9))
	for i := range *histories {
		h := randomCollection(r, []string{"set", "counter"}[i%2], i%4 < 2)
		result, err := check(h)
		require.NoError(t, err)
		requireTrueCounterexamples(t, h, result, check)
	}
}
