package catalog_test

import (
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/world"
)

func TestClockStrobe(t *testing.T) {
	t.Parallel()
	s := newProcessTarget(3)
	r := runOn(t, s.f, "+1s clock-strobe store(3) by 2s times(2)", s)[0]
	require.Equal(t, "clock of node3 jumped by 2.000s and back, 2 times", r.Evidence)
	require.True(t, r.TookEffect)
	require.Equal(t, []string{"clock 3 by 2s", "clock 3 by -2s", "clock 3 by 2s", "clock 3 by -2s"}, s.f.calls)
}

// stuckClocks allows only one clock jump.
type stuckClocks struct {
	*processTarget
	moved time.Duration
}

func (s *stuckClocks) JumpWallClock(_ world.NodeID, by time.Duration) error {
	if s.moved != 0 {
		return errors.New("the clock is stuck")
	}
	s.moved = by
	return nil
}

func TestClockStrobeError(t *testing.T) {
	t.Parallel()
	s := &stuckClocks{processTarget: newProcessTarget(3)}
	r := runOn(t, s.f, "+1s clock-strobe store(3) by 2s times(2)", s)[0]
	require.Contains(t, r.Evidence, "move the clock of node3: the clock is stuck")
	require.False(t, r.TookEffect)
}
