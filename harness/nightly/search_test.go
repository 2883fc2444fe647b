package nightly_test

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/harness/cases"
	"ordeal/harness/known"
	"ordeal/harness/results"
	"ordeal/harness/runs"
	"ordeal/harness/search/cli"
	"ordeal/world"
)

// TestNewFailureDoesNotJoinKnownOne has two failures of one kind, of which -known matches only the
// first. The second is the slower one, whose directory would be removed if they shared a finding.
func TestNewFailureDoesNotJoinKnownOne(t *testing.T) {
	t.Parallel()
	s := newFixture(t, map[uint64]string{100: "stale read", 101: "stale read", 103: "stale read"})
	s.hook = func(c runs.Config, sum *runs.Summary) error {
		sum.WallS = float64(c.Seed)
		if c.Seed == 103 {
			sum.Reasons = []string{"stale read of k2"}
		}
		return nil
	}
	text := s.main(cli.ExitOK, "-seeds=3", "-known=of k1")
	require.Contains(t, text, ": 1 OK, 2 with known failures\n")
	require.Contains(t, text, "not counted: stale read (known, 2 runs)\n")
	require.NotContains(t, text, "FAIL")
	require.Contains(t, s.read(results.JUnitFile), `failures="0"`)
	s.main(cli.ExitOK, "-merge")

	text = s.main(cli.ExitFail, "-seeds=1", "-known=of k1")
	require.Regexp(t, `1  FAIL +new +register-103 +stale read\n +2  FAIL +known`, text)
	require.DirExists(t, filepath.Join(s.dir, "shard-0/runs/register-100"))
	require.NoDirExists(t, filepath.Join(s.dir, "shard-0/runs/register-101"))
	require.DirExists(t, filepath.Join(s.dir, "shard-0/runs/register-103"))
	require.Contains(t, s.read(results.JUnitFile), `failures="1"`)
}

// TestGapOfAKnownFailure has a gap that is in no finding. It must last for its nightly run, or until the user
// accepts it.
func TestGapOfAKnownFailure(t *testing.T) {
	t.Parallel()
	s := newFixture(t, map[uint64]string{100: "stale read", 104: "stale read"})
	s.hook = func(_ runs.Config, sum *runs.Summary) error {
		if sum.Verdict == checker.FAIL {
			sum.Gaps = []runs.Gap{{Name: runs.GapRecheck, Reason: "too few reads"}}
		}
		return nil
	}
	const reason = "(-without=recheck accepts that): too few reads"
	require.Contains(t, s.main(cli.ExitInconclusive, "-seeds=2 -known=stale"), reason)
	require.Contains(t, s.main(cli.ExitInconclusive, "-merge"), reason)
	require.Regexp(t, `<error message="not everything could be tested`, s.read(results.JUnitFile))
	s.main(cli.ExitOK, "-seeds=2 -known=stale")

	s.prepare = func(d *cli.Command) {
		d.Validate = func() error { // only servers have the flag
			d.Options[runs.WithoutOption] = runs.GapRecheck
			return nil
		}
	}
	require.Contains(t, s.main(cli.ExitOK, "-seeds=2 -known=stale"), "(known, 2 runs)")
}

func TestFindingThatBecomesKnownNoLongerFails(t *testing.T) {
	t.Parallel()
	s := newFixture(t, map[uint64]string{100: "stale read"})
	s.main(cli.ExitFail, "-seeds=1")
	s.main(cli.ExitOK, "-seeds=1 -known=stale")
	require.Equal(t, "the failure of its saved run is now known", s.report().Findings[0].History.Fixed)
	require.Equal(t, "closed", s.report().Findings[0].Label())

	// Without the rule, the failure is no regression, because it has never been fixed.
	s.main(cli.ExitFail, "-seeds=1")
	require.Equal(t, "new", s.report().Findings[0].Label())
}

// TestRunWithoutFaultsComesFirst checks that its failure ends a nightly run, and that the next one
// does not replace its directory.
func TestRunWithoutFaultsComesFirst(t *testing.T) {
	t.Parallel()
	s := newFixture(t, map[uint64]string{100: "stale read"})
	s.wall = true
	s.prepare = func(d *cli.Command) { d.Baseline = time.Second }
	s.main(cli.ExitFail, "-seeds=5")
	s.main(cli.ExitFail, "-seeds=1")
	want := []string{"register-100-no-faults", runs.ReplayDir, "register-101-no-faults", "register-101"}
	require.Equal(t, want, s.performed)
	require.DirExists(t, filepath.Join(s.dir, "shard-0/runs/register-100-no-faults"))
}

