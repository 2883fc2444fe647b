package nemesis

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// TestFormerStateNames checks that a schedule may name a state as an earlier build did.
func TestFormerStateNames(t *testing.T) {
	t.Parallel()
	parse := func(state string) Schedule {
		s, err := ParseSchedule("+1s for 1s when " + state + " region(3) within 1s: partition isolate(matched-store)\n")
		require.NoError(t, err, state)
		return s
	}
	for former, current := range formerStateNames {
		require.NotContains(t, formerStateNames, current, "the parser renames a state only once")
		require.Equal(t, parse(current), parse(former))
	}
}
