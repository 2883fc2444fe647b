package harness_test

import (
	"maps"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/harness"
	"ordeal/harness/runs"
	"ordeal/nemesis/target"
	"ordeal/world"
)

// withSurvivor is a system whose node n3 has survived errors of its disk. Its restart restores its copy.
type withSurvivor struct {
	*copies
	// Processes is nil. The run calls only the methods below.
	target.Processes
	isRestarted bool
	// comparedInTime is set if the replicas were compared before that restart.
	comparedInTime bool
}

func (s *withSurvivor) Survivors() []world.NodeID {
	if s.isRestarted {
		return nil
	}
	return []world.NodeID{3}
}

func (s *withSurvivor) RestartSurvivors() {
	s.isRestarted, s.cannotLead = true, false
	s.data[3] = maps.Clone(s.data[1])
}

func (*withSurvivor) Exited() []world.NodeID               { return nil }
func (*withSurvivor) Impaired() []world.NodeID             { return nil }
func (*withSurvivor) Serves(world.Proc, world.NodeID) bool { return true }

func (s *withSurvivor) Extend(*harness.Handle) harness.Extension {
	return harness.Extension{CompareRunning: func() error {
		s.comparedInTime = !s.isRestarted
		return nil
	}}
}

// runWithSurvivor runs a plan in which n3 does not lead before the faults have ended.
func runWithSurvivor(t *testing.T, flawed *copies) *runs.Summary {
	system := &withSurvivor{copies: flawed}
	s, err := harness.Run(harness.Config{
		System:   system,
		Duration: time.Second,
		Schedule: "then leader-rotation",
	})
	require.NoError(t, err)
	require.True(t, system.comparedInTime)
	require.True(t, system.isRestarted)
	return s
}

func TestSurvivorIsReadBeforeItsRestart(t *testing.T) {
	t.Parallel()
	s := runWithSurvivor(t, &copies{dropsWrites: true})
	require.Equal(t, checker.Violated, dueCheckOf(s, runs.HistoryChecks).State)
}

func TestSurvivorNeedNotServeBeforeItsRestart(t *testing.T) {
	t.Parallel()
	s := runWithSurvivor(t, &copies{cannotLead: true})
	require.Equal(t, checker.OK, s.Verdict, s.Reasons)
}
