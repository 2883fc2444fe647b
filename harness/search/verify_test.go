package search_test

import (
	"bytes"
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/harness"
	"ordeal/harness/cases"
	"ordeal/harness/runs"
	"ordeal/harness/search"
	"ordeal/harness/search/cli"
	"ordeal/nemesis"
	"ordeal/nemesis/catalog"
	"ordeal/nemesis/fault"
	"ordeal/world"
)

// racyBuild is a model of a server, named by a list of words. It loses a write if it is killed soon after
// it has begun to flush, which it does once in each run, at a time that depends on the seeds and the words.
// These words change that:
//
//	fixed        it loses no write
//	renamed      the state has another name
//	stale-reads  some runs fail in another way
type racyBuild string

// The timing of a racyBuild. Seed luckySeed of the build "first" flushes just before its kill.
const (
	luckySeed  = 3
	killTime   = time.Second
	raceWindow = 5 * time.Millisecond
)

// Run implements runs.Executor.
func (b racyBuild) Run(_ context.Context, c runs.Config) (*runs.Summary, error) {
	has := func(word string) bool { return strings.Contains(string(b), word) }
	text := c.Schedule
	if text == "" {
		text = fmt.Sprintf("+%v for 0.1s kill all\n", killTime)
	}
	plan, err := nemesis.ParsePlan(text)
	if err != nil {
		return nil, err
	}
	rng := rand.New(rand.NewPCG(c.Seed+uint64(len(b))<<32, c.SecondSeed))
	flush := 7*time.Second + time.Duration(rng.Int64N(int64(100*time.Millisecond)))
	if b == "first" && c.Seed == luckySeed && c.SecondSeed == 0 {
		flush = killTime - raceWindow/2
	}

	s := &runs.Summary{Verdict: checker.OK, Schedule: plan.String(), VirtualS: 10, Events: 100, ProcessorS: 0.01}
	var lag time.Duration
	for i, e := range plan.Schedule {
		at := e.At + lag
		f := world.FaultRecord{Entry: i, Fault: fault.Text(e.Fault), AtS: at.Seconds(), HealS: at.Seconds(), TookEffect: true}
		if wait, ok := e.Fault.(catalog.Await); ok {
			flush = at + wait.Within/2
			f.TookEffect = wait.State == "flushing" && !has("renamed")
			f.HealS = flush.Seconds()
			lag += flush - at
		} else if flush <= at && at < flush+raceWindow && !has("fixed") {
			s.Verdict = checker.FAIL
			s.Kind = "lost write"
			s.Times.Failure = world.Time(at)
		}
		s.Faults = append(s.Faults, f)
	}
	if has("renamed") {
		s.Verdict = checker.OK
	}
	if has("stale-reads") && s.Verdict == checker.OK && rng.IntN(4) == 0 {
		s.Verdict = checker.FAIL
		s.Kind = "stale read"
	}
	if c.ListNodeEvents && s.Verdict == checker.FAIL {
		s.SetNodeEvents([]runs.NodeEvent{{At: world.Time(flush), Node: 1, State: "flushing"}, {State: "idle"}})
	}
	s.TraceHash = fmt.Sprint(b, flush)
	return s, nil
}

// project is the directory of a racyBuild.
type project struct {
	t   *testing.T
	dir string
	// keepsBuilds lets a replay use the build of its run.
	keepsBuilds bool
	// base is the build of -base.
	base racyBuild
}

// ordeal runs the command with a build, requires an exit code, and returns the output on one line.
func (p project) ordeal(build racyBuild, code int, args ...string) string {
	p.t.Helper()
	file := filepath.Join(p.dir, string(build))
	require.NoError(p.t, os.WriteFile(file, []byte(build), 0o644))
	d := cli.New("racy", flag.NewFlagSet("racy", flag.ContinueOnError), harness.Config{
		Files: runs.Files{Out: p.path("out")},
	})
	d.SetDefault("cases", p.path(search.CasesDir))
	var out bytes.Buffer
	d.Stdout = &out
	d.Console = search.NewConsole(&out)
	d.Executor = build
	d.Workers = 1
	d.Build.Files = []runs.BuildFile{{Path: file}}
	if p.keepsBuilds {
		d.OpenBuild = func(b runs.Build, _ map[string]string) (runs.Executor, error) {
			return racyBuild(filepath.Base(b.Files[0].Path)), nil
		}
	}
	if p.base != "" {
		d.Base = p.base
	}
	require.Equal(p.t, code, d.Main(args), out.String())
	return strings.Join(strings.Fields(out.String()), " ")
}

func (p project) path(name string) string { return filepath.Join(p.dir, name) }

// find searches the first build, and returns the directory of its failure.
func (p project) find(flags ...string) string {
	p.t.Helper()
	p.ordeal("first", cli.ExitFail, append(flags, "-until-fail")...)
	return p.path(fmt.Sprint("out/register-", luckySeed))
}

