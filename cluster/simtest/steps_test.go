package simtest

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/cluster/simtest/internal/state"
	"ordeal/cluster/simtest/internal/steps"
	"ordeal/harness"
	"ordeal/harness/runs"
	"ordeal/internal/testutil"
	"ordeal/internal/xslices"
	"ordeal/nemesis"
	"ordeal/world"
	"ordeal/world/sim"
)

// TestEveryStepIsChosen verifies that kinds have unique names and valid families, and that no
// precondition is so narrow that ordinary seeds never meet it. Only paired interruptions need a night's seeds.
func TestEveryStepIsChosen(t *testing.T) {
	t.Parallel()
	missing := map[string]bool{}
	quiet := []steps.Kind{
		steps.HealedCalls, steps.Overload, steps.SplitLimits, steps.RealSize, steps.Disaster,
	}
	for _, k := range slices.Concat(steps.DuringSchedule, steps.AfterSchedule, quiet) {
		require.False(t, missing[k.Name], "duplicate kind %s", k.Name)
		require.NoError(t, nemesis.Selection(slices.Concat(k.Needs, k.Uses)).Check(), k.Name)
		missing[k.Name] = true
	}
	for seed := uint64(0); len(missing) > 0; seed++ {
		require.Less(t, seed, uint64(300), "never chosen: %v", slices.Sorted(maps.Keys(missing)))
		cfg := state.Config{Clients: 8, Duration: time.Second, Nemesis: nemesisNames(), Defaults: []string{state.RandomValue}}
		offset := uint64(0)
		if len(missing) == 1 && missing["paired-interruptions"] {
			offset = state.NightlySeedMin
		}
		r := assembleRun(configFor(cfg, []string{"register", "txn"}[seed%2], offset+seed))
		prepared, err := r.prepare(r.Config.Encode())
		require.NoError(t, err)
		require.NoError(t, prepared.Close())
		for _, step := range r.Plan.Steps {
			delete(missing, step.Name)
		}
	}
}

// traced is the store with an observer of the simulator's events.
type traced struct {
	system
	onEvent func(sim.TraceEvent)
}

// Configure implements harness.Configurer.
func (t traced) Configure(p *harness.Parameters) {
	t.system.Configure(p)
	p.World.OnEvent = t.onEvent
}

// executeTraced performs a run that must pass. It also returns the events in which the simulator
// injected a fault, which do not depend on what the run has recorded.
func executeTraced(t *testing.T, h runs.Config) (s *runs.Summary, faults []sim.TraceEvent) {
	cfg, err := state.Decode(h)
	require.NoError(t, err)
	kinds := []sim.Kind{sim.KindCrash, sim.KindCut, sim.KindPause, sim.KindDisk, sim.KindClock}
	observed := traced{system: system{r: assembleRun(cfg)}, onEvent: func(e sim.TraceEvent) {
		isLinkFault := e.Kind == sim.KindNet && e.Node != 0
		if isLinkFault || slices.Contains(kinds, e.Kind) {
			faults = append(faults, e)
		}
	}}
	s, err = harness.Execute(harness.Config{Config: h, System: observed})
	require.NoError(t, err)
	require.NoError(t, s.Err(), "plan:\n%s", s.Schedule)
	return s, faults
}

// shortConfig returns the configuration of a run that consists mostly of its steps.
func shortConfig(families string, seed uint64) runs.Config {
	workload := []string{"register", "txn"}[seed%2]
	return runs.Config{Workload: workload, Seed: seed, Nemesis: families, Duration: 300 * time.Millisecond, Clients: 2}
}

// TestNoneMeansNone checks that no node is stopped, wiped or cut off, and no disk is broken. A disk
// can be wiped only while its node is down.
func TestNoneMeansNone(t *testing.T) {
	t.Parallel()
	for seed := range testutil.Size[uint64](4, 100) {
		s, faults := executeTraced(t, shortConfig("none", seed+1))
		require.Empty(t, faults, "seed %d", s.Seed)
		require.Zero(t, s.Attempted(), "seed %d", s.Seed)
	}
}

