package checker

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/checker/internal/frontier"
)

// TestSearchStopsAtFirstViolation checks that expensive keys are searched only until a violation is
// found, and that the skipped keys do not depend on the order of execution.
func TestSearchStopsAtFirstViolation(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		// keys encodes the result of each key: x fails, w passes but needs the default limits, and
		// W fails but needs the default limits.
		keys              string
		skipped, thorough []int
	}{
		{".w.w", nil, []int{1, 3}},
		{"wx.w", []int{0, 3}, nil},
		{"w.WwW", []int{3, 4}, []int{0, 2}},
	} {
		var thorough []int
		backwards := func(n int, worker func() func(int)) {
			do := worker()
			for i := n - 1; i >= 0; i-- {
				do(i)
			}
		}
		for _, parallel := range []func(int, func() func(int)){nil, backwards} {
			thorough = nil
			opts := Options{Parallel: parallel}
			skipped := opts.SearchKeys(len(c.keys), func() func(int, frontier.Limits) frontier.Result {
				return func(i int, limits frontier.Limits) frontier.Result {
					key := c.keys[i]
					if limits == frontier.DefaultLimits {
						thorough = append(thorough, i)
					} else if key == 'w' || key == 'W' {
						return frontier.TooWide
					}
					if key == 'x' || key == 'W' {
						return frontier.NotLinearizable
					}
					return frontier.Linearizable
				}
			})
			require.Equal(t, c.skipped, slices.Clip(append([]int(nil), skipped...)), c.keys)
			if parallel == nil {
				require.Equal(t, c.thorough, thorough, c.keys)
			}
		}
	}
}
