package register

import (
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/world"
)

// TestVerify checks that an order is accepted only if it contains every completed step exactly
// once, respects real time and satisfies the register specification.
func TestVerify(t *testing.T) {
	t.Parallel()
	step := func(kind Kind, value, expect Value, call, ret world.Time) KeyStep {
		return KeyStep{Kind: kind, Value: value, Expect: expect, Call: call, Ret: ret, Certain: ret != Never}
	}
	steps := []KeyStep{
		0: step(Write, 1, Anything, 0, 10),
		1: step(Read, 1, Anything, 5, 20),
		2: step(Swap, 2, 1, 20, 30),
		3: step(Read, 2, 7, 30, 40), // refused: expected 7
		4: step(Write, 3, Anything, 15, Never),
		5: step(Swap, Absent, 2, 35, Never),
		6: step(Read, Absent, Anything, 36, 50),
	}
	for _, c := range []struct {
		why   string
		order []int32
		want  string
	}{
		{
			why:   "touching intervals overlap, and unknown steps may be omitted",
			order: []int32{0, 1, 2, 3, 5, 6},
			want:  "",
		},
		{why: "an unknown step may come last", order: []int32{0, 1, 2, 3, 5, 6, 4}, want: ""},
		{
			why:   "a swap of unknown outcome does nothing on another value",
			order: []int32{0, 1, 5, 2, 3, 6},
			want:  "step 2 returned",
		},
		{why: "nothing", order: nil, want: "lacks step 0"},
		{why: "a step is missing", order: []int32{0, 1, 2, 5, 6}, want: "lacks step 3"},
		{why: "a step is repeated", order: []int32{0, 1, 1, 2, 3, 5, 6}, want: "out of range or repeated"},
		{why: "invalid index", order: []int32{0, 1, 2, 3, 5, 6, 7}, want: "out of range"},
		{why: "invalid index", order: []int32{-1}, want: "out of range"},
		{why: "too late", order: []int32{0, 1, 2, 6, 3}, want: "cannot be applied"},
		{why: "a read of another value", order: []int32{0, 1, 4, 2, 3, 5, 6}, want: "cannot be applied to value 3"},
		{why: "violates real-time order", order: []int32{0, 4, 2, 1, 3, 5, 6}, want: "cannot be applied to value 3"},
		{why: "violates real-time order", order: []int32{5, 0, 1, 2, 3, 6}, want: "step 0 returned at"},
		{why: "absent too early", order: []int32{6, 0, 1, 2, 3}, want: "step 0 returned at"},
	} {
		err := new(Verifier).Verify(steps, c.order)
		if c.want == "" {
			require.NoError(t, err, c.why)
			continue
		}
		require.ErrorContains(t, err, c.want, c.why)
	}
	refused := []KeyStep{0: step(Write, 1, Anything, 0, 1), 1: step(Read, 1, 1, 2, 3)}
	require.ErrorContains(t, new(Verifier).Verify(refused, []int32{0, 1}), "cannot be applied",
		"refusal despite the expected value")
}
