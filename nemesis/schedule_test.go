package nemesis

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// TestMessageDelayMax checks that network delays and stalls add up.
func TestMessageDelayMax(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]time.Duration{
		"+1.000s for 1.000s kill all\n":                                              0,
		"+1.000s for 1.000s net all loss(0) duplicate(0) reorder(0) delay(0.872s)\n": 872 * time.Millisecond,
		"+1.000s restart loop store(1) times(4) late(0.250s)\n":                      250 * time.Millisecond,
		"+1.000s for 1.000s net all loss(0) duplicate(0) reorder(0) delay(0.300s)\n" +
			"+1.000s for 1.000s delay-at crashAfterApply all by 0.200s\n" +
			"+2.000s for 1.000s when merging within 1.000s: delay-at crashAfterApply all by 0.400s\n": 700 * time.Millisecond,
	} {
		s, err := ParseSchedule(text)
		require.NoError(t, err)
		require.Equal(t, want, s.MessageDelayMax(), text)
	}
}
