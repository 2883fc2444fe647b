package catalog_test

import (
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/nemesis"
	"ordeal/nemesis/catalog"
	"ordeal/nemesis/fault"
	"ordeal/nemesis/generate"
)

// TestUsagesHaveExamplesOrReasons checks that the usages have distinct names, and that each
// example begins with a supported fault of its usage.
func TestUsagesHaveExamplesOrReasons(t *testing.T) {
	t.Parallel()
	for _, opts := range []fault.Options{
		{CrashPoints: []string{"afterSync"}, ErrorPoints: []string{"errorSync"}},
		fault.OptionsFor(bareTarget{newFake(5)}),
	} {
		names := map[string]bool{}
		for _, v := range generate.Usages(rand.New(rand.NewPCG(1, 1)), 5, opts) {
			require.False(t, names[v.Name], "%s occurs twice", v.Name)
			names[v.Name] = true
			require.Equal(t, v.Unavailable == "", len(v.Examples) > 0, v.Name)
			for _, example := range v.Examples {
				s, err := nemesis.ParseSchedule(example)
				require.NoError(t, err, v.Name)
				require.NotEmpty(t, s, v.Name)
				f := s[0].Fault
				require.Empty(t, opts.UnsupportedReason(f), example)
				if catalog.IsInterruption(f) {
					f = fault.UnwrapWhen(f)
				}
				require.Equal(t, v.Name, fault.FormOf(f).Usage(f))
			}
		}
		require.True(t, names["crash-on new-leader STORES process"])
		require.True(t, names["merge region(REGION) left racing split"])
	}
}
