package cases

import (
	"context"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/harness/internal/retired"
	"ordeal/harness/known"
	"ordeal/harness/runs"
	"ordeal/nemesis"
	"ordeal/nemesis/catalog"
	"ordeal/nemesis/fault"
	"ordeal/world"
)

// auditedRun returns a run that has passed the check "audit", with its property "loss".
func auditedRun(c runs.Config) *runs.Summary {
	return &runs.Summary{
		Config:    c,
		Verdict:   checker.OK,
		VirtualS:  10,
		Stages:    []runs.Stage{{Name: "audit"}},
		Due:       []checker.DueCheck{{Name: "audit", State: checker.Passed}},
		Checks:    []checker.CheckCount{{Property: checker.Property{Title: "loss"}, Times: 1}},
		Successes: map[checker.OpKind]int{checker.Put: 9, checker.Delete: 1, checker.Scan: 0},
	}
}

// addFailure fails a run.
func addFailure(s *runs.Summary, name string, status known.Status) {
	s.Verdict = checker.FAIL
	s.Failures = append(s.Failures, known.Failure{Name: name, Symptom: name, Check: name, Status: status})
}

// lose fails the audit of a run.
func lose(s *runs.Summary) {
	addFailure(s, "loss", known.StatusNew)
	s.Due[0].State = checker.Violated
	s.Times.Failure = world.Time(5 * time.Second)
}

// auditedBuild is an Executor that changes the result of auditedRun.
type auditedBuild func(*runs.Summary)

// Run implements runs.Executor.
func (change auditedBuild) Run(_ context.Context, c runs.Config) (*runs.Summary, error) {
	s := auditedRun(c)
	change(s)
	return s, nil
}

// when returns a build that changes only some runs.
func (change auditedBuild) when(condition func(runs.Config) bool) auditedBuild {
	return func(s *runs.Summary) {
		if condition(s.Config) {
			change(s)
		}
	}
}

// auditedCase returns a case that was read from its file. Its run was shrunk to one client, and has
// lost a second failure.
func auditedCase(t *testing.T) *Case {
	original := auditedRun(runs.Config{}.WithDefaults())
	small := auditedRun(runs.Config{Clients: 1}.WithDefaults())
	for _, s := range []*runs.Summary{original, small} {
		lose(s)
		s.Consistency = "serializable"
	}
	addFailure(original, "leak", known.StatusNew)
	c, _, err := testerOf(auditedBuild(lose)).Make(t.Context(), original, small, time.Minute)
	require.NoError(t, err)
	path := filepath.Join(t.TempDir(), "case.yaml")
	require.NoError(t, c.Write(path))
	c, err = Read(path)
	require.NoError(t, err)
	return c
}