// TestRunsAreAllocatedAndShared checks that a shard gives half of its runs to the workload with an
// interface of its own, adds companions, and repeats no run after an interruption.
func TestRunsAreAllocatedAndShared(t *testing.T) {
	t.Parallel()
	s := newFixture(t, nil)
	s.prepare = func(d *cli.Command) { d.SharesCluster = true }
	counts := map[string]int{}
	shared := 0
	interruptAt := 10
	s.hook = func(c runs.Config, _ *runs.Summary) error {
		if len(counts) == interruptAt {
			return runs.Usagef("%w", errors.ErrUnsupported)
		}
		counts[filepath.Base(c.Out)]++
		shared += min(1, len(c.Companions))
		require.EqualValues(t, 1, c.Seed%2, "the seed belongs to this shard")
		return nil
	}
	const args = "-shard=1/2 -workload=register,set,counter,queue"
	s.main(cli.ExitUsage, args)
	interruptAt = 40
	s.main(cli.ExitUsage, args)

	require.Len(t, counts, 40)
	require.Equal(t, 40, s.report().Tally.Count(checker.OK))
	queues := 0
	for name := range counts {
		queues += strings.Count(name, "queue")
	}
	require.InDelta(t, 20, queues, 1)
	require.Positive(t, shared)
}

func TestInternalErrorsKeepTheirRuns(t *testing.T) {
	t.Parallel()
	s := newFixture(t, nil)
	s.hook = func(c runs.Config, _ *runs.Summary) error {
		switch c.Seed {
		case 100:
			panic("planted")
		case 102:
			return errors.New("finish run: planted")
		}
		return nil
	}
	text := s.main(cli.ExitInconclusive, "-seeds=4")
	require.Contains(t, text, ": 2 OK, 2 INCONCLUSIVE\n")
	require.Contains(t, text, "shard 0 of 1: finished")
	require.Contains(t, text, "this is a bug in Ordeal")
	require.Contains(t, s.read("shard-0/runs/register-100/crash.txt"), "search_test.go")
	require.Contains(t, s.read("shard-0/runs/register-102/crash.txt"), "finish run: planted")
}

// checkSetup makes the preparation of a system perform a run.
func checkSetup(d *cli.Command) {
	d.Prepare = func(ctx context.Context) (err error) {
		c := d.ConfigFor("register", d.Seed)
		c = c.WithSchedule("")
		c.Out = filepath.Join(d.Out, "check")
		d.Failed, err = d.Run(ctx, c)
		return err
	}
}

// TestFailedCheckBecomesFinding has a system whose preparation performs a run that fails.
func TestFailedCheckBecomesFinding(t *testing.T) {
	t.Parallel()
	s := newFixture(t, map[uint64]string{100: "panic at the first start"})
	s.prepare = checkSetup
	s.main(cli.ExitFail, "-shard=1/2 -seeds=5")
	text := s.main(cli.ExitFail, "-shard=1/2 -seeds=5")
	require.Regexp(t, `2  FAIL +seen before +check-1 +panic at the first start`, text)
	kept, err := filepath.Glob(filepath.Join(s.dir, "shard-1/runs/*", runs.SummaryFile))
	require.NoError(t, err)
	require.Equal(t, []string{
		filepath.Join(s.dir, "shard-1/runs/check-1", runs.SummaryFile),
		filepath.Join(s.dir, "shard-1/runs/check-2", runs.SummaryFile),
	}, kept)
	require.EqualValues(t, 101, s.report().Shards[1].First)
}

// The check has the same seed in each nightly run, so a rare failure in it would end all of them.
func TestSearchContinuesAfterCheckFailsUnderFaults(t *testing.T) {
	t.Parallel()
	s := newFixture(t, map[uint64]string{100: "stale read"})
	s.prepare = checkSetup
	s.hook = func(_ runs.Config, sum *runs.Summary) error {
		sum.Ops.Ok = 100
		sum.Faults = []world.FaultRecord{{Kind: "kill", TookEffect: true}}
		return nil
	}
	s.main(cli.ExitFail, "-shard=1/2 -seeds=2")
	require.Subset(t, s.performed, []string{"check", "register-101", "register-103"})
	s.main(cli.ExitFail, "-shard=1/2 -seeds=2")
	require.Subset(t, s.performed, []string{"register-105", "register-107"})
}

// A finding is named after the earliest failure of its run, which shrinking may lose.
func TestFindingIsFixedByTheCaseOfItsCause(t *testing.T) {
	t.Parallel()
	s := newFixture(t, nil)
	build := func(symptoms ...string) {
		s.rebuild(fmt.Sprint(symptoms))
		s.hook = func(_ runs.Config, sum *runs.Summary) error {
			for i, symptom := range symptoms {
				sum.Verdict, sum.Kind, sum.Reasons = checker.FAIL, symptoms[0], symptoms
				f := known.Failure{Name: symptom, Symptom: symptom, Status: known.StatusNew, AtS: float64(9 - i)}
				sum.Failures = append(sum.Failures, f)
			}
			return nil
		}
	}
	build("stale read", "lost write")
	s.main(cli.ExitFail, "-seeds=1")
	path := filepath.Join(s.dir, "shard-0/runs/register-100", runs.CaseFile)
	c, err := cases.Read(path)
	require.NoError(t, err)
	c.Untested = []string{"lost write"}
	require.NoError(t, c.Write(path))
	s.main(cli.ExitFail, "-seeds=1")

	build("lost write")
	require.Regexp(t, `seen before +register-100 +lost write`, s.main(cli.ExitFail, "-seeds=1"))
	build()
	require.Regexp(t, `fixed +register-100 +lost write`, s.main(cli.ExitOK, "-seeds=1"))
}