// TestChecksInjectNoFaults checks that a run with all families has no faults beyond its plan.
func TestChecksInjectNoFaults(t *testing.T) {
	t.Parallel()
	for seed := range testutil.Size[uint64](2, 20) {
		s, faults := executeTraced(t, shortConfig("all", seed+1).WithSchedule(""))
		require.Empty(t, faults, "seed %d", s.Seed)
		require.Empty(t, s.Faults, "seed %d", s.Seed)
	}
}

// TestGivenPlanRepeatsTheRun checks that the text of a generated plan is complete.
func TestGivenPlanRepeatsTheRun(t *testing.T) {
	t.Parallel()
	h := shortConfig("kill,split,merge,disaster", 3)
	generated, _ := executeTraced(t, h)
	h.Nemesis = runs.DefaultNemesis // as with -schedule
	given, _ := executeTraced(t, h.WithSchedule(generated.Schedule))
	require.Equal(t, generated.TraceHash, given.TraceHash)
}

// TestSplitMeansSplits checks that one family admits no other. Seed 2 has the settings of a
// real-size run.
func TestSplitMeansSplits(t *testing.T) {
	t.Parallel()
	for seed := range testutil.Size[uint64](2, 30) {
		h := shortConfig("split", seed+1)
		if h.Seed == 1 {
			h.Schedule = "then contention nemesis(split)"
		}
		s, faults := executeTraced(t, h)
		require.Empty(t, faults, "seed %d", s.Seed)
		for _, f := range s.Faults {
			require.Contains(t, []string{state.NoVariant, "split"}, f.Kind, f.Title())
		}
	}
}

// TestRunsKeepToTheirFamily checks the record of a run with a single family, and the faults that
// the simulator has traced.
func TestRunsKeepToTheirFamily(t *testing.T) {
	t.Parallel()
	// These families must cause no other kinds of faults in the simulator. The others restart
	// nodes, for example.
	traced := map[string][]sim.Kind{
		"conf-change":     nil,
		"transfer-leader": nil,
		"admin":           nil,
		"merge":           {sim.KindNet},
		"partition":       {sim.KindCut},
		"net":             {sim.KindNet},
		"pause":           {sim.KindPause},
		"clock":           {sim.KindClock},
	}
	for _, family := range testutil.Size(nemesis.Selection{"conf-change", "net"}, nemesis.All()) {
		if family == "upgrade" { // the simulated store has only one version
			continue
		}
		allowed := []string{state.NoVariant, family}
		if family == "crash" { // see nemesis.Selection
			allowed = append(allowed, "kill")
		}
		for seed := range testutil.Size[uint64](1, 2) {
			s, faults := executeTraced(t, shortConfig(family, seed+1))
			for _, f := range s.Faults {
				require.Contains(t, allowed, f.Kind, "seed %d: %s", s.Seed, f.Title())
			}
			for _, e := range faults {
				if kinds, isListed := traced[family]; isListed {
					require.Contains(t, kinds, e.Kind, "%s, seed %d: %v", family, s.Seed, e)
				}
			}
		}
	}
}

// TestFaultsOfStepsAreRecorded checks that each crash, cut and disk fault that the simulator has
// injected during a step coincides with a recorded fault.
func TestFaultsOfStepsAreRecorded(t *testing.T) {
	t.Parallel()
	for seed := range testutil.Size[uint64](1, 20) {
		h := shortConfig("all", seed+1)
		for _, name := range []string{"pd-rotation", "pd-isolated-member", "contention", "partial-healing", "disaster"} {
			h.Schedule += fmt.Sprintf("then %s seed(%d)\n", name, seed)
		}
		s, faults := executeTraced(t, h)
		require.NotEmpty(t, faults)
		for _, e := range faults {
			// The simulator traces the end of a fault of links or disks like its start.
			mayBeHealing := e.Kind == sim.KindNet || e.Kind == sim.KindDisk
			isFault := func(f world.FaultRecord) bool {
				if f.Kind == "merge" && e.Kind == sim.KindNet {
					return f.From() <= e.Time && e.Time <= f.To()+1
				}
				isAt := func(at world.Time) bool { return at.Sub(e.Time).Abs() <= time.Nanosecond } // f has seconds
				return f.Skipped == "" && ((f.IsFault() && isAt(f.From())) || (mayBeHealing && isAt(f.To())))
			}
			isRecorded := slices.ContainsFunc(s.Faults, isFault)
			require.True(t, isRecorded, "seed %d: %v", s.Seed, e)
		}
	}
}