func TestFixedNeedsTheCheckAndAFreshSearch(t *testing.T) {
	t.Parallel()
	type run = *runs.Summary
	isLarge := func(c runs.Config) bool { return c.Clients > 1 }
	isSmall := func(c runs.Config) bool { return c.Clients == 1 }
	isAny := func(runs.Config) bool { return true }
	isFresh := func(c runs.Config) bool { return c.Seed > freshSeedOffset }
	isLong := func(c runs.Config) bool { return isFresh(c) && c.Duration > 2*runs.DefaultDuration }
	isLate := func(c runs.Config) bool { return c.LateFaults }
	isHeavy := func(c runs.Config) bool { return c.Clients >= fullLoadClients }
	isAttempt := func(c runs.Config) bool { return c.SecondSeed != 0 }
	stall := func(s run) {
		s.Failures = append(s.Failures, known.Failure{Name: "stall", Status: known.StatusNew, Follows: true})
	}
	isStrict := func(c runs.Config) bool { return c.Consistency == "serializable" }
	skip := func(s run) { s.Due[0] = checker.DueCheck{Name: "audit", State: checker.NotExercised, Reason: "why"} }
	refuse := func(s run) { s.Successes[checker.Delete] = 0 }
	leak := func(s run) { addFailure(s, "leak", known.StatusNew) }
	cutShort := func(s run) { s.Due = append(s.Due, checker.DueCheck{State: checker.Unfinished}) }
	asked := auditedCase(t)
	for name, c := range map[string]struct {
		change auditedBuild
		when   func(runs.Config) bool
		want   string
	}{
		"fix":               {func(run) {}, isLarge, "^fixed: 20 attempts .* 4 new seeds .*: leak$"},
		"moved threshold":   {lose, isLarge, "^still fails: the recorded seed"},
		"lucky seed":        {lose, isFresh, "^still fails: run 1 of a fresh search"},
		"higher threshold":  {lose, isHeavy, "^still fails: run 2 of a fresh search"},
		"moved in time":     {lose, isLong, "^still fails: run 4 of a fresh search"},
		"needs a calm time": {lose, isLate, "^still fails: run 2 of a fresh search"},
		"weaker isolation":  {lose, isStrict, "^still fails"},
		"muted property":    {func(s run) { s.Checks = nil }, isAny, `^cannot.* did not exercise the check "loss"`},
		"idle property":     {func(s run) { s.Checks[0].Times = 0 }, isAny, `^cannot.* exercise the check "loss"`},
		"idle in attempts":  {func(s run) { s.Checks[0].Times = 0 }, isSmall, "^fixed.* 19 new seeds"},
		"removed check":     {func(s run) { s.Due = nil }, isSmall, `^cannot.* did not pass the check "audit"`},
		"skipped check":     {skip, isSmall, `^cannot.* "audit" \(why\)`},
		"refused request":   {refuse, isLarge, "^cannot.* had no successful delete"},
		"rightly refused":   {refuse, isSmall, "^fixed"},
		"lost request":      {func(s run) { delete(s.Successes, checker.Scan) }, isLarge, "^cannot.* had no scan"},
		"new rule":          {func(s run) { addFailure(s, "loss", known.StatusKnown) }, isLarge, `^cannot.*loss \(known`},
		"new failure":       {func(s run) { addFailure(s, "gap", known.StatusNew) }, isLarge, "^cannot.* another: gap"},
		"second bug":        {leak, isLarge, "^fixed"},
		"its consequence":   {func(s run) { leak(s); stall(s) }, isLarge, "^fixed"},
		"third bug":         {func(s run) { leak(s); addFailure(s, "gap", known.StatusNew) }, isLarge, "another: gap"},
		"omitted checks":    {func(s run) { leak(s); cutShort(s) }, isLarge, "^cannot.* 20 failed with leak"},
		"other symptom":     {leak, isAttempt, "^cannot.* may hide the failure: 60 failed with leak"},
	} {
		a, err := testerOf(c.change.when(c.when)).Ask(t.Context(), Question{Case: asked})
		require.NoError(t, err, name)
		require.Regexp(t, c.want, a.String(), name)
	}
}

func TestRetiredStepOrCheckIsNeverFixed(t *testing.T) {
	t.Parallel()
	const title = "region measured wrongly"
	ask := func(build auditedBuild, change func(*Case)) string {
		c := auditedCase(t)
		c.Subject.Name = retired.System
		change(c)
		a, err := testerOf(build).Ask(t.Context(), Question{Case: c})
		require.NoError(t, err)
		return a.String()
	}
	pass := func(*runs.Summary) {}
	// The runs of some systems list only the checks that they have evaluated.
	withCheck := func(c *Case) { c.Check = Check{Property: title} }
	withStep := func(c *Case) { c.Plan.Steps = []nemesis.Step{{Name: "pd-real-members"}} }

	require.Regexp(t, `^cannot tell: Ordeal no longer has the check "`+title, ask(pass, withCheck))
	require.Regexp(t, "^cannot tell: Ordeal no longer has the step pd-real-members,", ask(pass, withStep))
	require.Regexp(t, "^still fails", ask(lose, withStep))
	require.Regexp(t, "^cannot tell: a run had another failure: gap.* no longer has the check",
		ask(func(s *runs.Summary) { addFailure(s, "gap", known.StatusNew) }, withCheck))
	require.Regexp(t, "^fixed", ask(pass, func(c *Case) { withCheck(c); c.Subject.Name = "mine" }))
}

