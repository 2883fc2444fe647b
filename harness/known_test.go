package harness_test

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/harness"
	"ordeal/harness/known"
	"ordeal/harness/runs"
	"ordeal/world"
)

// twiceBroken is a toy that violates two properties, and documents the one that it names.
type twiceBroken struct {
	toy
	documented string
}

func (*twiceBroken) Extend(run *harness.Handle) harness.Extension {
	violateBoth := func() error {
		run.Violate(checker.Property{Title: "first (P1)"}.Violation("n1 is red"))
		return checker.Property{Title: "second"}.Violation("n2 is blue")
	}
	return harness.Extension{Quiet: harness.Phase{harness.Check{Name: "colors", Run: violateBoth}}}
}

func (b *twiceBroken) Documented(o known.Circumstances) *known.Excuse {
	if o.Name == b.documented {
		return &known.Excuse{Note: "see its manual"}
	}
	return nil
}

func TestUnknownFailureHeadsTheRun(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		patterns, documented, kind, unlisted string
		status                               known.Status
	}{
		{kind: "first (P1)", status: known.StatusNew, unlisted: "first second"},
		{patterns: "^first$", kind: "second", status: known.StatusNew, unlisted: "second"},
		{documented: "first", kind: "second", status: known.StatusNew, unlisted: "second"},
		{patterns: "RED blue", kind: "first (P1)", status: known.StatusKnown},
		{patterns: "blue", documented: "first", kind: "first (P1)", status: known.StatusDocumented},
		{patterns: "blue ^documented$", documented: "first", kind: "first (P1)", status: known.StatusKnown},
	} {
		var rules []known.Rule
		for pattern := range strings.FieldsSeq(c.patterns) {
			rules = append(rules, known.Rule{Pattern: pattern})
		}
		s, err := harness.Run(harness.Config{System: &twiceBroken{documented: c.documented}, Nemesis: "none",
			Duration: 100 * time.Millisecond, Observers: runs.Observers{Known: rules}})
		require.NoError(t, err)
		require.Equal(t, checker.FAIL, s.Verdict)
		require.Equal(t, c.kind, s.Kind, c)
		require.Equal(t, c.status, s.Cause().Status, c)
		var unlisted []string
		for _, f := range s.Failures {
			if f.Status == known.StatusNew {
				unlisted = append(unlisted, f.Name)
			}
		}
		require.Equal(t, c.unlisted, strings.Join(unlisted, " "), c)
		require.Contains(t, s.Headline, checker.Capitalize(c.kind))
		require.Len(t, s.Failures, 2)
	}
}

// TestOlderSummaries checks that a run whose known failures are patterns can still be read, and that
// their verdict, which ignored versions, is not trusted.
func TestOlderSummaries(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	const text = `{"verdict": "FAIL", "kind": "loss", "known": "listed", "failures": [{"name": "loss"}],
		"config": {"workload": "register", "nemesis": "all", "duration_ns": 1, "known": ["^loss$ && ^log: x"]}}`
	require.NoError(t, os.WriteFile(filepath.Join(dir, runs.SummaryFile), []byte(text), 0o644))
	s, err := runs.ReadSummary(dir)
	require.NoError(t, err)
	require.Equal(t, known.Failure{Name: "loss", Status: known.StatusNew}, s.Cause())
}

// repeatingSystem reports the given messages as violations of one check.
type repeatingSystem struct {
	*minimalSystem
	messages []string
}

func (repeatingSystem) Supervise() bool                  { return false }
func (repeatingSystem) Diagnose() harness.Diagnosis      { return harness.Diagnosis{} }
func (repeatingSystem) Assertions() []checker.CheckCount { return nil }

func (s repeatingSystem) Incidents([]world.FaultRecord) (found []checker.Violation, explained map[string]int) {
	for i, message := range s.messages {
		v := checker.Violation{Check: "wrong result", Headline: message, Message: message, At: world.Time(i + 1)}
		found = append(found, v)
	}
	return found, nil
}

func TestKnownIncidentDoesNotHideLaterOne(t *testing.T) {
	t.Parallel()
	run := func(messages ...string) *runs.Summary {
		s, err := harness.Run(harness.Config{
			System:   repeatingSystem{minimalSystem: &minimalSystem{}, messages: messages},
			Nemesis:  "none",
			Duration: 10 * time.Millisecond,
			Observers: runs.Observers{
				Known: []known.Rule{{Check: known.List{"wrong result"}, Message: "of Range"}},
			},
		})
		require.NoError(t, err)
		return s
	}
	require.Equal(t, known.StatusKnown, run("3 keys of Range", "4 keys of Range").Cause().Status)
	s := run("3 keys of Range", "4 keys of Txn")
	require.Equal(t, known.StatusNew, s.Cause().Status)
	require.Equal(t, "4 keys of Txn", s.Headline)
}

