package harness_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/harness"
	"ordeal/harness/runs"
	"ordeal/workloads"
	"ordeal/world"
)

// alarmed is a toy that fails in the way that its field names.
type alarmed struct {
	toy
	// failure is "monitor", "handle", "check", "panic", or "" for none.
	failure string
}

// alarm is the violation of an alarmed toy.
var alarm = checker.Property{Title: "alarm"}

func (s alarmed) Extend(h *harness.Handle) harness.Extension {
	check := func() error {
		switch s.failure {
		case "handle":
			h.Violate(alarm.Violation("through the handle"))
		case "check":
			return alarm.Violation("as a result")
		}
		return nil
	}
	return harness.Extension{Monitor: s, Healed: harness.Phase{harness.Check{Name: "alarm", Run: check}}}
}

func (alarmed) Poll()                             {}
func (alarmed) CheckCounts() []checker.CheckCount { return nil }

func (s alarmed) Result() checker.Result {
	if s.failure != "monitor" {
		return checker.Result{Verdict: checker.OK}
	}
	return checker.Result{Verdict: checker.FAIL, Violations: []checker.Violation{*alarm.Violation("by the monitor")}}
}

func (s alarmed) Client(p world.Proc, i int) workloads.KV {
	if s.failure == "panic" {
		panic("boom")
	}
	return s.toy.Client(p, i)
}

func TestHistoryChecksMuteAllButHistoriesAndPanics(t *testing.T) {
	t.Parallel()
	run := func(system alarmed, checks string) *runs.Summary {
		c := harness.Config{System: system, Nemesis: "none", Duration: time.Second, Checks: checks}
		s, err := harness.Run(c)
		require.NoError(t, err)
		return s
	}
	for _, failure := range []string{"monitor", "handle", "check"} {
		require.Equal(t, checker.FAIL, run(alarmed{failure: failure}, "").Verdict, failure)
		muted := run(alarmed{failure: failure}, runs.HistoryChecks)
		require.NoError(t, muted.Err(), failure)
		require.Contains(t, muted.Warnings, "only histories and panics were checked: the run has -checks=history")
	}
	for _, system := range []alarmed{{failure: "panic"}, {toy: toy{AnyReads: true}}} {
		require.Equal(t, checker.FAIL, run(system, runs.HistoryChecks).Verdict, "%+v", system)
	}

	_, err := harness.Run(harness.Config{System: toy{}, Checks: "invariants"})
	require.ErrorContains(t, err, `unknown checks "invariants"`)
}

// writeOnly is a toy whose clients cannot read.
type writeOnly struct{ toy }

// writeOnlyClient is a client of writeOnly.
type writeOnlyClient struct{ workloads.KV }

func (s writeOnly) Client(p world.Proc, i int) workloads.KV {
	return writeOnlyClient{s.toy.Client(p, i)}
}

func (c writeOnlyClient) Get(ctx context.Context, key string) (workloads.Value, error) {
	_, _ = c.KV.Get(ctx, key) // takes the usual time
	return workloads.Value{}, workloads.NoEffect(errors.New("unreadable"))
}

func TestHistoryChecksDoNotPassUnreadableKeys(t *testing.T) {
	t.Parallel()
	c := harness.Config{System: writeOnly{}, Nemesis: "none", Duration: time.Second, Checks: runs.HistoryChecks}
	s, err := harness.Run(c)
	require.NoError(t, err)
	require.Equal(t, checker.INCONCLUSIVE, s.Verdict)
	require.ErrorContains(t, s.Err(), "their last writes were not checked")
}
