package stress

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"ordeal/simproc"
)

// The failure needs some of the stalls, each with a length of its own.
func TestShrinkingFindsTheNeededStalls(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		s := stallShrinker{isSpent: func() bool { return false }}
		want := map[uint64]time.Duration{}
		for id := range rapid.Uint64Range(0, 40).Draw(t, "stalls") {
			s.needed = append(s.needed, simproc.Stall{ID: id, Length: defaultStall})
			if least := rapid.IntRange(-100, 32).Draw(t, "milliseconds"); least > 0 && len(want) < stallsShownMax {
				want[id] = time.Duration(least) * time.Millisecond
			}
		}
		s.attempt = func(stalls []simproc.Stall) ([]simproc.Stall, bool) {
			sufficient := 0
			for _, stall := range stalls {
				if least, isNeeded := want[stall.ID]; isNeeded && stall.Length >= least {
					sufficient++
				}
			}
			return stalls, sufficient == len(want)
		}
		s.shrink()
		got := map[uint64]time.Duration{}
		for _, stall := range s.needed {
			got[stall.ID] = stall.Length
		}
		require.Equal(t, want, got)
	})
}
