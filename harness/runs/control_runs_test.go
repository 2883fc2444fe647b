package runs

import (
	"context"
	"errors"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/checker/report"
	"ordeal/harness/known"
	"ordeal/nemesis"
	"ordeal/nemesis/fault"
	"ordeal/world"
)

// executorFunc is an Executor.
type executorFunc func(c Config) (*Summary, error)

func (f executorFunc) Run(_ context.Context, c Config) (*Summary, error) { return f(c) }

// runWithControl performs a run with two failures that have one excuse, and a third whose excuse needs no
// control run. control returns the result of the control run. It returns the configurations of all runs.
func runWithControl(ctx context.Context, t *testing.T, control executorFunc) (s *Summary, runs []Config, err error) {
	excusedBy := func(symptom string, e *known.Excuse) known.Failure {
		return known.Failure{Name: symptom, Status: known.StatusDocumented, Symptom: symptom, Excuse: e}
	}
	lazy := &known.Excuse{Flag: "-sync"}
	executor := executorFunc(func(c Config) (*Summary, error) {
		if runs = append(runs, c); c.Prevention != "" {
			return control(c)
		}
		findings := []known.Failure{excusedBy("loss", lazy), excusedBy("gap", lazy), excusedBy("duplicate", new(known.Excuse))}
		s := &Summary{Verdict: checker.FAIL, Kind: "loss", Failures: findings, Schedule: "+1s for 1s kill all"}
		return s, writeReportData(c.Out, report.Data{Verdict: checker.FAIL, History: new(checker.History)})
	})
	c := Config{
		Files:     Files{Out: t.TempDir(), Trace: "trace"},
		Observers: Observers{OnProgress: func(Progress) {}, ConfirmExcuses: true},
	}.WithDefaults()
	s, err = Runner{Executor: executor}.Run(ctx, c)
	return s, runs, err
}

func TestResultsOfControlRuns(t *testing.T) {
	t.Parallel()
	failing := func(f known.Failure) *Summary {
		return &Summary{Verdict: checker.FAIL, Kind: f.Name, Failures: []known.Failure{f}}
	}
	for name, c := range map[string]struct {
		control *Summary
		refuted []string
		state   checker.CheckState
	}{
		"passes":          {control: &Summary{Verdict: checker.OK}, state: checker.Passed},
		"same failure":    {failing(known.Failure{Symptom: "gap"}), []string{"gap"}, checker.Violated},
		"another failure": {control: failing(known.Failure{Symptom: "panic"}), state: checker.Passed},
		"another excuse":  {control: failing(known.Failure{Symptom: "gap", Excuse: new(known.Excuse)}), state: checker.Violated},
		"no result":       {Unfinished(checker.INCONCLUSIVE, "too slow"), []string{"loss", "gap"}, checker.Unfinished},
	} {
		s, runs, err := runWithControl(t.Context(), t, func(Config) (*Summary, error) { return c.control, nil })
		require.NoError(t, err)
		require.Len(t, runs, 2+min(1, len(c.refuted)), name)
		require.Equal(t, c.refuted, s.Config.Refuted, name)
		require.Equal(t, "-sync", runs[1].Prevention)
		require.Empty(t, runs[1].Out+runs[1].Trace+runs[1].Schedule)
		require.Nil(t, runs[1].OnProgress)

		require.Len(t, s.Due, 1, name)
		require.Equal(t, c.state, s.Due[0].State, name)
		page, err := ReadReportData(s.RunDir)
		require.NoError(t, err)
		require.Equal(t, s.Due, page.Due)
	}
}

func TestAnotherFailureToRecoverRefutesAnExcuse(t *testing.T) {
	t.Parallel()
	executor := executorFunc(func(c Config) (*Summary, error) {
		f := known.Failure{Symptom: known.KindNoRecovery, Excuse: &known.Excuse{Flag: "-quota"}}
		if c.Prevention != "" {
			f = known.Failure{Symptom: known.KindNotServing}
		}
		return &Summary{Verdict: checker.FAIL, Failures: []known.Failure{f}}, nil
	})
	c := Config{Observers: Observers{ConfirmExcuses: true}}.WithDefaults()
	s, err := Runner{Executor: executor}.Run(t.Context(), c)
	require.NoError(t, err)
	require.Equal(t, []string{known.KindNoRecovery}, s.Config.Refuted)
}

