package workloads_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/harness"
	"ordeal/workloads"
)

// probed is a system that has the step partial-healing, and is probed once more at the end.
type probed struct {
	scriptedSystem
	run *harness.Handle
}

func (s *probed) Extend(run *harness.Handle) harness.Extension {
	s.run = run
	kind := harness.PartialHealingStep
	kind.Run = func(step *harness.StepRun) error {
		return step.HealPartially(harness.PartialHealing{})
	}
	return harness.Extension{Load: harness.Phase{harness.Steps{kind}}, Quiet: harness.Phase{harness.Check{Run: run.Probe}}}
}

func TestProbesKeepEachHistoryValid(t *testing.T) {
	t.Parallel()
	forEachWorkload(t, func(t *testing.T, c scriptCase) {
		system := &probed{scriptedSystem: c.newSystem()}
		s, err := harness.Run(harness.Config{
			System:   system,
			Workload: c.workload,
			Duration: 200 * time.Millisecond,
			Schedule: "then partial-healing nemesis(transfer-leader) only(1003)\nthen power-loss",
		})
		require.NoError(t, err)
		require.Equal(t, checker.OK, s.Verdict, s.Reasons)
		require.Equal(t, []string{"not exercised: leader-rotation (the system cannot transfer its leadership)"},
			s.DescribeChecks()[1:], "all other checks have passed")
		if load, _ := workloads.ByName(c.workload); !load.HasFixedKeys() {
			require.True(t, slices.ContainsFunc(system.run.History().Ops, func(op checker.Op) bool {
				return op.Kind == load.ProbeKinds()[0] && op.Outcome == checker.Ok && strings.Contains(op.Key, "/served1/")
			}))
		}
	})
}
