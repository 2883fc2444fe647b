package checker

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/internal/testutil"
)

// TestCounterexamplesFailByThemselves checks the operations of each violation again, without the rest
// of their history and without the parts that their notes call irrelevant. They must also fail if puts
// of unknown outcome supply the values that only the rest of the history has written.
func TestCounterexamplesFailByThemselves(t *testing.T) {
	t.Parallel()
	var all []*History
	for _, s := range slices.Concat(allScripts(t), readScripts(t, "testdata/reads.txt")) {
		all = append(all, s.h)
	}
	r := rand.New(rand.NewPCG(7, 7))
	for range testutil.Seeds(400, 20_000) {
		h := randomHistory(r, shape{
			ops:     4 + r.IntN(30),
			clients: 1 + r.IntN(4),
			keys:    1 + r.IntN(2),
			span:    1 + r.IntN(20),
			unknown: 0.1,
			scans:   true,
		})
		mutate(r, h)
		all = append(all, h)
	}

	checked := 0
	for i, h := range all {
		for _, reads := range []Reads{linearizableReads, readsLevels[i%len(readsLevels)].name} {
			opts := Options{Reads: reads, Repeats: true}
			for _, v := range Check(h, opts).Violations {
				checked++
				shown := (&diagnoser{Violation: &v}).weakenedOps()
				for _, part := range []*History{{Ops: v.Ops}, {Ops: shown}, {Ops: withWriters(shown, h, v.Key)}} {
					if !failsOnKey(part, v.Key, opts) {
						require.Fail(t, "a counterexample passes", "%s%s\nof%s", v.Message, formatHistory(part), formatHistory(h))
					}
				}
			}
		}
	}
	require.Greater(t, checked, len(all)/4)
}

// failsOnKey reports whether h has a violation on the given key. A scan also shows other keys.
func failsOnKey(h *History, key string, opts Options) bool {
	opts.AllKeys = true
	return slices.ContainsFunc(Check(h, opts).Violations, func(v Violation) bool { return v.Key == key })
}

// withWriters returns the shown operations, and a put of unknown outcome for each other operation of h
// that may have written a value that they observe in the key.
func withWriters(shown []Op, h *History, key string) []Op {
	dg := diagnoser{Violation: &Violation{Key: key}}
	ops := slices.Clone(shown)
	for _, w := range h.Ops {
		isObserver := func(o Op) bool { return o.observes() && dg.observedContent(&o) == w.writtenContent() }
		isShown := slices.ContainsFunc(shown, func(o Op) bool { return o.ID == w.ID })
		if w.Key == key && w.mayWrite() && w.writtenContent().found && !isShown && slices.ContainsFunc(shown, isObserver) {
			w.Kind, w.Expect, w.Swapped, w.Outcome = Put, nil, false, Unknown
			ops = append(ops, w)
		}
	}
	return ops
}

// TestPictureEscapesStates checks that a value does not become HTML in porcupine's tooltips.
func TestPictureEscapesStates(t *testing.T) {
	t.Parallel()
	r := Check(&History{Ops: []Op{opAt(0, 1, Op{Kind: Put, Value: "<b>"}), opAt(1, 3, Op{Kind: Get})}}, Options{})
	require.Contains(t, string(r.Violations[0].Picture), `"StateDescription":"\u0026#34;\u0026lt;b\u0026gt;`)
}