// TestControlRunsInRealTime has a failure that a rule blames on the first fault of any plan.
func TestControlRunsInRealTime(t *testing.T) {
	t.Parallel()
	const plan = "+1s for 1s kill store(1)\n+3s for 1s kill store(2)"
	var plans []string
	executor := executorFunc(func(c Config) (*Summary, error) {
		plans = append(plans, c.Schedule)
		f := known.Failure{Name: "stale read", Status: known.StatusNew, Symptom: "stale read", InHistory: true}
		if parsed, _ := nemesis.ParsePlan(c.Schedule); len(parsed.Schedule) > 0 {
			f = known.Failure{Name: "bug 1", Status: known.StatusKnown, Symptom: "lost write", InHistory: true}
			f.Rules = []string{f.Name}
			f.Blame = &known.Excuse{Faults: []string{fault.Text(parsed.Schedule[0].Fault)}, Rules: f.Rules}
		}
		return &Summary{Verdict: checker.FAIL, Failures: []known.Failure{f}, Schedule: c.Schedule}, nil
	})
	c := Config{Wall: true, Schedule: plan, Observers: Observers{ConfirmExcuses: true}}.WithDefaults()
	s, err := Runner{Executor: executor}.Run(t.Context(), c)
	require.NoError(t, err)
	require.True(t, s.HasNewFailure())
	require.Equal(t, "lost write", s.Cause().Name)
	require.Len(t, plans, 3, "the run itself is not repeated")
}

// TestControlRunKeepsDependentFaults has a failure that a rule blames on a pause. A kill waits for a
// state that only the pause causes.
func TestControlRunKeepsDependentFaults(t *testing.T) {
	t.Parallel()
	const (
		pause = "pause store(1)"
		kill  = "when elected within 3.000s: kill matched-store"
		plan  = "+1s for 2s " + pause + "\n+1s for 1s " + kill
	)
	for name, c := range map[string]struct {
		killed    []world.NodeID
		killedAtS float64
		killIsBug bool
		state     checker.CheckState
		runs      int
	}{
		"another bug":       {killed: []world.NodeID{2}, killedAtS: 2, killIsBug: true, state: checker.Violated, runs: 3},
		"the known bug":     {killed: []world.NodeID{2}, killedAtS: 2, state: checker.Passed, runs: 3},
		"unknown node":      {killedAtS: 2, killIsBug: true, state: checker.Unfinished, runs: 2},
		"after the failure": {killed: []world.NodeID{2}, killedAtS: 3.5, state: checker.Passed, runs: 2},
	} {
		runs := 0
		executor := executorFunc(func(config Config) (*Summary, error) {
			runs++
			s := &Summary{Verdict: checker.FAIL, Schedule: config.Schedule}
			switch {
			case strings.Contains(config.Schedule, pause):
				rules := []string{"bug 1"}
				blame := &known.Excuse{Faults: []string{pause}, Rules: rules}
				s.Failures = known.Failures{{Status: known.StatusKnown, Symptom: "loss", AtS: 3, Rules: rules, Blame: blame}}
				s.Faults = []world.FaultRecord{
					{Fault: pause, AtS: 1, TookEffect: true},
					{Entry: 1, Fault: kill, AtS: c.killedAtS, Nodes: c.killed, TookEffect: true},
				}
			case strings.Contains(config.Schedule, kill):
				s.Verdict, s.Faults = checker.OK, []world.FaultRecord{{Fault: kill, Skipped: "no election"}}
			case c.killIsBug && strings.Contains(config.Schedule, "+2.000s for 1.000s kill store(2)"):
				s.Failures = known.Failures{{Status: known.StatusNew, Symptom: "loss"}}
			default:
				s.Verdict = checker.OK
			}
			return s, nil
		})
		config := Config{Wall: true, Schedule: plan, Observers: Observers{ConfirmExcuses: true}}.WithDefaults()
		s, err := Runner{Executor: executor}.Run(t.Context(), config)
		require.NoError(t, err)
		require.Equal(t, c.state != checker.Passed, s.HasNewFailure(), name)
		require.Len(t, s.Due, 1, name)
		require.Equal(t, c.state, s.Due[0].State, name)
		require.Equal(t, c.runs, runs, name)
		require.Equal(t, c.state == checker.Unfinished, strings.Contains(s.Reason(), "that run had no result"), name)
	}
}

func TestCanceledControlRunConfirmsNothing(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithCancel(t.Context())
	_, _, err := runWithControl(ctx, t, func(Config) (*Summary, error) {
		cancel()
		return nil, errors.New("killed")
	})
	require.ErrorIs(t, err, context.Canceled)
}

func TestControlRunWithoutADirectoryReadsNoReport(t *testing.T) {
	t.Chdir(t.TempDir())
	require.NoError(t, os.WriteFile(ReportDataFile, []byte("the user's own file"), 0o644))
	executor := executorFunc(func(Config) (*Summary, error) {
		return &Summary{Verdict: checker.FAIL, Failures: []known.Failure{{Excuse: &known.Excuse{Flag: "-sync"}}}}, nil
	})
	_, err := Runner{
		Executor: executor,
	}.Run(t.Context(), Config{Observers: Observers{ConfirmExcuses: true}}.WithDefaults())
	require.NoError(t, err)
}