// TestContentionPerformsOnlyTheListedActions also checks that the listed actions keep their times,
// and that listing all of them changes nothing that the cluster can observe.
func TestContentionPerformsOnlyTheListedActions(t *testing.T) {
	t.Parallel()
	numbered := func(only []int) []world.FaultRecord {
		h := shortConfig("all", 4)
		h.Schedule = nemesis.Step{Name: harness.ContentionStep.Name, Seed: 7, Only: only}.String()
		s, _ := executeTraced(t, h)
		return xslices.Filter(s.Faults, func(a world.FaultRecord) bool { return a.Action != 0 })
	}
	numbersOf := func(actions []world.FaultRecord) []int {
		numbers := xslices.Map(actions, func(a world.FaultRecord) int { return a.Action })
		return slices.Compact(slices.Sorted(slices.Values(numbers)))
	}
	all := numbered(nil)
	require.Equal(t, all, numbered(numbersOf(all)))

	// Reactions have higher numbers, and would lack their causes.
	const plannedMax = 1000
	requests := xslices.Filter(all, func(a world.FaultRecord) bool {
		return a.IsFault() && !a.HasSource() && a.Action < plannedMax
	})
	kept := []world.FaultRecord{requests[len(requests)/2], requests[len(requests)-1]}
	few := numbered(numbersOf(kept))
	require.Equal(t, numbersOf(kept), numbersOf(few))
	require.Equal(t, kept[1].AtS, few[1].AtS)
}

// TestDisasterWithoutCircumstances checks that only() leaves the losses and the recovery.
func TestDisasterWithoutCircumstances(t *testing.T) {
	t.Parallel()
	h := shortConfig("all", 4)
	h.Schedule = "then disaster seed(3) only()"
	s, _ := executeTraced(t, h)
	require.Positive(t, s.Attempted())
	for _, f := range xslices.Filter(s.Faults, world.FaultRecord.IsFault) {
		require.Equal(t, steps.DisasterVariant, f.Kind, f.Title())
	}
}

// TestClientsRunDuringStepsUnderLoad checks that each such step has successful operations in the
// history, and that they observe its changes.
func TestClientsRunDuringStepsUnderLoad(t *testing.T) {
	t.Parallel()
	r := shortRunWith(t, 4, "then race seed(1)\n+0.1s transfer-leader region(0) to(0)\n"+
		"then interruptions seed(1)\nthen contention seed(1)")
	r.Play()
	s := r.Summary()
	require.NoError(t, s.Err())
	stages := xslices.Filter(s.Stages, func(stage runs.Stage) bool { return stage.Step != 0 })
	require.Len(t, stages, 3)
	require.NotContains(t, slices.Collect(maps.Values(s.Interruptions)), 0, "each round meets its state")
	require.NotEmpty(t, s.Interruptions)
	for _, stage := range stages {
		succeeded := xslices.Count(r.Handle.History().Ops, func(op checker.Op) bool {
			return op.Outcome == checker.Ok && stage.StartS < op.Invoke.Seconds() && op.Return.Seconds() < stage.EndS
		})
		require.Positive(t, succeeded, stage.Name)
	}
	require.Greater(t, s.Changes[world.LeaderTransfer], s.Unobserved[world.LeaderTransfer])
}

// TestHistoryChecksLeaveNoCheckUnfinished has enough seeds for some to postpone the probe, whose
// second half is muted.
func TestHistoryChecksLeaveNoCheckUnfinished(t *testing.T) {
	t.Parallel()
	for seed := range testutil.Size[uint64](6, 40) {
		cfg := shortConfig("none", seed+1).WithSchedule("")
		cfg.Checks = runs.HistoryChecks
		executeTraced(t, cfg)
	}
}

func TestStepWithoutItsFaultsIsOmittedWithAWarning(t *testing.T) {
	t.Parallel()
	s, _ := executeTraced(t, shortConfig("all", 1).WithSchedule("then handover"))
	require.Contains(t, strings.Join(s.Warnings, "\n"), "its faults must follow its line")
}
