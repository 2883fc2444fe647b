package calls

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/harness"
	"ordeal/internal/phrase"
	"ordeal/internal/xslices"
	"ordeal/nemesis"
	"ordeal/workloads"
	"ordeal/world"
)

// testRun is a run with one step, whose clock advances only in sleeps.
type testRun struct {
	*Runner
	clock      world.Time
	violations []*checker.Violation
}

func newTestRun(step nemesis.Step) *testRun {
	run := &testRun{}
	now := func() world.Time { return run.clock }
	violate := func(v *checker.Violation) { run.violations = append(run.violations, v) }
	run.Runner = NewRunner(&harness.StepRun{Step: step}, now, violate)
	return run
}

func (run *testRun) sleep(d time.Duration) { run.clock = run.clock.Add(d) }

// testCall returns a call of the key k that ends with err.
func testCall(err error) Call {
	return Call{
		Describe: func() phrase.Text { return phrase.Format("writes %s", phrase.Key("k")) },
		Do:       func() (fmt.Stringer, error) { return nil, err },
	}
}

// runCaller runs the second of two callers for a minute, and returns its actions. Each call takes the
// given time, and its text has its random numbers.
func (run *testRun) runCaller(latency time.Duration) []world.FaultRecord {
	run.Run(Caller{
		Index:    1,
		Count:    2,
		Node:     3,
		PauseMax: time.Second,
		Sleep:    run.sleep,
		Stopped:  func() bool { return run.clock >= world.Time(time.Minute) },
		Generate: func(turn Turn) (Call, error) {
			text := phrase.Format("sends %d to %d", turn.Rand.Uint32(), turn.Sticky(5).Uint32())
			do := func() (fmt.Stringer, error) {
				run.sleep(latency)
				return nil, nil
			}
			return Call{Describe: func() phrase.Text { return text }, Do: do}, nil
		},
	})
	return run.actions()
}

func TestSubsetKeepsRequestsAndTimes(t *testing.T) {
	t.Parallel()
	all := newTestRun(nemesis.Step{Seed: 7}).runCaller(0)
	require.InDelta(t, 300, len(all), 75)
	want := []world.FaultRecord{all[3], all[100], all[101]}
	only := xslices.Map(want, func(a world.FaultRecord) int { return a.Action })
	require.Equal(t, []int{8, 202, 204}, only)

	subset := newTestRun(nemesis.Step{Seed: 7, Only: only})
	require.Equal(t, want, subset.runCaller(0))
	require.Equal(t, want[2].To(), subset.clock, "the caller must end after its last turn")
	require.Empty(t, newTestRun(nemesis.Step{Seed: 7, Only: []int{}}).runCaller(0))
	require.NotEqual(t, all, newTestRun(nemesis.Step{Seed: 8}).runCaller(0))
}

// TestSlowCallsDoNotShiftLaterTurns checks that a slow caller misses turns, unless they are listed.
func TestSlowCallsDoNotShiftLaterTurns(t *testing.T) {
	t.Parallel()
	due := map[int]world.Time{}
	for _, a := range newTestRun(nemesis.Step{}).runCaller(0) {
		due[a.Action] = a.From()
	}
	slow := newTestRun(nemesis.Step{}).runCaller(2 * time.Second)
	require.Greater(t, len(slow), 20)
	for _, a := range slow {
		require.LessOrEqual(t, a.From().Sub(due[a.Action]), time.Second/latenessDivisor)
	}
	require.Len(t, newTestRun(nemesis.Step{Only: []int{2, 4, 6}}).runCaller(2*time.Second), 3)
}

func TestHold(t *testing.T) {
	t.Parallel()
	for node, isHeld := range map[world.NodeID]bool{0: false, 2: false, 3: true} {
		run := newTestRun(nemesis.Step{})
		run.Hold(node)
		require.Equal(t, isHeld, len(run.runCaller(0)) == 0, node)
	}
}

func TestStickyNumbersLastForTheirSpan(t *testing.T) {
	t.Parallel()
	distinct := map[uint64]bool{}
	for _, turn := range newTestRun(nemesis.Step{}).Turns(2000) {
		distinct[turn.Sticky(10).Uint64()] = true
	}
	require.InDelta(t, 200, len(distinct), 50)
}

func TestOutcomes(t *testing.T) {
	t.Parallel()
	run := newTestRun(nemesis.Step{})
	wrong := checker.Property{Title: "wrong response"}.Violation("got 2")
	for i, err := range []error{nil, workloads.NoEffect(errors.New("no")), errors.New("timeout"), wrong} {
		require.Equal(t, err, run.Perform(run.Turn(i+1), testCall(err)))
	}
	actions := run.actions()
	for i, want := range []string{"^ok$", "^rejected: .*no", "^unknown outcome: timeout$", "got 2$"} {
		require.Regexp(t, want, actions[i].Evidence)
		require.Equal(t, i == 1, actions[i].Inert(), want)
		require.Equal(t, i == 0 || i == 3, actions[i].TookEffect, want)
		require.Equal(t, []string{"k"}, actions[i].Keys)
	}
	require.Equal(t, []*checker.Violation{wrong}, run.violations)
	require.Equal(t, []string{"k"}, wrong.Concerns.Keys)
	require.Equal(t, actions[3].Description, wrong.Call.Text)
	require.Equal(t, "got 2", wrong.Call.Response)
}

func TestViolationOfGenerator(t *testing.T) {
	t.Parallel()
	run := newTestRun(nemesis.Step{})
	for _, err := range []error{ErrNoCall, new(checker.Violation)} {
		require.Equal(t, err, run.Take(run.Turn(1), func(Turn) (Call, error) { return Call{}, err }))
	}
	require.Len(t, run.violations, 1)
	require.Empty(t, run.actions())
}

func TestCallThatEndsTheRunIsRecorded(t *testing.T) {
	t.Parallel()
	run := newTestRun(nemesis.Step{})
	call := testCall(nil)
	call.Do = func() (fmt.Stringer, error) { panic("the server has crashed") }
	require.Panics(t, func() { _ = run.Perform(run.Turn(1), call) })
	require.Len(t, run.actions(), 1)
	require.Empty(t, run.actions()[0].Evidence)
}

func TestOnlyAllowedFaultsAreSent(t *testing.T) {
	t.Parallel()
	run := newTestRun(nemesis.Step{Nemesis: []string{"split"}})
	sent := errors.New("sent")
	for variant, want := range map[string]error{"": sent, "split": sent, "merge": workloads.ErrNoEffect} {
		call := testCall(sent)
		call.Variant = variant
		require.ErrorIs(t, run.Perform(run.Turn(1), call), want, variant)
	}
}

func TestOldestRecordsAreDropped(t *testing.T) {
	t.Parallel()
	run := newTestRun(nemesis.Step{})
	for _, turn := range run.Turns(recordsMax + 2) {
		require.NoError(t, run.Perform(turn, testCall(nil)))
	}
	require.Len(t, run.records, recordsMax)
	require.Equal(t, 3, run.records[0].number)
}
