package harness

import (
	"context"
	"errors"
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/checker/report"
	"ordeal/harness/known"
	"ordeal/internal/xslices"
	"ordeal/world"
)

// explainingSystem has one excuse for all failures, and knows their circumstances.
type explainingSystem struct {
	System
	excuse        *known.Excuse
	circumstances known.Circumstances
}

func (s explainingSystem) Documented(Observation) *known.Excuse          { return s.excuse }
func (s explainingSystem) Circumstances(Observation) known.Circumstances { return s.circumstances }

func TestObservation(t *testing.T) {
	t.Parallel()
	r := passingRun(t)
	o := r.triage.observe(checker.Violation{Headline: "n7 differs", Message: "n7 has less"})
	require.Equal(t, []string{"n7 differs", "n7 has less", DefaultWorkload}, []string{o.Headline, o.Message, o.Workload})

	ops := []checker.Op{
		{ID: 1, Invoke: 10, Return: 20},
		{ID: 2, Invoke: 30, Return: checker.Never},
		{ID: 3, Invoke: 5, Return: 60},
	}
	for _, c := range []struct {
		checker.Violation
		since, seen world.Time
	}{
		{seen: second},
		{Violation: checker.Violation{Ops: ops[:1]}, seen: 20},
		{Violation: checker.Violation{Ops: ops, Wrong: 1}, since: 5, seen: 20},
		{Violation: checker.Violation{Ops: ops, Wrong: 2}, since: 5, seen: 60},
	} {
		o := r.triage.observe(c.Violation)
		require.Equal(t, []world.Time{c.since, c.seen}, []world.Time{o.Since, o.Seen}, c)
	}
}

func TestEachExcuseIsGivenOnce(t *testing.T) {
	t.Parallel()
	r := failedRun(t)
	excuse := &known.Excuse{
		Name:     "lazy sync",
		Note:     "see the manual",
		Evidence: "n1 lost power",
		Flag:     "-sync",
		Without:  []string{"kill"},
	}
	r.triage.cfg.System = explainingSystem{excuse: excuse}
	r.verdict.recorded = []checker.Violation{{Check: "loss"}, {Check: "loss"}, {Check: "gap"}}
	text := "): see the manual; n1 lost power; to prevent it, run with -sync and without kill"
	require.Equal(t, []string{"documented (loss" + text, "documented (gap" + text}, r.triage.documentedReasons())
	names := xslices.Map(r.triage.failures(), func(f known.Failure) string { return f.Name + ": " + f.Symptom })
	require.Equal(t, []string{"lazy sync: loss", "lazy sync: gap"}, names)
}

func TestViolationsAreGrouped(t *testing.T) {
	t.Parallel()
	r := failedRun(t, known.Rule{Message: "one"}, known.Rule{Message: "two"}, known.Rule{Message: "one", Versions: known.List{"v9.9"}})
	r.triage.cfg.System = explainingSystem{circumstances: known.Circumstances{UpgradedTo: "v2.0.1"}}
	r.verdict.recorded = []checker.Violation{
		{Check: "loss", Message: "one", At: 3 * second},
		{Check: "loss", Message: "two", At: 2 * second},
		{Check: "loss", Message: "other", At: 4 * second},
		{Check: "loss", Message: "other", At: 5 * second},
	}
	found := r.triage.failures()
	require.Len(t, found, 2)
	suggested := known.Rule{Name: "loss", Versions: known.List{"v2.0.1"}, Check: known.List{"loss"}, Message: "other"}
	require.Equal(t, []known.Rule{suggested}, found[0].Suggested)
	require.Equal(t, 2.0, found[1].AtS)
	require.Len(t, found[1].Rules, 2)
	require.Nil(t, r.triage.classify(r.verdict.recorded[0]).Resembles)
}

func TestFirstNamedRuleNamesAFailure(t *testing.T) {
	t.Parallel()
	c := Config{Known: []known.Rule{{Pattern: "loss"}, {Name: "bug 1", Pattern: "loss"}, {Name: "bug 2", Pattern: "loss"}}}
	f := c.classify(Observation{Name: "loss"}, nil /* excuse */, nil /* circumstances, which patterns do not need */)
	require.Equal(t, "bug 1", f.Name)
}

