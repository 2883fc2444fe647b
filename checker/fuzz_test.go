package checker

import (
	"bytes"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/internal/xrand"
)

// historyFromBytes derives a small linearizable history from data and mutates it. It returns the
// history and the number of mutations.
func historyFromBytes(data []byte) (h *History, mutations int) {
	r := xrand.FromBytes(data)
	s := shape{
		ops:     1 + r.IntN(12),
		clients: 1 + r.IntN(5),
		keys:    1 + r.IntN(2),
		span:    []int{2, 5, 12, 40}[r.IntN(4)],
		unknown: []float64{0, 0.1, 0.3, 0.6}[r.IntN(4)],
		scans:   r.IntN(2) == 0,
	}
	mutations = r.IntN(4)
	h = randomHistory(r, s)
	for range mutations {
		mutate(r, h)
	}
	return h, mutations
}

// FuzzHistory checks generated and mutated register histories. The verdict must match porcupine's
// on the unmodified history, every violation must have a counterexample, and the history must
// survive a JSONL round trip.
func FuzzHistory(f *testing.F) {
	for _, seed := range []string{
		"", "\xff\xff\xff\xff\xff\xff\x00", "a few operations of several clients",
		"\x80\x40\xc0\x00\x20\x80\xff and changes to them",
	} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		h, mutations := historyFromBytes(data)
		plain := oracleAccepts(h)
		require.Equal(t, plain, engineAccepts(Auto, h), "porcupine returned %v%s", plain, formatHistory(h))
		require.True(t, plain || mutations > 0, "linearizable by construction%s", formatHistory(h))
		res := Check(h, Options{KeyTimeout: time.Minute})
		require.Equal(t, plain, res.Verdict != FAIL, "%v%s", res.Reasons, formatHistory(h))
		require.False(t, res.Undecided, "%v%s", res.Reasons, formatHistory(h))
		for _, v := range res.Violations {
			if v.Check == checkLinear {
				require.NotEmpty(t, v.Ops, formatHistory(h))
			}
		}
		var b bytes.Buffer
		require.NoError(t, WriteJSONL(&b, h))
		again, err := ReadJSONL(&b)
		require.NoError(t, err)
		require.Equal(t, unpack(h), unpack(again))
	})
}

// FuzzJSONL checks that arbitrary input is either rejected, or checked without a panic and
// preserved by a round trip.
func FuzzJSONL(f *testing.F) {
	for _, data := range []string{"", "\xff\xff", "a few operations of several clients"} {
		h, _ := historyFromBytes([]byte(data))
		var b bytes.Buffer
		require.NoError(f, WriteJSONL(&b, h))
		f.Add(b.Bytes())
	}
	f.Add([]byte(`{"id":1,"client":1,"kind":"scan","start":"b64:AA==",` +
		`"invoke_ns":0,"return_ns":9,"outcome":"ok","pairs":[{"key":"k","value":"b64:/w=="}]}`))
	f.Fuzz(func(t *testing.T, data []byte) {
		h, err := ReadJSONL(bytes.NewReader(data))
		if err != nil {
			return
		}
		if h.Len() <= 16 { // larger histories may legitimately exceed the fuzzer's timeout
			Check(h, Options{KeyTimeout: time.Second})
		}
		var b bytes.Buffer
		require.NoError(t, WriteJSONL(&b, h))
		again, err := ReadJSONL(&b)
		require.NoError(t, err)
		require.Equal(t, unpack(h), unpack(again))
	})
}