func TestFreshSearchGrowsWithTheOriginalSearchAndItsBudget(t *testing.T) {
	t.Parallel()
	freshRuns := func(runsToFind int, budget time.Duration, seconds float64) int {
		asked := auditedCase(t)
		asked.Search.RunsToFind = runsToFind
		build := auditedBuild(func(s *runs.Summary) { s.ProcessorS = seconds })
		a, err := testerOf(build).Ask(t.Context(), Question{Case: asked, Budget: budget})
		require.NoError(t, err)
		require.Equal(t, Fixed, a.Outcome)
		return a.FreshRuns
	}
	require.Equal(t, freshRunsMin, freshRuns(1, 0, 1))
	require.Equal(t, 30, freshRuns(10, 0, 1))
	require.Equal(t, 15, freshRuns(1, 30*time.Second, 1))
	require.Equal(t, cheapRunsMax, freshRuns(1, time.Hour, 1))
	require.Equal(t, 30, freshRuns(1000, 0, freshCostMax.Seconds()/30))
}

func TestFreshSearchHasTheFamiliesOfTheShrunkFailure(t *testing.T) {
	t.Parallel()
	original := auditedRun(runs.Config{Nemesis: "kill/store,merge,pause,admin,disk"})
	small := auditedRun(runs.Config{})
	lose(small)
	small.Faults = []world.FaultRecord{
		{Kind: "kill", Fault: "kill all", TookEffect: true},
		{Kind: "admin", Fault: "admin-command snapshot all", Unknown: true},
		{Kind: "disk", Fault: "disk-error all", Skipped: "no node is up"},
		{Kind: "pause", Fault: "pause all", AtS: 6, TookEffect: true},
	}
	original.Available = nemesis.Selection{"kill/store", "merge"}
	small.LatestChanges = nemesis.Selection{"merge", "split/single"}
	asked := &Case{Search: searchFor(original, small), Recorded: []Recorded{RecordOf(original)}}
	c := newVerification(Tester{}, Question{Case: asked})
	c.Recorded[0].Config.Schedule = "+1s for 1s kill all"
	require.Equal(t, "kill/store,merge,admin", c.freshRun(0).Nemesis)
	require.Empty(t, c.freshRun(0).Schedule)
	require.NotEqual(t, c.freshRun(0).Seed, c.freshRun(2).Seed)
}

func TestSetupCheckMustPass(t *testing.T) {
	t.Parallel()
	const plan = "then setup"
	question := Question{Case: auditedCase(t)}
	question.SetupCheck = func(c runs.Config) runs.Config { return c.WithSchedule(plan) }
	refuse := auditedBuild(func(s *runs.Summary) { s.Verdict, s.Reasons = checker.INCONCLUSIVE, []string{"404"} })
	for schedule, want := range map[string]string{plan: "^cannot.* check failed: 404", "-": "^fixed.* setup check"} {
		build := refuse.when(func(c runs.Config) bool { return c.Schedule == schedule })
		a, err := testerOf(build).Ask(t.Context(), question)
		require.NoError(t, err)
		require.Regexp(t, want, a.String())
	}
}

func TestFailureOfBothBuildsIsNoReasonForDoubt(t *testing.T) {
	t.Parallel()
	ask := func(name, check string) string {
		asked := auditedCase(t)
		asked.Check.Due = []string{runs.HistoryChecks}
		build := auditedBuild(func(s *runs.Summary) {
			s.Due = []checker.DueCheck{{Name: runs.HistoryChecks, State: checker.Passed}}
			if s.Config.Seed > freshSeedOffset {
				addFailure(s, name, known.StatusNew)
				s.Failures[0].Check = check
			}
		})
		hadBefore := func(_ *runs.Summary, f known.Failure) bool { return f.Name == "old" }
		a, err := testerOf(build).Ask(t.Context(), Question{Case: asked, HadBefore: hadBefore})
		require.NoError(t, err)
		return a.String()
	}
	require.Regexp(t, "^fixed.* both builds have other failures: old", ask("old", "panic"))
	require.Regexp(t, "^cannot.* another: recent", ask("recent", "panic"))
	require.Regexp(t, "^cannot.* another: old", ask("old", "loss"), "it is an anomaly of the same history")
}

