package driver_test

import (
	"context"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/harness"
	"ordeal/harness/cases"
	"ordeal/harness/driver/cli"
	"ordeal/workloads"
	"ordeal/world"
	"ordeal/world/sim"
)

// pessimist is a toy whose clients believe that a put without a reply has had no effect. One lost reply
// suffices for a failure.
type pessimist struct{ toy }

func (s pessimist) Client(p world.Proc, i int) workloads.KV {
	return pessimistClient{s.toy.Client(p, i)}
}

type pessimistClient struct{ workloads.KV }

func (c pessimistClient) Put(ctx context.Context, key, value string) error {
	if err := c.KV.Put(ctx, key, value); err != nil {
		return workloads.NoEffect(err)
	}
	return nil
}

// TestShrinkToSingleMessage checks that a fault with percentages shrinks to the lost reply, and that the
// output, the report and the case all have it.
func TestShrinkToSingleMessage(t *testing.T) {
	t.Parallel()
	for name, plan := range map[string]string{
		"unreliable network": "+0s for 3s net unreliable loss(5) duplicate(5) reorder(20) late(0.1s)",
		"degraded links":     "+0s for 3s net all loss(10) duplicate(0) reorder(0) delay(0s)",
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			out := t.TempDir()
			path := filepath.Join(t.TempDir(), harness.ScheduleFile)
			require.NoError(t, os.WriteFile(path, []byte(plan), 0o644))
			code, text := runMain(harness.Config{System: pessimist{}},
				"-out="+out, "-seeds=1", "-duration=3s", "-schedule="+path, "-shrink=1m")
			t.Log(text)
			require.Equal(t, cli.ExitFail, code)
			require.Regexp(t, `shrunk to \d+ operations of \d clients? and 1 fault in`, text)
			require.Regexp(t, `s  net lose reply first->c\d\n`, text)

			dir := filepath.Join(out, "register-1")
			page, err := os.ReadFile(filepath.Join(dir, harness.ShrunkDir, harness.ReportFile))
			require.NoError(t, err)
			require.Contains(t, string(page), "drops the next reply from first to c")
			c, err := cases.Read(filepath.Join(dir, harness.CaseFile))
			require.NoError(t, err)
			require.Contains(t, c.Plan.String(), "net lose reply store(1)->client(")
			require.Greater(t, 2*c.Rate.Failures, c.Rate.Attempts)
		})
	}
}

// TestListedMessagesYieldTheSameTrace checks that listing the messages does not change a run, and that they
// are all that an unreliable network does.
func TestListedMessagesYieldTheSameTrace(t *testing.T) {
	t.Parallel()
	run := func(plan string, list bool) *harness.Summary {
		s, err := harness.Run(harness.Config{System: toy{}, Duration: time.Second, Schedule: plan, ListMessages: list})
		require.NoError(t, err)
		return s
	}
	const other = "+0.5s for 0.1s net store(2) loss(0) duplicate(0) reorder(0) delay(0.01s)\n"
	const plan = "+0s for 1s net unreliable loss(2) duplicate(5) reorder(5) late(0.1s)\n" + other
	listed := run(plan, true /* list */)
	require.Equal(t, run(plan, false /* list */).TraceHash, listed.TraceHash)
	require.Equal(t, 1, listed.Faults[1].Entry)
	require.Equal(t, time.Second, listed.Faults[0].To().Sub(listed.Faults[0].From()), "the other heal does not end it")

	require.NotEmpty(t, listed.Messages)
	singles := other
	for _, m := range listed.Messages {
		singles += m.Line + "\n"
	}
	require.Equal(t, listed.TraceHash, run(singles, false /* list */).TraceHash)
}

func TestOnlyThePlanLosesMessages(t *testing.T) {
	t.Parallel()
	s, err := harness.Run(harness.Config{System: pessimist{}, Nemesis: "none", Duration: 3 * time.Second})
	require.NoError(t, err)
	require.Equal(t, checker.OK, s.Verdict)
	require.Zero(t, s.Ops.Unknown+s.Ops.Failed)

	_, err = harness.Run(harness.Config{System: toy{}, Net: sim.DefaultNet()})
	require.ErrorContains(t, err, "use the faults of the family net")
}
