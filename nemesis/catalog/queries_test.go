package catalog_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/nemesis/catalog"
	"ordeal/nemesis/target"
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
	system := &exitingTarget{processTarget: newProcessTarget(3)}
	require.NoError(t, system.Kill(2))
	healing, err := healAll(system.f.p, system)
	require.NoError(t, err)
	require.Contains(t, healing.Text, "is not serving after 20s")
	require.Equal(t, 1+15, system.restarts, "the first start precedes the wait")
}

// slowTarget is a target that elects leaders as slowly as real systems do.
type slowTarget struct {
	target.Target
	election time.Duration
}

func (s slowTarget) Unwrap() target.Target { return s.Target }

func (s slowTarget) SetTraits(traits *target.Traits) { traits.Election = s.election }

// TestRunnerIgnoresElectionTime checks that the precautions for real servers also apply to those
// with fast elections.
func TestRunnerIgnoresElectionTime(t *testing.T) {
	t.Parallel()
	run := func(text string) []world.FaultRecord {
		s := newProcessTarget(3)
		s.started[1] = at(2 * time.Second) // serves a second later
		return runOn(t, s.f, text, slowTarget{s, 100 * time.Millisecond})
	}
	require.Equal(t, at(3*time.Second+catalog.WorkloadDuration), run("+1s for 1s kill all")[0].From())
	require.Contains(t, run("+1s restart rolling all")[0].Skipped, "is not serving")
	late := run("+4s restart rolling all\n+4.1s for 1s kill store(1)\n+9s for 1s kill store(2)")
	require.Contains(t, late[1].Skipped, "longer than planned")
}