// excusing is a toy that loses data, and blames any earlier kill.
type excusing struct {
	toy
	// needsFault is set if the toy is correct without faults.
	needsFault bool
	runs       int
}

func (e *excusing) Extend(*harness.Handle) harness.Extension {
	e.runs++
	hasFaults := false
	notePlan := func(draft *harness.Draft) error {
		hasFaults = len(draft.Schedule) > 0
		return nil
	}
	findLoss := func() error {
		if e.needsFault && !hasFaults {
			return nil
		}
		return checker.Property{Title: "loss"}.Violation("n1 is empty")
	}
	return harness.Extension{Revise: notePlan, Quiet: harness.Phase{harness.Check{Run: findLoss}}}
}

func (*excusing) Documented(o known.Circumstances) *known.Excuse {
	if slices.ContainsFunc(o.Faults, func(f world.FaultRecord) bool { return f.Kind == "kill" }) {
		return &known.Excuse{Note: "see its manual", Without: []string{"kill"}}
	}
	return nil
}

func TestControlRunRefutesAnExcuse(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		needsFault bool
		status     known.Status
		reason     string
		runs       int
	}{
		{needsFault: true, status: known.StatusDocumented, reason: "documented (loss): see its manual", runs: 2},
		{status: known.StatusNew, reason: "no excuse (loss): the failure also occurs without kill", runs: 3},
	} {
		system := &excusing{needsFault: c.needsFault}
		config := harness.Config{
			System:   system,
			Duration: time.Second / 2,
			Clients:  1,
			Files:    runs.Files{Out: t.TempDir()},
		}
		s, err := harness.Run(config.WithSchedule("+0.1s for 0.1s kill store(2)"))
		require.NoError(t, err)
		stored, err := runs.ReadSummary(config.Out)
		require.NoError(t, err)
		require.Equal(t, c.status, stored.Cause().Status)
		require.Contains(t, strings.Join(append(stored.Context(), stored.Related()...), "\n"), c.reason)
		require.Equal(t, c.runs, system.runs)

		replay, err := runs.Runner{InProcess: harness.InProcess(system)}.Run(t.Context(), s.Config)
		require.NoError(t, err)
		require.Equal(t, c.status, replay.Cause().Status)
		require.Equal(t, c.runs+1, system.runs, "a replay needs no control run")
	}
}

// killSensitive is a toy that loses data if its plan has a certain fault.
type killSensitive struct {
	toy
	needs string
}

func (k *killSensitive) Extend(*harness.Handle) harness.Extension {
	var plan string
	notePlan := func(draft *harness.Draft) error {
		plan = draft.String()
		return nil
	}
	findLoss := func() error {
		if !strings.Contains(plan, k.needs) {
			return nil
		}
		return checker.Property{Title: "loss"}.Violation("n1 is empty")
	}
	return harness.Extension{Revise: notePlan, Quiet: harness.Phase{harness.Check{Run: findLoss}}}
}

func TestRuleAppliesOnlyIfTheFailureNeedsItsFault(t *testing.T) {
	t.Parallel()
	for needs, status := range map[string]known.Status{"store(2)": known.StatusKnown, "store(3)": known.StatusNew} {
		rule := known.Rule{Name: "bug 1", Check: known.List{"loss"}, EarlierFault: `^kill store\(2\)`}
		config := harness.Config{
			System:    &killSensitive{needs: needs},
			Duration:  time.Second / 2,
			Clients:   1,
			Observers: runs.Observers{Known: []known.Rule{rule}},
		}
		s, err := harness.Run(config.WithSchedule("+0.1s for 0.1s kill store(2)\n+0.3s for 0.1s kill store(3)"))
		require.NoError(t, err)
		require.Equal(t, status, s.Cause().Status, needs)
		const refutation = `not the known failure "bug 1": it also occurs without kill store(2)`
		require.Equal(t, status == known.StatusNew, slices.Contains(s.Context(), refutation), s.Context())
		const failedControl = "failed: control run without kill store(2)"
		require.Equal(t, status == known.StatusNew, slices.Contains(s.DescribeChecks(), failedControl), s.Due)
	}
}

func TestExcuseIsConfirmedWithoutADirectory(t *testing.T) {
	t.Parallel()
	system := &excusing{needsFault: true}
	config := harness.Config{System: system, Duration: time.Second / 2, Clients: 1}
	s, err := harness.Run(config.WithSchedule("+0.1s for 0.1s kill store(2)"))
	require.NoError(t, err)
	require.Equal(t, known.StatusDocumented, s.Cause().Status)
	require.Equal(t, 2, system.runs)
}