func TestReplayOnChangedBuildGivesOneOfThreeAnswers(t *testing.T) {
	t.Parallel()
	p := project{t: t, dir: t.TempDir()}
	dir := p.find()
	text, err := os.ReadFile(filepath.Join(dir, runs.CaseFile))
	require.NoError(t, err)
	require.Contains(t, string(text), "await flushing on store(1)")
	require.Contains(t, string(text), fmt.Sprint("runs_to_find: ", luckySeed))

	require.Contains(t, p.ordeal("first", cli.ExitFail, "replay", dir), "the replay is identical")
	require.Contains(t, p.ordeal("logs more", cli.ExitFail, "replay", dir), "still fails: attempt 1 had")
	again := filepath.Join(dir, runs.ReplayDir)
	require.Contains(t, p.ordeal("logs more", cli.ExitFail, "replay", again), "the replay is identical")
	require.Contains(t, p.ordeal("fixed", cli.ExitOK, "replay", again), "fixed: 20 attempts passed")
	require.Contains(t, p.ordeal("fixed", cli.ExitOK, "replay", dir), "fixed: 20 attempts passed")
	require.NoDirExists(t, again)

	require.Contains(t, p.ordeal("renamed", cli.ExitInconclusive, "replay", dir),
		`cannot tell: only 0 of 60 attempts tested the failure: 60 lacked "await flushing`)
	require.Contains(t, p.ordeal("fixed", cli.ExitInconclusive, "replay", dir, "-repeat=5"), "so 20 must pass")
	require.Contains(t, p.ordeal("fixed stale-reads", cli.ExitInconclusive, "replay", dir), "had another: stale read")
	require.Contains(t, p.ordeal("fixed", cli.ExitOK, "replay", dir, "-json"), `"outcome":"fixed"`)
}

func TestRunThatWasNotShrunkGetsItsCaseOnTheKeptBuild(t *testing.T) {
	t.Parallel()
	p := project{t: t, dir: t.TempDir()}
	dir := p.find("-shrink=0")
	require.Contains(t, p.ordeal("logs more", cli.ExitInconclusive, "replay", dir), "the build that failed was not kept")
	require.NoFileExists(t, filepath.Join(dir, runs.CaseFile))

	p.keepsBuilds = true
	require.Contains(t, p.ordeal("logs more", cli.ExitFail, "replay", dir), "making a case")
	require.NotContains(t, p.ordeal("fixed", cli.ExitOK, "replay", dir), "making a case")
}

func TestCasesRunFirst(t *testing.T) {
	t.Parallel()
	p := project{t: t, dir: t.TempDir()}
	p.ordeal("first", cli.ExitUsage, "-seeds=0")
	file := p.path(search.CasesDir + "/lost-write.yaml")
	made := filepath.Join(p.find(), runs.CaseFile)
	require.NoError(t, os.MkdirAll(filepath.Dir(file), 0o755))
	require.NoError(t, os.Rename(made, file))

	require.Contains(t, p.ordeal("fixed", cli.ExitOK), "checked: 1 regression test")
	require.Contains(t, p.ordeal("fixed", cli.ExitOK, "-seeds=0"), "lost-write.yaml: passed 20 attempts")
	require.Contains(t, p.ordeal("logs more", cli.ExitFail, "-until-fail"), "1 run in")
	p.ordeal("logs more", cli.ExitFail, "replay", p.path("out/case-lost-write"))
	p.ordeal("logs more", cli.ExitFail, "replay", file)
	p.ordeal("fixed", cli.ExitOK, "replay", file)
	p.ordeal("logs more", cli.ExitOK, "-cases=")
	require.Contains(t, p.ordeal("renamed", cli.ExitInconclusive), "lost-write.yaml: cannot tell")

	damaged := p.path(search.CasesDir + "/other.txt")
	require.NoError(t, os.WriteFile(damaged, fmt.Appendf(nil, "version: %d\n", cases.Version), 0o644))
	require.Contains(t, p.ordeal("fixed", cli.ExitUsage), damaged)
	p.ordeal("fixed", cli.ExitUsage, "-cases="+p.path("missing"))
}

func TestOnlyFailuresThatTheBaseLacksCount(t *testing.T) {
	t.Parallel()
	p := project{t: t, dir: t.TempDir()}
	args := []string{"-base=main", "-seeds=6", "-until-fail"}
	require.Contains(t, p.ordeal("first", cli.ExitUsage, args...), "-base does not apply")

	p.base = "logs less"
	out := p.ordeal("first", cli.ExitOK, args...)
	require.Contains(t, out, "6 runs in")
	require.Contains(t, out, "FAIL on base register-3 lost write")
	p.base = "fixed"
	require.Contains(t, p.ordeal("first", cli.ExitFail, args...), "it is new: main has passed 20 attempts")
	p.base = "renamed"
	require.Contains(t, p.ordeal("first", cli.ExitFail, args...), "it counts as new, because")
}
