package nemesis

import (
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"
)

// TestUsagesHaveExamplesOrReasons checks that the usages have distinct names, and that each
// example begins with a supported fault of its usage.
func TestUsagesHaveExamplesOrReasons(t *testing.T) {
	t.Parallel()
	for _, opts := range []Options{
		{CrashPoints: []string{"afterSync"}, ErrorPoints: []string{"errorSync"}},
		OptionsFor(bareTarget{newFake(5)}),
	} {
		names := map[string]bool{}
		for _, v := range Usages(rand.New(rand.NewPCG(1, 1)), 5, opts) {
			require.False(t, names[v.Name], "%s occurs twice", v.Name)
			names[v.Name] = true
			require.Equal(t, v.Unavailable == "", len(v.Examples) > 0, v.Name)
			for _, example := range v.Examples {
				s, err := ParseSchedule(example)
				require.NoError(t, err, v.Name)
				require.NotEmpty(t, s, v.Name)
				f := s[0].Fault
				require.Empty(t, opts.unsupportedReason(f), example)
				if IsInterruption(f) {
					f = unwrapWhen(f)
				}
				require.Equal(t, v.Name, formOf(f).Usage(f))
			}
		}
		require.True(t, names["crash-on new-leader STORES process"])
		require.True(t, names["merge region(REGION) left racing split"])
	}
}
