package checker

import (
	"bytes"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"
)

// eraseRefusalValues removes the observed value from most refusals, and returns their number.
func eraseRefusalValues(r *rand.Rand, h *History) (forgotten int) {
	for i := range h.Ops {
		if o := &h.Ops[i]; o.Refused() && r.IntN(4) > 0 {
			o.ReadUnknown = true
			o.Found = false
			o.Read = ""
			forgotten++
		}
	}
	return forgotten
}

// TestReadUnknownAgreesWithPorcupine checks that a refusal without a value implies exactly that the key
// did not hold the expected value.
func TestReadUnknownAgreesWithPorcupine(t *testing.T) {
	t.Parallel()
	checked := 0
	illegal := 0
	decided := 0
	rapid.Check(t, func(rt *rapid.T) {
		s, r := genShape(rt)
		for n := range historiesPerShape {
			h := randomHistory(r, s)
			for range n % 3 {
				mutate(r, h)
			}
			if eraseRefusalValues(r, h) == 0 {
				continue
			}
			plain := oracleAccepts(h)
			for _, engine := range []Engine{Auto, Frontier, Porcupine} {
				answer := engineAccepts(engine, h)
				require.Equal(rt, plain, answer, "porcupine returned %v, engine %s returned %v%s", plain, engine,
					answer, formatHistory(h))
			}
			if n%10 == 0 {
				r := Check(h, Options{})
				require.Equal(rt, plain, r.Verdict != FAIL, "%s%s", r.Verdict, formatHistory(h))
				require.False(rt, r.Undecided && r.Verdict != FAIL, formatHistory(h))
			}
			checked++
			if !plain {
				illegal++
			}
			j := keyChecker{engine: Fast}
			for _, k := range splitAndLoad(h).keys {
				if j.checkKey(k.steps, len(k.values)) != undecided {
					decided++
				}
			}
		}
	})
	t.Logf("%d histories, %d not linearizable; %d keys needed no search", checked, illegal, decided)
	require.Greater(t, illegal, checked/20, "too few non-linearizable histories for a meaningful test")
	require.Greater(t, decided, checked/2)
}

// TestReadUnknownInFiles checks that a refusal without the field "found" is read as having an unknown
// value.
func TestReadUnknownInFiles(t *testing.T) {
	t.Parallel()
	const put = `{"id":1,"client":1,"kind":"put","key":"k","value":"a",` +
		`"invoke_ns":1,"return_ns":2,"outcome":"ok"}` + "\n"
	for _, c := range []struct {
		cas  string
		want Verdict
	}{
		{cas: `"expect":"b","value":"c"`, want: OK},
		{cas: `"expect":"a","value":"c"`, want: FAIL}, // the key held the expected value throughout
		{cas: `"value":"c"`, want: OK},                // expects an absent key, but the key exists
		{cas: `"expect":"b","value":"c","found":false`, want: FAIL},
		{cas: `"expect":"b","value":"c","found":true,"read":"a"`, want: OK},
	} {
		for _, blank := range []string{"", " "} { // whitespace must not affect parsing
			line := `{"id":2,"client":2,"kind":"cas","key":"k",` + blank + c.cas + `,` +
				`"invoke_ns":3,"return_ns":4,"outcome":"ok"}` + "\n"
			h, err := ReadJSONL(bytes.NewReader([]byte(put + line)))
			require.NoError(t, err)
			r := Check(h, Options{})
			require.Equal(t, c.want, r.Verdict, "%s: %v", line, r.Reasons)
			var b bytes.Buffer
			require.NoError(t, WriteJSONL(&b, h))
			again, err := ReadJSONL(&b)
			require.NoError(t, err)
			require.Equal(t, h.At(1, nil), again.At(1, nil))
		}
	}
}

// TestRefusalAmongManyWritesShrinks checks that a refusal that later reads contradict has a small
// counterexample, although in general the shrinker cannot remove writes from a history with
// refusals that report no value.
func TestRefusalAmongManyWritesShrinks(t *testing.T) {
	t.Parallel()
	var ops []Op
	for i := range 2 * pictureStepsMax {
		ops = append(ops, opAt(1, 2*i, put(key(i))))
	}
	now := 2 * len(ops)
	last := ops[len(ops)-1].Value
	h := &History{
		Ops: append(ops, opAt(2, now, Op{Kind: CAS, Expect: &last, Value: "new", ReadUnknown: true}),
			opAt(3, now+2, getOp(last))),
	}
	sortHistory(h)
	r := Check(h, Options{})
	require.Equal(t, FAIL, r.Verdict, r.Reasons)
	require.LessOrEqual(t, len(r.Violations[0].Ops), 3)
}
