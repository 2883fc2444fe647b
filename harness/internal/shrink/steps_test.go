package shrink

import (
	"context"
	"fmt"
	"runtime"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/checker/report"
	"ordeal/harness/runs"
	"ordeal/nemesis"
	"ordeal/nemesis/fault"
	"ordeal/workloads"
	"ordeal/world"
)

const (
	// stormActions is the number of actions of the step storm. Action n concerns region n%stormRegions.
	stormActions = 200
	stormRegions = 10
	// failingRegion is the region of all failures of a steppingSystem.
	failingRegion = 7
)

const stormPlan = `+1.000s for 1.000s kill all
during calls seed(1)
then race seed(2)
  +0.000s split region(0)
  +0.100s for 0.100s kill store(1)
  +0.200s merge region(0) left
then storm seed(3)
then race seed(4)
  +0.000s merge region(3) left
`

// steppingSystem is an Executor whose runs fail at the end of the first step for which it returns
// true. Each step takes one second, and each run one processor second.
type steppingSystem func(run fakeRun, step nemesis.Step) (fails bool)

func (fails steppingSystem) Run(_ context.Context, c runs.Config) (*runs.Summary, error) {
	run := parseFakeRun(c)
	now := world.Time(time.Second)
	s := &runs.Summary{Verdict: checker.OK, Schedule: c.Schedule, ProcessorS: 1}
	s.Times = runs.Times{FaultsStart: now, FaultsEnd: now.Add(c.Duration)}
	s.Script = &workloads.Script{Version: workloads.ScriptVersion, Origin: now}
	s.Faults = recordsOf(run.faults, 0, now)
	now = s.Times.FaultsEnd

	for i, step := range run.steps {
		if step.Concurrent {
			continue
		}
		stage := runs.Stage{Name: step.Name, Step: i + 1, StartS: now.Seconds(), EndS: now.Seconds() + 1}
		s.Stages = append(s.Stages, stage)
		s.Faults = append(s.Faults, recordsOf(step.Schedule, i+1, now)...)
		s.Faults = append(s.Faults, stormOf(step, i+1, now)...)
		now = now.Add(time.Second)
		if fails(run, step) {
			s.Verdict = checker.FAIL
			s.Kind = "lost region"
			s.Times.Failure = now.Add(-time.Millisecond)
			s.FailedIn = &stage
			s.Focus = report.Focus{Failed: world.Objects{Regions: []uint64{failingRegion}}}
			break
		}
	}
	s.VirtualS = now.Seconds()
	return s, nil
}

// recordsOf returns the records of a schedule that began at start.
func recordsOf(schedule nemesis.Schedule, step int, start world.Time) (records []world.FaultRecord) {
	for i, e := range schedule {
		records = append(records, world.FaultRecord{
			Fault:      fault.Text(e.Fault),
			Step:       step,
			Entry:      i,
			AtS:        start.Add(e.At).Seconds(),
			HealS:      start.Add(e.At + e.For).Seconds(),
			TookEffect: true,
		})
	}
	return records
}

// stormOf returns the actions of a step that began at start. Only a storm has any.
func stormOf(step nemesis.Step, position int, start world.Time) (actions []world.FaultRecord) {
	for n := 1; n <= stormActions && step.Name == "storm"; n++ {
		if step.Performs(n) {
			actions = append(actions, world.FaultRecord{
				AtS:         start.Add(time.Duration(n) * time.Millisecond).Seconds(),
				HealS:       start.Add(time.Duration(n) * time.Millisecond).Seconds(),
				Entry:       fault.NoEntry,
				TookEffect:  true,
				Step:        position,
				StepName:    step.Name,
				Action:      n,
				Description: fmt.Sprint("sends request ", n),
				Regions:     []uint64{uint64(n % stormRegions)},
			})
		}
	}
	return actions
}

// shrinkStorm shrinks the run of stormPlan, and returns the result and the finished search.
func shrinkStorm(t *testing.T, runner runs.Runner, budget time.Duration) (*runs.Summary, Effort) {
	t.Helper()
	first, err := runner.Run(t.Context(), runs.Config{Schedule: stormPlan}.WithDefaults())
	require.NoError(t, err)
	small, search, err := Run(t.Context(), first, Options{Runner: runner, Budget: budget})
	require.NoError(t, err)
	return small, search
}

// needsThreeActions is a bug that needs two actions on the failing region, and one on another.
func needsThreeActions(_ fakeRun, step nemesis.Step) bool {
	return step.Name == "storm" && step.Performs(17) && step.Performs(92) && step.Performs(147)
}

func TestShrinkKeepsNeededActions(t *testing.T) {
	t.Parallel()
	small, _ := shrinkStorm(t, runs.Runner{Executor: steppingSystem(needsThreeActions)}, time.Hour)
	require.Equal(t, "then storm seed(3) only(17,92,147)\n", small.Schedule)
	require.Empty(t, small.Config.Script.Lines)
	require.Equal(t, 3, lengthOf(small))
}

