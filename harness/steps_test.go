package harness_test

import (
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/harness"
	"ordeal/harness/known"
	"ordeal/harness/runs"
	"ordeal/internal/xslices"
	"ordeal/nemesis"
	"ordeal/world"
)

// stepping is a toy with steps, whose actions do nothing.
type stepping struct{ toy }

func (*stepping) Extend(*harness.Handle) harness.Extension {
	record := func(step *harness.StepRun) error {
		step.Record(world.FaultRecord{Description: "acts"})
		return nil
	}
	pauseThrice := func(step *harness.StepRun) error {
		for n := 1; n <= 3; n++ {
			if step.Performs(n) {
				step.Record(world.FaultRecord{Action: n, Variant: "pause/node", Description: "pauses"})
			}
		}
		return nil
	}
	lose := func(step *harness.StepRun) error {
		step.RecordLater(func() []world.FaultRecord { return []world.FaultRecord{{Description: "loses"}} })
		return checker.Property{Title: "loss"}.Violation("n1 is empty")
	}
	giveUp := func(*harness.StepRun) error { return errors.New("no response") }
	return harness.Extension{
		Start:  harness.Phase{harness.Steps{{Name: "setup", Run: giveUp}}},
		Load:   harness.Phase{harness.Steps{{Name: "calls", Concurrent: true, PerRun: 2, Once: true, Run: record}}},
		Healed: harness.Phase{harness.Steps{{Name: "prelude", Run: record}}},
		Quiet: harness.Phase{
			harness.Steps{
				{Name: "pauses", PerRun: 2, Needs: []string{"pause"}, Selective: true, Run: pauseThrice},
				{Name: "exotic", PerRun: 1, Unavailable: "it needs a PD", Run: record},
				{Name: "loss", Run: lose},
				{Name: "slow", Run: giveUp},
			},
			harness.Steps{{Name: "finale", Once: true, PerRun: 3, Uses: []string{"pause", "kill"}, Run: record}},
		},
	}
}

// runSteps performs a short run of the toy with steps.
func runSteps(families, plan string) (*runs.Summary, error) {
	return harness.Run(harness.Config{
		System:   new(stepping),
		Nemesis:  families,
		Schedule: plan,
		Duration: time.Second / 2,
		Clients:  1,
	})
}

func TestGeneratedPlanFollowsTheFamilies(t *testing.T) {
	t.Parallel()
	s, err := runSteps("none", "")
	require.NoError(t, err)
	require.Regexp(t, `^during calls seed\(\d+\)\nthen finale seed\(\d+\) nemesis\(none\)\n$`, s.Schedule)
	require.Zero(t, s.Attempted())

	s, err = runSteps("pause", "")
	require.NoError(t, err)
	require.NoError(t, s.Err())
	require.Regexp(t, `\nduring calls .*\n(then pauses seed\(\d+\) nemesis\(pause\)\n){2}then finale .* nemesis\(pause\)\n$`, s.Schedule)
	require.Contains(t, s.String(), ", 8 of 8 faults took effect", "two of the schedule, and six of the steps")

	given, err := runSteps("none", s.Schedule)
	require.NoError(t, err)
	require.Equal(t, s.TraceHash, given.TraceHash)
	require.Equal(t, s.Faults, given.Faults)
}

func TestGivenPlanIsTheWholePlan(t *testing.T) {
	t.Parallel()
	s, err := runSteps("all", nemesis.Plan{}.String())
	require.NoError(t, err)
	require.NoError(t, s.Err())
	require.Empty(t, s.Faults)

	s, err = runSteps("all", "then exotic\nthen pauses nemesis(kill)\nthen pauses only(2)")
	require.NoError(t, err)
	require.Len(t, s.Faults, 1)
	require.Equal(t, []int{3, 2}, []int{s.Faults[0].Step, s.Faults[0].Action})
	require.Len(t, s.Warnings, 2)
	require.Contains(t, s.DescribeChecks(), "not exercised: exotic (it needs a PD)")
	require.Contains(t, s.String(), ", 1 of 1 faults took effect")
}

func TestStepsAreDueChecks(t *testing.T) {
	t.Parallel()
	s, err := runSteps("all", "then slow")
	require.NoError(t, err)
	require.Equal(t, checker.INCONCLUSIVE, s.Verdict)

	s, err = runSteps("all", "then pauses only()\nthen loss\nthen finale")
	require.NoError(t, err)
	require.Equal(t, checker.FAIL, s.Verdict)
	require.Equal(t, "loss", s.FailedIn.Name)
	require.Equal(t, 2, s.FailedIn.Step)
	require.Equal(t, []string{"loses"}, xslices.Map(s.Faults, func(a world.FaultRecord) string { return a.Description }))
	require.Equal(t, s.Events, xslices.Sum(s.Stages, func(stage runs.Stage) uint64 { return stage.Events }))
}

func TestInvalidStepsAreUsageErrors(t *testing.T) {
	t.Parallel()
	for plan, want := range map[string]string{
		"then dance":                       `unknown step "dance" (valid: setup, calls, prelude,`,
		"then calls":                       `must begin with "during"`,
		"during calls\nduring calls":       "only one such step",
		"then finale only(1)":              "remove only(...)",
		"then pauses\n+0s for 1s kill all": "pauses takes no faults",
		"then finale\nthen pauses":         "it cannot follow finale",
		"then finale\nthen finale":         "only one such step",
	} {
		_, err := runSteps("all", plan)
		require.True(t, runs.IsUsage(err), plan)
		require.ErrorContains(t, err, want)
	}
}

func TestStepOfHealedPhasePrecedesTheFinalReads(t *testing.T) {
	t.Parallel()
	s, err := runSteps("none", "then prelude\nthen finale")
	require.NoError(t, err)
	require.Equal(t, "passed: history, availability, healing, prelude, final reads, final probes, finale", s.DescribeChecks()[0])

	_, err = runSteps("none", "then pauses\nthen prelude")
	require.ErrorContains(t, err, "it cannot follow pauses")
}

func TestCheckOfTheSetupReplacesTheWorkload(t *testing.T) {
	t.Parallel()
	s, err := runSteps("none", "then setup")
	require.NoError(t, err)
	require.Equal(t, []string{known.KindInvalidSetup + ": no response"}, s.Reasons)
	require.Zero(t, s.Ops.Total())

	_, err = runSteps("none", "during calls\nthen setup")
	require.ErrorContains(t, err, "remove all other lines")
}

func TestOtherSystemsRejectTheWorkloadOfPD(t *testing.T) {
	t.Parallel()
	_, err := harness.Run(harness.Config{System: new(stepping), Workload: "pd"})
	require.True(t, runs.IsUsage(err))
	require.ErrorContains(t, err, "ordeal run")
}
