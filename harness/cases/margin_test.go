package cases

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/harness/runs"
	"ordeal/nemesis"
	"ordeal/nemesis/catalog"
	"ordeal/nemesis/fault"
	"ordeal/world"
)

// waitingTest is a Staller that fails if a stall exceeds its margin. StartTimeout holds the limit of its stalls.
type waitingTest struct{ margin, duration time.Duration }

// Run implements runs.Executor.
func (w waitingTest) Run(_ context.Context, c runs.Config) (*runs.Summary, error) {
	s := auditedRun(c)
	s.VirtualS = w.duration.Seconds()
	if c.StartTimeout > w.margin {
		lose(s)
	}
	return s, nil
}

// WithLongerStalls implements Staller.
func (waitingTest) WithLongerStalls(c runs.Config, factor int) (runs.Config, time.Duration) {
	c.StartTimeout = time.Duration(factor) * 32 * time.Millisecond
	return c, c.StartTimeout
}

// DelayOf implements Staller.
func (w waitingTest) DelayOf(context.Context, *runs.Summary) (time.Duration, error) {
	return w.margin + time.Millisecond, nil
}

func TestFixedReportsItsMargin(t *testing.T) {
	t.Parallel()
	const ms = time.Millisecond
	question := Question{Case: auditedCase(t), DelayBefore: func() (time.Duration, bool) { return 6 * ms, true }}
	question.Case.Search = Search{}
	for test, want := range map[waitingTest]string{
		{margin: 100 * ms, duration: 100 * ms}:   "^still fails if a goroutine is 101 ms late, instead of 6 ms$",
		{margin: 100 * ms, duration: ms}:         "^still fails if a goroutine is 101 ms late",
		{margin: 5000 * ms, duration: 5000 * ms}: "^still fails if a goroutine is 5001 ms late",
		{margin: 5000 * ms, duration: ms}:        "^fixed: .* still fails if a goroutine is 5001 ms late, instead",
		{margin: time.Hour, duration: ms}:        "^fixed: .* did not recur with .* up to 32768 ms late",
	} {
		a, err := testerOf(test).Ask(t.Context(), question)
		require.NoError(t, err)
		require.Regexp(t, want, a.String())
	}
}

func TestRaceThatOnlyNeedsMoreIsNotFixed(t *testing.T) {
	t.Parallel()
	paused, err := Read(golden)
	require.NoError(t, err)
	c := auditedCase(t)
	c.Plan, c.Check.Absolute = paused.Plan, true
	c.Needs = map[string]int{fault.Text(c.Plan.Schedule[0].Fault): 1}
	ask := func(question Question, fails func(nemesis.Schedule) bool) string {
		question.Case = c
		build := auditedBuild(func(s *runs.Summary) {
			plan, _ := nemesis.ParsePlan(s.Config.Schedule)
			for _, e := range plan.Schedule {
				s.Faults = append(s.Faults, world.FaultRecord{Fault: fault.Text(e.Fault), TookEffect: true})
			}
			if len(plan.Schedule) > 0 && fails(plan.Schedule) {
				lose(s)
			}
		})
		a, err := testerOf(build).Ask(t.Context(), question)
		require.NoError(t, err)
		return a.String()
	}
	never := func(nemesis.Schedule) bool { return false }
	require.Regexp(t, "^fixed: .* with a pause of 3840 ms in main.syncPath", ask(Question{}, never))
	stripped := Question{EditsErr: errors.New("no symbols")}
	require.Regexp(t, "^cannot tell: .* narrower: .* no symbols", ask(stripped, never))

	sleeps := func(s nemesis.Schedule) bool {
		pause, _ := s[0].Fault.(catalog.PauseGoroutine)
		return pause.Length > time.Second/2 && s[2].At-s[1].At > pause.Length
	}
	require.Equal(t, "still fails if the goroutine in main.syncPath is 960 ms late, instead of 60 ms",
		ask(Question{}, sleeps))

	isNarrower := func(s nemesis.Schedule) bool { return len(s) > len(c.Plan.Schedule) }
	unknownEdit := Question{Changes: Changes{Names: []string{ExecutableTerm}}}
	require.Regexp(t, "^still fails: a variation", ask(unknownEdit, isNarrower))
}