func TestShrinkFollowsTheFailingRegion(t *testing.T) {
	t.Parallel()
	system := steppingSystem(func(_ fakeRun, step nemesis.Step) bool {
		return step.Name == "storm" && step.Performs(failingRegion) && step.Performs(failingRegion+100)
	})
	small, _ := shrinkStorm(t, runs.Runner{Executor: system}, 2*time.Second)
	actions := slices.DeleteFunc(small.Faults, world.FaultRecord.IsFault)
	require.Len(t, actions, stormActions/stormRegions, "the second attempt has only that region's actions")
}

func TestShrinkKeepsNeededEntriesOfEarlierStep(t *testing.T) {
	t.Parallel()
	isKill := func(e fault.Entry) bool { return fault.Text(e.Fault) == "kill store(1)" }
	system := steppingSystem(func(run fakeRun, step nemesis.Step) bool {
		return step.Name == "storm" && slices.ContainsFunc(nemesis.Plan{Steps: run.steps}.Entries(), isKill)
	})
	small, _ := shrinkStorm(t, runs.Runner{Executor: system}, time.Hour)
	require.Equal(t, "then race seed(2)\n  +0.100s for 0.100s kill store(1)\nthen storm seed(3) only()\n", small.Schedule)
}

func TestShrinkTriesOtherSeedsOfStep(t *testing.T) {
	t.Parallel()
	system := steppingSystem(func(run fakeRun, step nemesis.Step) bool {
		return step.Name == "storm" && (step.Seed == 5 || len(run.faults) > 0)
	})
	small, _ := shrinkStorm(t, runs.Runner{Executor: system}, time.Hour)
	require.Equal(t, "then storm seed(5) only()\n", small.Schedule)
}

func TestShrinkCutsAnIrreducibleRun(t *testing.T) {
	t.Parallel()
	system := steppingSystem(func(run fakeRun, step nemesis.Step) bool {
		return step.Seed == 2 && run.Schedule == stormPlan && run.SecondSeed == 0 && run.Script == nil
	})
	runner := runs.Runner{Executor: system}
	first, err := runner.Run(t.Context(), runs.Config{Schedule: stormPlan}.WithDefaults())
	require.NoError(t, err)
	first.VirtualS += 10
	small, _, err := Run(t.Context(), first, Options{Runner: runner})
	require.NoError(t, err)
	require.Equal(t, first.Times.Failure.Add(time.Millisecond), small.Config.CutAt)
}

// TestShrinkKeepsAGeneratedPlanGenerated uses a failure that disappears if the same plan is given as
// text, as that of a simulated server may.
func TestShrinkKeepsAGeneratedPlanGenerated(t *testing.T) {
	t.Parallel()
	runner := runs.Runner{Executor: fakeRuns(func(c fakeRun, s *runs.Summary) (bool, error) {
		s.Schedule = "+0.500s for 1.000s kill all\n"
		s.Times.Failure = world.Time(time.Second)
		s.VirtualS = 10
		return c.Schedule == "", nil
	})}
	first, err := runner.Run(t.Context(), runs.Config{}.WithDefaults())
	require.NoError(t, err)
	small, _, err := Run(t.Context(), first, Options{Runner: runner})
	require.NoError(t, err)
	require.Positive(t, small.Config.CutAt)
	require.Empty(t, small.Config.Schedule)
}

// TestShrinkIsIndependentOfCores uses a bug that also depends on the second seed, and runs that take
// different times.
func TestShrinkIsIndependentOfCores(t *testing.T) {
	t.Parallel()
	system := steppingSystem(func(run fakeRun, step nemesis.Step) bool {
		hash := run.Config.Fingerprint()
		for range hash % 100 {
			runtime.Gosched()
		}
		return needsThreeActions(run, step) && (run.Schedule == stormPlan || hash%2 == 0)
	})
	for _, budget := range []time.Duration{25 * time.Second, time.Hour} {
		serial, serialSearch := shrinkStorm(t, runs.Runner{Executor: system, Workers: 1}, budget)
		parallel, parallelSearch := shrinkStorm(t, runs.Runner{Executor: system, Workers: 8}, budget)
		require.Equal(t, serial.Config, parallel.Config)
		require.Equal(t, serialSearch.Attempts, parallelSearch.Attempts)
	}
}

func TestShrinkIsBoundedByProcessorTime(t *testing.T) {
	t.Parallel()
	_, search := shrinkStorm(t, runs.Runner{Executor: steppingSystem(needsThreeActions)}, 7*time.Second)
	require.True(t, search.TimedOut)
	require.Equal(t, 7, search.Attempts)
}
