package nightly_test

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/gofrs/flock"
	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/harness/nightly"
	"ordeal/harness/results"
	"ordeal/harness/runs"
	"ordeal/harness/search"
	"ordeal/harness/search/cli"
)

func TestIDNamesOneNightlyRun(t *testing.T) {
	t.Parallel()
	s := newFixture(t, nil)
	s.main(cli.ExitOK, "-shard=0/2 -seeds=1 -id=monday")
	require.Contains(t, s.main(cli.ExitOK, "-shard=0/2 -seeds=1 -id=monday"), "has already finished")
	s.main(cli.ExitOK, "-shard=1/2 -seeds=1 -id=monday")
	require.Contains(t, s.main(cli.ExitOK, "-merge -id=monday"), "nightly run 1: 2 runs; 2 of 2")
	require.Contains(t, s.main(cli.ExitInconclusive, "-merge -id=tuesday"), "0 of 2 shards finished")

	s.main(cli.ExitOK, "-shard=0/2 -seeds=1 -id=tuesday")
	s.main(cli.ExitOK, "-shard=1/2 -seeds=1 -id=wednesday")
	s.main(cli.ExitOK, "-shard=0/2 -seeds=1 -id=wednesday")
	require.Contains(t, s.main(cli.ExitOK, "-merge -id=wednesday"), "nightly run 3: 2 runs; 2 of 2")
	require.Contains(t, s.main(cli.ExitUsage, "-shard=1/2 -seeds=1 -id=tuesday"), "names an earlier nightly run")

	s.edit("shard-0", func(state *results.Shard) { state.Updated = state.Updated.Add(-2 * nightly.StaleAfter) })
	require.Contains(t, s.main(cli.ExitUsage, "-shard=0/2 -seeds=1 -id=wednesday"), "choose a new ID")
}

func TestMergeOfSeparateDirectoriesComparesIDs(t *testing.T) {
	t.Parallel()
	old, current := newFixture(t, nil), newFixture(t, nil)
	old.main(cli.ExitOK, "-shard=0/2 -seeds=1 -id=sunday")
	old.main(cli.ExitOK, "-shard=0/2 -seeds=1 -id=monday")
	current.main(cli.ExitOK, "-shard=1/2 -seeds=1 -id=tuesday")
	require.NoError(t, os.Rename(filepath.Join(old.dir, "shard-0"), filepath.Join(current.dir, "shard-0")))
	require.Contains(t, current.main(cli.ExitInconclusive, "-merge"), "1 run; 1 of 2 shards finished; shard 0: missing")
}

// age moves the latest nightly run of a shard into the past.
func (f *fixture) age(dir string, by time.Duration) {
	f.edit(dir, func(state *results.Shard) {
		state.Updated = state.Updated.Add(-by)
		state.Latest().Begun = state.Latest().Begun.Add(-by)
	})
}

func TestMergeOfSeparateDirectoriesComparesTimes(t *testing.T) {
	t.Parallel()
	old, current := newFixture(t, nil), newFixture(t, nil)
	old.main(cli.ExitOK, "-shard=0/2 -seeds=1")
	current.main(cli.ExitOK, "-shard=1/2 -seeds=1")
	require.NoError(t, os.Rename(filepath.Join(old.dir, "shard-0"), filepath.Join(current.dir, "shard-0")))
	current.age("shard-0", 10*time.Hour)
	current.main(cli.ExitOK, "-merge")
	current.age("shard-0", 10*time.Hour)
	require.Contains(t, current.main(cli.ExitInconclusive, "-merge"), "1 run; 1 of 2 shards finished; shard 0: missing")
}

func TestMergeRefusesAnOldID(t *testing.T) {
	t.Parallel()
	s := newFixture(t, nil)
	s.main(cli.ExitOK, "-shard=0/2 -seeds=1 -id=monday")
	s.main(cli.ExitOK, "-shard=1/2 -seeds=1 -id=monday")
	s.age("shard-0", 2*nightly.StaleAfter)
	s.main(cli.ExitOK, "-merge -id=monday") // the other shard has waited in a queue
	s.age("shard-1", 2*nightly.StaleAfter)
	require.Contains(t, s.main(cli.ExitInconclusive, "-merge -id=monday"), "shard 0: stale; shard 1: stale")
}

