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
		{keys: ".w.w", skipped: nil, thorough: []int{1, 3}},
		{keys: "wx.w", skipped: []int{0, 3}, thorough: nil},
		{keys: "w.WwW", skipped: []int{3, 4}, thorough: []int{0, 2}},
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
			found := opts.checkKeys(len(c.keys), func() KeyCheck {
				return func(i int, limits frontier.Limits) Result {
					key := c.keys[i]
					r := Result{Verdict: OK}
					if limits == frontier.DefaultLimits {
						thorough = append(thorough, i)
					} else if key == 'w' || key == 'W' {
						r.GiveUp("too wide")
						return r
					}
					if key == 'x' || key == 'W' {
						r.Violations = []Violation{{}}
					}
					return r
				}
			})
			var skipped []int
			for i, r := range found {
				if r != nil && slices.Contains(r.Reasons, skippedKey) {
					skipped = append(skipped, i)
				}
			}
			require.Equal(t, c.skipped, skipped, c.keys)
			if parallel == nil {
				require.Equal(t, c.thorough, thorough, c.keys)
			}
		}
	}
}