func TestUndiagnosedKeysCountOnlyAlone(t *testing.T) {
	t.Parallel()
	undiagnosed := checker.Violation{Check: "not linearizable", Workload: DefaultWorkload}
	diagnosed := checker.Violation{Check: "loss", Workload: DefaultWorkload, Ops: []checker.Op{{ID: 1}}}
	for want, violations := range map[string][]checker.Violation{
		"not linearizable": {undiagnosed},
		"loss":             {diagnosed, undiagnosed},
	} {
		r := failedRun(t)
		r.verdict.histories.result.Violations = violations
		require.Equal(t, []string{want}, xslices.Map(r.triage.failures(), func(f known.Failure) string { return f.Name }))
	}
}

func TestOnlyDistinctViolationsAreRevealed(t *testing.T) {
	t.Parallel()
	r := failedRun(t, known.Rule{Message: "one"}, known.Rule{Message: "two"})
	var all []checker.Violation
	for _, message := range []string{"one", "one again", "two", "two again", "other"} {
		all = append(all, checker.Violation{Check: "loss", Message: message})
	}
	all = append(all, checker.Violation{Check: "gap", Message: "other"})
	require.Equal(t, []checker.Violation{all[0], all[2], all[4], all[5]}, r.triage.appendDistinct(all[:1:1], all[1:]))
}

func TestWhenAllKeysAreDiagnosed(t *testing.T) {
	t.Parallel()
	violationOf := func(workload, check string) checker.Violation {
		return checker.Violation{Workload: workload, Check: check, Ops: []checker.Op{{ID: 1}}}
	}
	listed := violationOf(DefaultWorkload, "known")
	undiagnosed := checker.Violation{Workload: DefaultWorkload, Check: "undiagnosed"}
	for _, c := range []struct {
		listed   checker.Violation
		complete bool
		// want lists the checks of the violations afterward.
		want []string
	}{
		{listed: listed, want: []string{"known", "hidden"}},
		{listed: listed, complete: true, want: []string{"known", "undiagnosed"}},
		{listed: violationOf(DefaultWorkload, "new"), want: []string{"new", "undiagnosed"}},
		{listed: violationOf("other", "new"), want: []string{"new", "hidden"}},
		{listed: checker.Violation{Workload: "other", Check: "new"}, want: []string{"new", "hidden"}},
	} {
		r := failedRun(t, known.Rule{Check: known.List{"known"}})
		main := r.record.main()
		read := checker.Op{ID: 1, Client: 1, Kind: checker.Get, Key: "k", Found: true, Read: "1", Invoke: 1, Return: 2}
		read.Outcome = checker.Ok
		main.history = &checker.History{Ops: []checker.Op{read}}
		main.abridged = !c.complete
		r.verdict.histories.result.Violations = []checker.Violation{c.listed, undiagnosed}
		require.NoError(t, r.triage.revealHidden())
		checks := xslices.Map(r.verdict.histories.result.Violations, func(v checker.Violation) string {
			if len(v.Requests) > 0 && v.Workload == DefaultWorkload {
				return "hidden"
			}
			return v.Check
		})
		require.Equal(t, c.want, checks)
	}
}

// findingOf returns a finding of a failed run.
func findingOf(status known.Status, name, symptom string, atS float64) known.Failure {
	return known.Failure{Name: name, Status: status, Symptom: symptom, AtS: atS}
}