func TestReusedJobIDOfSlurmBeginsAnotherNightlyRun(t *testing.T) {
	t.Setenv("SLURM_ARRAY_JOB_ID", "1")
	s := newFixture(t, nil)
	s.main(cli.ExitOK, "-seeds=1")
	s.age("shard-0", 24*time.Hour-nightly.DefaultLength)
	require.Contains(t, s.main(cli.ExitOK, "-seeds=1"), "nightly run 2: 1 run")
}

func TestNightWithReusedIDDoesNotPass(t *testing.T) {
	t.Parallel()
	s := newFixture(t, nil)
	s.main(cli.ExitOK, "-seeds=1 -id=1")
	s.age("shard-0", 2*time.Hour)
	s.main(cli.ExitOK, "-merge -id=1")
	require.Contains(t, s.main(cli.ExitUsage, "-seeds=1 -id=1"), "choose a new ID")
	require.Contains(t, s.main(cli.ExitInconclusive, "-merge -id=1"), "shard 0: stale")
	s.main(cli.ExitOK, "-seeds=1 -id=2")
	s.main(cli.ExitOK, "-merge -id=2")
}

func TestNightWithoutAnyShardDoesNotPass(t *testing.T) {
	t.Parallel()
	s := newFixture(t, nil)
	s.main(cli.ExitOK, "-seeds=1 -id=1")
	s.age("shard-0", 24*time.Hour-nightly.DefaultLength)
	s.main(cli.ExitInconclusive, "-merge -id=1")
	s.main(cli.ExitInconclusive, "-merge")
}

// unlocker is an output that releases a lock when a shard reports that it waits.
type unlocker struct{ lock *flock.Flock }

func (u unlocker) Write(text []byte) (int, error) {
	if bytes.Contains(text, []byte("waiting up to")) {
		return len(text), u.lock.Unlock()
	}
	return len(text), nil
}

func TestTaskWaitsForItsEarlierCopy(t *testing.T) {
	t.Parallel()
	s := newFixture(t, nil)
	s.main(cli.ExitOK, "-seeds=1 -id=monday")
	earlier := flock.New(filepath.Join(s.dir, "shard-0", results.LockFile))
	require.NoError(t, earlier.Lock())
	s.prepare = func(d *cli.Command) { d.Console = search.NewConsole(unlocker{earlier}) }
	s.main(cli.ExitOK, "-seeds=1 -id=tuesday")
	require.Len(t, s.performed, 2)
}

func TestShardWithoutRunsDoesNotPass(t *testing.T) {
	t.Parallel()
	s := newFixture(t, nil)
	s.main(cli.ExitInconclusive, "-shard=0/2 -for=1ns")
	s.main(cli.ExitOK, "-shard=1/2 -seeds=1")
	require.Contains(t, s.main(cli.ExitInconclusive, "-merge"), "1 of 2 shards finished; shard 0: empty")
	require.Contains(t, s.read(results.JUnitFile), `errors="1"`)
}

func TestSeedThatJSONRoundsIsRefused(t *testing.T) {
	t.Parallel()
	require.Contains(t, newFixture(t, nil).main(cli.ExitUsage, "-seed=9007199254740993"), "readers of JSON round")
}

func TestNextNightTakesOverUnfinishedSeeds(t *testing.T) {
	t.Parallel()
	s := newFixture(t, nil)
	s.hook = func(runs.Config, *runs.Summary) error { return syscall.ENOSPC }
	require.Contains(t, s.main(cli.ExitInconclusive, "-id=monday"), "is full; free some space")
	s.edit("shard-0", func(state *results.Shard) { state.Done["register"] = results.SeedSet{Next: 5, Ahead: []uint64{6}} })
	s.hook = nil
	s.main(cli.ExitOK, "-seeds=3 -id=tuesday")
	require.Equal(t, []string{"register-105", "register-107"}, s.performed)
}

func TestRunThatEndsWithTheJobIsRepeated(t *testing.T) {
	t.Parallel()
	s := newFixture(t, map[uint64]string{100: "node exited"})
	ctx, signal := context.WithCancel(t.Context())
	s.hook = func(runs.Config, *runs.Summary) error {
		signal()
		return nil
	}
	s.prepare = func(d *cli.Command) {
		d.Prepare = func(context.Context) error {
			job := d.Job
			d.Job = func(context.Context) (checker.Verdict, error) { return job(ctx) }
			return nil
		}
	}
	s.main(cli.ExitInconclusive, "-seeds=1")
	s.kinds, s.prepare = nil, nil
	s.main(cli.ExitOK, "-seeds=1")
	require.Equal(t, []string{"register-100", "register-100"}, s.performed)
}