func TestVariationsFindAFailureThatComesLater(t *testing.T) {
	t.Parallel()
	asked := auditedCase(t)
	asked.Timeline = asked.With(fault.Entry{At: time.Second, Fault: catalog.Await{State: "idle", Within: time.Second}})
	isLate := func(c runs.Config) bool {
		plan, err := nemesis.ParsePlan(c.Schedule)
		require.NoError(t, err)
		return len(plan.Schedule) > 0 && plan.Schedule[0].At > 10*time.Second
	}
	a, err := testerOf(auditedBuild(lose).when(isLate)).Ask(t.Context(), Question{Case: asked})
	require.NoError(t, err)
	require.Equal(t, "still fails: a variation of the case had the same failure", a.String())
}

func TestAnotherFailureToRecoverIsNoFix(t *testing.T) {
	t.Parallel()
	stall := func(s *runs.Summary) {
		addFailure(s, known.KindNoRecovery, known.StatusNew)
		s.Times.Failure = world.Time(5 * time.Second)
	}
	original := auditedRun(runs.Config{}.WithDefaults())
	small := auditedRun(runs.Config{Clients: 1}.WithDefaults())
	stall(original)
	stall(small)
	asked, _, err := testerOf(auditedBuild(stall)).Make(t.Context(), original, small, time.Minute)
	require.NoError(t, err)

	isLarge := func(c runs.Config) bool { return c.Clients > 1 }
	ask := func(status known.Status) string {
		build := auditedBuild(func(s *runs.Summary) { addFailure(s, known.KindFailedStart, status) })
		a, err := testerOf(build.when(isLarge)).Ask(t.Context(), Question{Case: asked})
		require.NoError(t, err)
		return a.String()
	}
	require.Regexp(t, `^cannot tell.* failed to start \(known\)`, ask(known.StatusKnown))
	require.Regexp(t, "^still fails", ask(known.StatusNew))
}

func TestEditThatMovesAHoldIsNoFix(t *testing.T) {
	t.Parallel()
	plan, err := nemesis.ParsePlan("+1s for 2s when leading within 1s: hold-goroutine all at a.b before lock skip(2)")
	require.NoError(t, err)
	hold := fault.Text(plan.Schedule[0].Fault)
	asked := auditedCase(t)
	asked.Plan, asked.Needs = plan, map[string]int{hold: asked.Rate.Attempts}
	for name, c := range map[string]struct {
		race      string
		isReached bool
		want      Outcome
	}{
		"added lock":       {race: "skip(3)", isReached: true, want: StillFails},
		"removed lock":     {race: "skip(1)", isReached: true, want: StillFails},
		"renamed function": {race: "at a.c", want: CannotTell},
		"fix":              {race: "nowhere", isReached: true, want: Fixed},
	} {
		build := auditedBuild(func(s *runs.Summary) {
			s.Faults = []world.FaultRecord{{Fault: hold, TookEffect: c.isReached}}
			if strings.Contains(s.Config.Schedule, c.race) {
				lose(s)
			}
		})
		a, err := testerOf(build).Ask(t.Context(), Question{Case: asked})
		require.NoError(t, err, name)
		require.Equal(t, c.want, a.Outcome, "%s: %v", name, a)
	}
}