func TestDescriptionsOfKnownFailures(t *testing.T) {
	t.Parallel()
	linked := findingOf(known.StatusKnown, "gap", "gap", 3)
	linked.Link = "page"
	excused := findingOf(known.StatusDocumented, "bug 1", "loss", 4)
	excused.Excuse = &known.Excuse{Note: "see the manual"}
	s := &Summary{Verdict: checker.FAIL, Failures: []known.Failure{
		findingOf(known.StatusKnown, "bug 1", "loss", 1),
		findingOf(known.StatusKnown, "bug 1", "stale read", 1),
		findingOf(known.StatusKnown, "outage", "outage", 3),
		linked,
		excused,
	}}
	lines := []string{`known (loss): "bug 1"`, `known (stale read): "bug 1"`, `known (gap): "gap" (page)`}
	require.Equal(t, lines, s.Failures.DescribeKnown())

	s.Failures = append(s.Failures, findingOf(known.StatusNew, "diverged (users)", "diverged", 2))
	require.Equal(t, []string{`may be a consequence of the earlier known failure "bug 1"`, lines[2]}, s.Failures.DescribeKnown())
	require.Equal(t, []report.Known{
		{Name: "bug 1", Status: "known"},
		{Name: "outage", Status: "known", Other: true},
		{Name: "gap", Status: "known", Other: true, Link: "page"},
		{Name: "bug 1", Status: "documented", Other: true, Note: "see the manual"},
	}, s.Failures.ForReport())
}

func TestOnlyAFailedRunHasFindings(t *testing.T) {
	t.Parallel()
	require.Zero(t, (&Summary{Verdict: checker.OK}).Cause())
	s := &Summary{Verdict: checker.INCONCLUSIVE, Kind: known.KindInternal}
	require.Zero(t, s.MainFailure())
	s.Failures = []known.Failure{findingOf(known.StatusKnown, "bug 1", "loss", 1)}
	require.Equal(t, known.Failure{Name: known.KindInternal, Status: known.StatusNew}, s.Cause())
}

// executorFunc is an Executor.
type executorFunc func(c Config) (*Summary, error)

func (f executorFunc) Run(_ context.Context, c Config) (*Summary, error) { return f(c) }

// runWithControl performs a run with two failures that have one excuse, and a third whose excuse needs no
// control run. control returns the result of the control run. It returns the configurations of all runs.
func runWithControl(ctx context.Context, t *testing.T, control executorFunc) (s *Summary, runs []Config, err error) {
	excusedBy := func(symptom string, e *known.Excuse) known.Failure {
		f := findingOf(known.StatusDocumented, symptom, symptom, 1)
		f.Excuse = e
		return f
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
	c := Config{Out: t.TempDir(), Trace: "trace", OnProgress: func(Progress) {}, ConfirmExcuses: true}.WithDefaults()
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
		"passes":          {control: &Summary{Verdict: checker.OK}, state: checker.Finished},
		"same failure":    {failing(known.Failure{Symptom: "gap"}), []string{"gap"}, checker.Finished},
		"another failure": {control: failing(known.Failure{Symptom: "panic"}), state: checker.Finished},
		"another excuse":  {control: failing(known.Failure{Symptom: "gap", Excuse: new(known.Excuse)}), state: checker.Finished},
		"no result":       {control: Unfinished(checker.INCONCLUSIVE, "too slow"), state: checker.Unfinished},
	} {
		s, runs, err := runWithControl(t.Context(), t, func(Config) (*Summary, error) { return c.control, nil })
		require.NoError(t, err)
		require.Len(t, runs, 2+len(c.refuted), name)
		require.Equal(t, c.refuted, s.Config.Refuted, name)
		require.Equal(t, "-sync", runs[1].Prevention)
		require.Empty(t, runs[1].Out+runs[1].Trace+runs[1].Schedule)
		require.Nil(t, runs[1].OnProgress)

		require.Len(t, s.Due, 1, name)
		require.Equal(t, c.state, s.Due[0].State, name)
		require.Equal(t, c.state == checker.Unfinished, len(s.Warnings) > 0, name)
		page, err := ReadReportData(s.RunDir)
		require.NoError(t, err)
		require.Equal(t, s.Due, page.Due)
		require.Equal(t, s.Warnings, page.Warnings)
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
	_, err := Runner{Executor: executor}.Run(t.Context(), Config{ConfirmExcuses: true}.WithDefaults())
	require.NoError(t, err)
}
