package harness_test

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/harness"
	"ordeal/world"
)

// stuckSystem is a toy with wall clocks, whose second node violates a property after the healing.
type stuckSystem struct {
	toy
	property checker.Property
}

func (stuckSystem) JumpWallClock(world.NodeID, time.Duration) error { return nil }

func (s stuckSystem) Extend(h *harness.Handle) harness.Extension {
	check := func() error {
		v := s.property.Violation("the node is stuck")
		v.Concerns.Nodes = []world.NodeID{2}
		h.Violate(v)
		return nil
	}
	return harness.Extension{Healed: harness.Phase{harness.Check{Run: check}}}
}

func TestFailureOfProgressMentionsWrongClock(t *testing.T) {
	t.Parallel()
	warnings := func(stalls bool, fault string) string {
		c := harness.Config{System: stuckSystem{property: checker.Property{Title: "stuck", Stalls: stalls}}}
		c.Duration = time.Second
		s, err := harness.Run(c.WithSchedule("+0.1s " + fault))
		require.NoError(t, err)
		require.Equal(t, checker.FAIL, s.Verdict)
		return strings.Join(s.Warnings, "\n")
	}
	require.Contains(t, warnings(true, "clock store(2) back(120s)"), "a clock has jumped: healing does not correct")
	require.NotContains(t, warnings(true, "clock store(3) back(120s)"), "clock")
	require.NotContains(t, warnings(true, "clock store(2) back(0.01s)"), "clock")
	require.NotContains(t, warnings(true, "clock-strobe store(2) by 120s times(2)"), "clock")
	require.NotContains(t, warnings(false, "clock store(2) back(120s)"), "clock")
}