func TestEditThatNarrowsARaceIsNoFix(t *testing.T) {
	t.Parallel()
	build := auditedBuild(lose).when(func(c runs.Config) bool {
		return strings.Contains(c.Schedule, "pause-goroutine all in main.compact before lock")
	})
	for edited, want := range map[string]Outcome{"main.compact": StillFails, "main.other": Fixed} {
		question := Question{Case: auditedCase(t), Edited: []string{"main.load", edited}, Budget: time.Minute}
		a, err := testerOf(build).Ask(t.Context(), question)
		require.NoError(t, err)
		require.Equal(t, want, a.Outcome, "%s: %v", edited, a)
	}
}

func TestEditedFunctionsGetCrashesOnlyIfTheSearchAllowedThem(t *testing.T) {
	t.Parallel()
	build := auditedBuild(lose).when(func(c runs.Config) bool {
		_, err := nemesis.ParsePlan(c.Schedule)
		return err == nil && strings.Contains(c.Schedule, "when goroutine-paused")
	})
	for allowed, want := range map[string]Outcome{"all": StillFails, "kill": StillFails, "disk": Fixed} {
		question := Question{Case: auditedCase(t), Edited: []string{"main.compact"}, Budget: time.Minute}
		question.Case.Recorded[0].Config.Nemesis = allowed
		a, err := testerOf(build).Ask(t.Context(), question)
		require.NoError(t, err)
		require.Equal(t, want, a.Outcome, "%s: %v", allowed, a)
	}
}

func TestEditThatWaitsForMoreDataIsNoFix(t *testing.T) {
	t.Parallel()
	build := auditedBuild(lose).when(func(c runs.Config) bool { return c.Knobs.ValueMin > 10_000 })
	a, err := testerOf(build).Ask(t.Context(), Question{Case: auditedCase(t)})
	require.NoError(t, err)
	require.Equal(t, StillFails, a.Outcome, "%v", a)
}

func TestOriginalSeedIsAnnouncedFirst(t *testing.T) {
	t.Parallel()
	var events []string
	tester := testerOf(auditedBuild(func(*runs.Summary) { events = append(events, "run") }))
	tester.Announce = func(text string) { events = append(events, text) }
	_, err := tester.Ask(t.Context(), Question{Case: auditedCase(t)})
	require.NoError(t, err)
	require.Equal(t, []string{"run", "the original run, register seed 1, passed"}, events[:2])
}

func TestInternalErrorsUseUpTheBudgetOfACase(t *testing.T) {
	t.Parallel()
	failed := auditedRun(runs.Config{}.WithDefaults())
	lose(failed)
	count := 0
	broken := auditedBuild(func(s *runs.Summary) {
		count++
		s.Verdict, s.Kind = checker.INCONCLUSIVE, known.KindInternal
	})
	_, _, err := testerOf(broken).Make(t.Context(), failed, failed, time.Minute)
	require.NoError(t, err)
	require.InDelta(t, internalErrorsMax, count, attemptsPerBatch)
}

func TestCaseWithOnlyASymptomSaysWhatItLacks(t *testing.T) {
	t.Parallel()
	a, err := testerOf(auditedBuild(func(*runs.Summary) {})).Ask(t.Context(), Question{Case: lossCase()})
	require.NoError(t, err)
	require.Regexp(t, "^fixed: .* does not describe the build that failed", a.String())

	idle := auditedBuild(func(s *runs.Summary) { s.Checks[0].Times = 0 })
	a, err = testerOf(idle).Ask(t.Context(), Question{Case: lossCase()})
	require.NoError(t, err)
	require.Equal(t, CannotTell, a.Outcome)
}