func TestFailedCheckCountsOncePerNight(t *testing.T) {
	t.Parallel()
	s := newFixture(t, map[uint64]string{100: "panic at the first start"})
	s.prepare = checkSetup
	s.main(cli.ExitFail, "-seeds=5")
	s.edit("shard-0", func(state *results.Shard) { state.Status = results.Running })
	s.main(cli.ExitFail, "-seeds=5")
	require.Equal(t, 1, s.report().Findings[0].Runs)
}

func TestRepeatedCheckKeepsTheExampleOfAnotherFinding(t *testing.T) {
	t.Parallel()
	s := newFixture(t, nil)
	s.prepare = checkSetup
	for _, kind := range []string{"lost write", "stale read", "stale read"} {
		s.kinds = map[uint64]string{100: kind}
		s.main(cli.ExitFail, "-seeds=5")
		s.edit("shard-0", func(state *results.Shard) { state.Status = results.Running })
	}
	findings := s.report().Findings
	require.Len(t, findings, 2)
	for _, f := range findings {
		example, err := runs.ReadSummary(filepath.Join(s.dir, f.Example.Dir))
		require.NoError(t, err)
		require.Equal(t, f.Name, example.Cause().Name)
		require.Equal(t, 1, f.Runs)
	}
}

// The search replaces a check that has failed without faults with a run of the baseline.
func TestBaselineAfterFailedCheckCountsOncePerNight(t *testing.T) {
	t.Parallel()
	s := newFixture(t, map[uint64]string{100: "lost write"})
	s.prepare = func(d *cli.Command) {
		checkSetup(d)
		d.Baseline = time.Second
	}
	s.hook = func(_ runs.Config, sum *runs.Summary) error {
		sum.Ops.Ok = 100
		return nil
	}
	s.main(cli.ExitFail, "-seeds=5")
	require.Contains(t, s.performed, "register-100-no-faults")
	s.edit("shard-0", func(state *results.Shard) { state.Status = results.Running })
	s.main(cli.ExitFail, "-seeds=5")
	require.Equal(t, 1, s.report().Findings[0].Runs)
}

func TestSeriesContinuesWhenAllWorkloadsAreOthers(t *testing.T) {
	t.Parallel()
	s := newFixture(t, nil)
	supported := "register"
	s.prepare = func(d *cli.Command) {
		d.Prepare = func(context.Context) error {
			d.Workload = supported
			return nil
		}
	}
	s.main(cli.ExitOK, "-seeds=1 -workload=all")
	supported = "register,set"
	require.Contains(t, s.main(cli.ExitOK, "-seeds=1 -workload=all"), "nightly run 2: 2 runs")
	require.Contains(t, s.main(cli.ExitUsage, "-workload=register,set"), "(-workload=all, not -workload=register,set)")
}

func TestShardStartsWhileAnotherPrepares(t *testing.T) {
	t.Parallel()
	first := newFixture(t, nil)
	second := &fixture{t: t, dir: first.dir}
	first.prepare = func(d *cli.Command) {
		d.Prepare = func(context.Context) error {
			err := os.Mkdir(filepath.Join(d.Out, "data of the servers"), 0o755)
			second.main(cli.ExitOK, "-shard=1/2 -seeds=1")
			return err
		}
	}
	first.main(cli.ExitOK, "-shard=0/2 -seeds=1")
}

// BenchmarkMerge merges shards that each have a finding of their own, and one that all share.
func BenchmarkMerge(b *testing.B) {
	for _, count := range []int{100, 1000} {
		b.Run(fmt.Sprint("shards=", count), func(b *testing.B) {
			s := newFixture(b, map[uint64]string{100: "common", 101: "rare"})
			s.main(cli.ExitFail, "-seeds=10")
			for i := range count {
				name := fmt.Sprint("shard-", i)
				if i > 0 {
					require.NoError(b, os.CopyFS(filepath.Join(s.dir, name), os.DirFS(filepath.Join(s.dir, "shard-0"))))
				}
				s.edit(name, func(state *results.Shard) {
					state.Index, state.Count = i, count
					state.Findings[1].Name = name
				})
			}
			for b.Loop() {
				s.main(cli.ExitFail, "-merge")
			}
		})
	}
}
