package nemesis

import (
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/world"
)

// exitingTarget is a target whose nodes exit as soon as they are restarted.
type exitingTarget struct {
	*processTarget
	restarts int
}

func (e *exitingTarget) Restart(world.NodeID) error {
	e.restarts++
	return nil
}

func TestRestartsBackOff(t *testing.T) {
	t.Parallel()
	target := &exitingTarget{processTarget: newProcessTarget(3)}
	require.NoError(t, target.Kill(2))
	require.Contains(t, awaitAllServing(target.f.p, target).Text, "is not serving after 20s")
	require.Equal(t, 15, target.restarts)
}