func TestWeakerTestShowsNoFix(t *testing.T) {
	t.Parallel()
	type terms = *runs.Terms
	termsOf := func(executable string) terms {
		return &runs.Terms{
			System: map[string]string{"executable": executable},
			Checks: map[string]string{"views.a": "1"},
			Limits: map[string]time.Duration{"election": time.Second},
			Stress: map[string]int{"value_bytes": 100},
		}
	}
	asked := auditedCase(t)
	asked.Terms = termsOf("old")
	for _, c := range []struct {
		change     func(terms)
		isAbsolute bool
		want       string
	}{
		{func(terms) {}, false, "^fixed"},
		{func(t terms) { t.System["executable"] = "old" }, false, "^cannot.* are unchanged"},
		{func(t terms) { t.Checks["views.b"] = "1" }, false, "^fixed"},
		{func(t terms) { t.Checks["views.a"] = "2" }, false, "^cannot.* views.a no longer declares"},
		{func(t terms) { t.Checks = nil }, true, "^fixed"},
		{func(t terms) { t.Limits["election"] /= 2 }, false, "^fixed"},
		{func(t terms) { t.Limits["election"] *= 2 }, false, "^cannot.* election was raised from 1s to 2s"},
		{func(t terms) { t.Stress["value_bytes"]++ }, true, "^fixed"},
		{func(t terms) { t.Stress["value_bytes"]-- }, true, "^cannot.* value_bytes was removed or lowered"},
	} {
		now := termsOf("new")
		c.change(now)
		asked.Check.Absolute = c.isAbsolute
		question := Question{Case: asked, Changes: asked.ChangesTo(now)}
		a, err := testerOf(auditedBuild(func(*runs.Summary) {})).Ask(t.Context(), question)
		require.NoError(t, err)
		require.Regexp(t, c.want, a.String())
	}
}

func TestOnlyCheapAttemptsHaveAMargin(t *testing.T) {
	t.Parallel()
	asked := lossCase()
	asked.Rate.Failures = 4
	needed := asked.Rate.PassesNeeded()
	for seconds, want := range map[float64]int{0.01: needed, 1: needed / margin} {
		build := auditedBuild(func(s *runs.Summary) { s.ProcessorS = seconds })
		a, err := testerOf(build).Ask(t.Context(), Question{Case: asked, Budget: 5 * time.Second})
		require.NoError(t, err)
		require.Equal(t, Fixed, a.Outcome)
		require.Equal(t, want, a.Passes)
	}
}

func TestVariationsOfAnExpensiveCaseStayNearTheirBudget(t *testing.T) {
	t.Parallel()
	asked := auditedCase(t)
	asked.Duration = time.Second
	var spent time.Duration
	build := auditedBuild(func(s *runs.Summary) {
		s.ProcessorS = s.Config.Duration.Seconds() / 2
		if s.Config.SecondSeed != 0 && s.Config.Knobs.Rate == lightRate {
			spent += s.Cost()
		}
	})
	const budget = 4 * time.Second
	_, err := testerOf(build).Ask(t.Context(), Question{Case: asked, Budget: budget})
	require.NoError(t, err)
	require.Greater(t, spent, budget/2)
	require.Less(t, spent, 2*budget)
}

func TestRegressionTestLeavesNewSeedsToTheSearch(t *testing.T) {
	t.Parallel()
	question := Question{Case: auditedCase(t), Budget: time.Minute, PrecedesSearch: true}
	count := 0
	a, err := testerOf(auditedBuild(func(*runs.Summary) { count++ })).Ask(t.Context(), question)
	require.NoError(t, err)
	require.Equal(t, Fixed, a.Outcome)
	require.Equal(t, len(question.Case.Recorded)+passesMin, count)

	idle := auditedBuild(func(s *runs.Summary) { s.Checks[0].Times = 0 })
	a, err = testerOf(idle).Ask(t.Context(), question)
	require.NoError(t, err)
	require.Equal(t, CannotTell, a.Outcome)
}

func TestFreshRunsAreProlongedOnlyWithinTheBudget(t *testing.T) {
	t.Parallel()
	for seconds, want := range map[float64]time.Duration{0.5: 160 * time.Second, 10: 30 * time.Second} {
		var longest time.Duration
		build := auditedBuild(func(s *runs.Summary) {
			if s.Config.Seed > freshSeedOffset {
				longest = max(longest, s.Config.Duration)
			}
			s.ProcessorS = seconds
		})
		_, err := testerOf(build).Ask(t.Context(), Question{Case: auditedCase(t), Budget: 30 * time.Second})
		require.NoError(t, err)
		require.Equal(t, want, longest)
	}
}
