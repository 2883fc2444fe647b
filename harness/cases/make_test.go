package cases

import (
	"context"
	"fmt"
	"math"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/harness/runs"
	"ordeal/world"
)

// TestEarlyEndsKeepTheConfidence follows every course of a measurement. It ends as isEnough decides, or at
// a bound that stands for the budget. The failure then becomes rarer by the margin.
func TestEarlyEndsKeepTheConfidence(t *testing.T) {
	t.Parallel()
	for _, p := range []float64{0.02, 0.1, 0.2, 0.3, 0.4, 0.5, 0.7, 0.9} {
		// open holds the probability of each number of failures in the measurements that continue.
		open := [measuredFailuresMax + 1]float64{1}
		wrong := 0.0
		for attempts := 1; attempts <= int(15/p); attempts++ {
			for k := measuredFailuresMax; k > 0; k-- {
				open[k] = open[k]*(1-p) + open[k-1]*p
			}
			open[0] *= 1 - p
			wrongAtBound := 0.0
			for k := 1; k <= min(attempts, measuredFailuresMax); k++ {
				m := measurement{Rate: Rate{Failures: k, Attempts: attempts}}
				passesAll := open[k] * math.Pow(1-p/margin, float64(m.Rate.PassesNeeded()))
				if m.isEnough() {
					wrong += passesAll
					open[k] = 0
				} else {
					wrongAtBound += passesAll
				}
			}
			require.Less(t, wrong+wrongAtBound, ErrorMax, "rate %v, %d attempts", p, attempts)
		}
	}
}

func TestAccidentalNeedsDoNotRaiseTheRate(t *testing.T) {
	t.Parallel()
	const (
		p            = 0.2
		measurements = 300
		faults       = 20
	)
	rng := rand.New(rand.NewPCG(1, 1))
	wrong := 0.0
	for range measurements {
		var m measurement
		for !m.isEnough() {
			s := auditedRun(runs.Config{})
			for i := range faults {
				s.Faults = append(s.Faults, world.FaultRecord{Fault: fmt.Sprint(i), TookEffect: rng.IntN(5) > 0})
			}
			if rng.Float64() < p {
				lose(s)
			}
			m.add(s, FailureID{Symptom: "loss"})
		}
		wrong += math.Pow(1-p/margin, float64(m.Rate.PassesNeeded()))
	}
	require.Less(t, wrong/measurements, ErrorMax)
}

// A load describes the runs of the original or of the shrunk timeline.
type load struct {
	rate   float64
	events uint64
}

// makeWith makes the case of a run that was shrunk to one client, and counts the runs.
func makeWith(t *testing.T, seed uint64, shrunk, whole load) (c *Case, count int) {
	original := auditedRun(runs.Config{}.WithDefaults())
	small := auditedRun(runs.Config{Clients: 1}.WithDefaults())
	for _, s := range []*runs.Summary{original, small} {
		s.Schedule = "+1s for 1s kill all\n"
		lose(s)
	}
	rng := rand.New(rand.NewPCG(seed, 1))
	build := auditedBuild(func(s *runs.Summary) {
		count++
		l := whole
		if s.Config.Clients == 1 {
			l = shrunk
		}
		s.Events = l.events
		if rng.Float64() < l.rate {
			lose(s)
		}
	})
	c, _, err := testerOf(build).Make(t.Context(), original, small, time.Minute)
	require.NoError(t, err)
	return c, count
}

// TestSearchDoesNotFlatterTheRate lets all timelines fail equally often, so that each winner was only lucky.
func TestSearchDoesNotFlatterTheRate(t *testing.T) {
	t.Parallel()
	const searches = 200
	for _, p := range []float64{0.1, 0.3} {
		wrong := 0.0
		for seed := range uint64(searches) {
			c, _ := makeWith(t, seed, load{rate: p}, load{rate: p})
			wrong += math.Pow(1-p/margin, float64(c.Rate.PassesNeeded()))
		}
		t.Logf("at the rate %v, the error is %.4f", p, wrong/searches)
		require.Less(t, wrong/searches, ErrorMax)
	}
}

func TestCaseIsChosenByTheCostOfItsAnswer(t *testing.T) {
	t.Parallel()
	c, runs := makeWith(t, 1, load{rate: 1}, load{rate: 1})
	require.Equal(t, measuredFailuresMin, runs)
	require.Equal(t, passesMin, c.Rate.PassesNeeded())

	for seed := range uint64(10) {
		c, _ = makeWith(t, seed, load{rate: 0.05}, load{rate: 1, events: 100 * startEvents})
		require.Equal(t, 1, c.Clients, "the shrunk run seldom fails, but is cheap")
		c, _ = makeWith(t, seed, load{rate: 0.005}, load{rate: 1, events: startEvents})
		require.Greater(t, c.Clients, 1)
	}
}

// refusingBuild refuses all runs with more than one client.
type refusingBuild struct {
	auditedBuild
	refusals int
}

// Run implements runs.Executor.
func (b *refusingBuild) Run(ctx context.Context, c runs.Config) (*runs.Summary, error) {
	if c.Clients > 1 {
		b.refusals++
		return nil, runs.Usagef("too many clients")
	}
	return b.auditedBuild.Run(ctx, c)
}

func TestRefusedProposalOnlyLosesItsChallenge(t *testing.T) {
	t.Parallel()
	original := auditedRun(runs.Config{Clients: 8}.WithDefaults())
	small := auditedRun(runs.Config{Clients: 1}.WithDefaults())
	lose(original)
	lose(small)
	count := 0
	build := &refusingBuild{auditedBuild: func(s *runs.Summary) {
		if count++; count%10 == 0 {
			lose(s)
		}
	}}
	c, _, err := testerOf(build).Make(t.Context(), original, small, time.Minute)
	require.NoError(t, err)
	require.Positive(t, build.refusals)
	require.Positive(t, c.Rate.Failures)

	_, _, err = testerOf(build).Make(t.Context(), original, original, time.Minute)
	require.ErrorContains(t, err, "too many clients", "the failed run itself is no guess")
}

func TestShrunkPlanIsTriedWithTheOriginalLoad(t *testing.T) {
	t.Parallel()
	original := auditedRun(runs.Config{Clients: 8}.WithDefaults())
	small := auditedRun(runs.Config{Clients: 1, Duration: time.Second}.WithDefaults())
	starts, err := startingTimelines(original, small)
	require.NoError(t, err)
	require.Equal(t, 8, starts[1].Clients)
	require.Equal(t, time.Second, starts[1].Duration)
}

func TestFailedStepIsTriedAlone(t *testing.T) {
	t.Parallel()
	s := auditedRun(runs.Config{}.WithDefaults())
	s.Schedule = "+1s for 1s kill all\nthen leader-rotation seed(1)\nthen power-loss seed(2)\n"
	s.Stages = []runs.Stage{{Name: "leader-rotation", Step: 1, StartS: 2}, {Name: "power-loss", Step: 2, StartS: 4}}
	s.FailedIn = &s.Stages[1]
	lose(s)
	starts, err := startingTimelines(s, s)
	require.NoError(t, err)
	require.Equal(t, "then power-loss seed(2)\n", starts[1].Plan.String())
	require.Less(t, starts[1].Duration, time.Second)
}

func TestSomeRunsContinueAfterTheStageOfTheFailure(t *testing.T) {
	t.Parallel()
	var lastStages []string
	build := auditedBuild(func(s *runs.Summary) { lastStages = append(lastStages, s.Config.LastStage) })
	_, err := testerOf(build).Ask(t.Context(), Question{Case: auditedCase(t)})
	require.NoError(t, err)
	require.Equal(t, []string{"", "", "audit"}, lastStages[:3])
	require.Equal(t, []string{"audit", "", "audit", ""}, lastStages[len(lastStages)-freshRunsMin:])
}

func TestAnswerHasABudget(t *testing.T) {
	t.Parallel()
	for seconds, want := range map[float64]Outcome{60: Fixed, 200: CannotTell} {
		tester := testerOf(auditedBuild(func(s *runs.Summary) { s.WallS, s.ProcessorS = seconds, seconds }))
		a, err := tester.Ask(t.Context(), Question{Case: auditedCase(t)})
		require.NoError(t, err)
		require.Equal(t, want, a.Outcome, a.Reason)
	}
}

func TestProgressHasTheFailuresAndTheTimeLeft(t *testing.T) {
	t.Parallel()
	var announced []string
	tester := testerOf(auditedBuild(func(s *runs.Summary) { s.WallS = 2 }))
	tester.Announce = func(text string) { announced = append(announced, text) }
	_, err := tester.Ask(t.Context(), Question{Case: auditedCase(t)})
	require.NoError(t, err)
	require.Equal(t, []string{"2 of 20 attempts passed, 0 failed; about 36s left"}, announced[1:])

	v := newTestVerification(knownAttempts(1, "old panic", "panic"))
	v.wallS = 60
	require.Equal(t, "0 of 20 attempts passed, 1 failed; about 7m29s left", v.progress(4 /* workers */))
}

func TestSearchLeavesTimeForTheMeasurement(t *testing.T) {
	t.Parallel()
	failed := auditedRun(runs.Config{}.WithDefaults())
	failed.Schedule = "+1s for 1s kill all\n"
	lose(failed)
	count := 0
	build := auditedBuild(func(s *runs.Summary) {
		s.ProcessorS = 1
		if count++; count > 6 && count%3 == 0 {
			lose(s)
		}
	})
	c, spent, err := testerOf(build).Make(t.Context(), failed, failed, 12*time.Second)
	require.NoError(t, err)
	require.GreaterOrEqual(t, c.Rate.Failures, measuredFailuresMin)
	require.LessOrEqual(t, spent, overtimeShare*12*time.Second)
}

func TestCheapGuessesPrecedeAnExpensiveOriginal(t *testing.T) {
	t.Parallel()
	original := auditedRun(runs.Config{Duration: time.Minute}.WithDefaults())
	small := auditedRun(runs.Config{}.WithDefaults())
	original.Events, original.Schedule = 100*startEvents, "+1s for 1s pause all\n"
	small.Schedule = "+1s for 1s kill all\n"
	lose(original)
	lose(small)
	count := 0
	build := auditedBuild(func(s *runs.Summary) {
		require.NotContains(t, s.Config.Schedule, "pause")
		if count++; count > 10 {
			lose(s)
		}
	})
	c, _, err := testerOf(build).Make(t.Context(), original, small, time.Minute)
	require.NoError(t, err)
	require.Positive(t, c.Rate.Failures)
}

func TestOriginalGetsHalfOfTheWorkWhileNothingFails(t *testing.T) {
	t.Parallel()
	original := auditedRun(runs.Config{}.WithDefaults())
	small := auditedRun(runs.Config{}.WithDefaults())
	original.Schedule, small.Schedule = "+1s for 1s pause all\n", "+1s for 1s kill all\n"
	lose(original)
	lose(small)
	var count, wholeRuns float64
	build := auditedBuild(func(s *runs.Summary) {
		s.ProcessorS = 0.25
		count++
		if strings.Contains(s.Config.Schedule, "pause") {
			wholeRuns++
		}
	})
	_, _, err := testerOf(build).Make(t.Context(), original, small, time.Minute)
	require.NoError(t, err)
	require.InDelta(t, 0.5, wholeRuns/count, 0.1)
}
