package cases

import (
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/harness/known"
	"ordeal/harness/runs"
	"ordeal/nemesis"
	"ordeal/nemesis/catalog"
	"ordeal/nemesis/fault"
	"ordeal/world"
)

// golden is a case of the current Version. A change that derives other attempts from it, or writes
// it differently, needs a new Version.
const golden = "testdata/lost-write.yaml"

func TestFileIsStable(t *testing.T) {
	t.Parallel()
	c, err := Read(golden)
	require.NoError(t, err)
	require.Equal(t, []string{"a pause of 60ms in main.syncPath, before a sync"}, c.Pauses())
	attempt := c.Attempt(7)
	require.Equal(t, "195783233 4.94359s 2.77683s", fmt.Sprint(attempt.SecondSeed, attempt.Duration, attempt.Times()[0]))

	want, err := os.ReadFile(golden)
	require.NoError(t, err)
	path := filepath.Join(t.TempDir(), "case.yaml")
	require.NoError(t, c.Write(path))
	got, err := os.ReadFile(path)
	require.NoError(t, err)
	require.Equal(t, string(want), string(got))
}

func TestValuesThatResembleOthersSurvive(t *testing.T) {
	t.Parallel()
	c, err := Read(golden)
	require.NoError(t, err)
	c.Seed = math.MaxUint64
	c.Options["set"] = "007"
	for i, value := range []string{"null", "1e3", "2026-01-01", "a: b, #c", "\x00\n", " "} {
		c.Script.Lines[i].Value = value
	}
	path := filepath.Join(t.TempDir(), "case.yaml")
	require.NoError(t, c.Write(path))
	again, err := Read(path)
	require.NoError(t, err)
	require.Equal(t, c, again)
}

func TestDamagedFileOrOtherVersionIsAnError(t *testing.T) {
	t.Parallel()
	bytes, err := os.ReadFile(golden)
	require.NoError(t, err)
	text := string(bytes)
	errorOf := func(text string) error {
		path := filepath.Join(t.TempDir(), "my-case.yaml")
		require.NoError(t, os.WriteFile(path, []byte(text), 0o644))
		_, err := Read(path)
		if err != nil {
			require.True(t, runs.IsUsage(err))
			require.ErrorContains(t, err, path)
		}
		return err
	}
	withVersion := func(version int) string {
		return strings.Replace(text, fmt.Sprint("version: ", Version), fmt.Sprint("version: ", version), 1)
	}
	require.ErrorContains(t, errorOf(withVersion(Version+1)), "upgrade Ordeal")
	require.ErrorContains(t, errorOf(withVersion(Version-1)), "wrong checksum")
	require.ErrorContains(t, errorOf(strings.Replace(text, "kill all", "pause all", 1)), "wrong checksum")
	require.ErrorContains(t, errorOf("nodes: 3\n"), "is not a case")
	require.NoError(t, errorOf("# See issue 12.\n"+strings.ReplaceAll(text, "\n", "\r\n")))
	for end := range len(text) - 1 {
		_, err := parse(bytes[:end])
		require.Error(t, err, "cut off after %d bytes", end)
	}
}

// TestUnfixedBuildIsRarelyCalledFixed measures rates as a searcher does, and then asks about a build on which
// the failure has become half as likely.
func TestUnfixedBuildIsRarelyCalledFixed(t *testing.T) {
	t.Parallel()
	rng := rand.New(rand.NewPCG(1, 1))
	for _, p := range []float64{0.005, 0.05, 0.3, 0.9} {
		for _, attemptsMax := range []int{2, 10, 300} {
			const measurements = 1000
			wrong := 0.0
			for range measurements {
				var r Rate
				for ; r.Failures < 12 && r.Attempts < attemptsMax; r.Attempts++ {
					if rng.Float64() < p {
						r.Failures++
					}
				}
				wrong += math.Pow(1-p/2, float64(r.PassesNeeded()))
			}
			require.Less(t, wrong/measurements, ErrorMax, "rate %v, %d attempts", p, attemptsMax)
		}
	}
	require.Equal(t, passesMin, Rate{Failures: 12, Attempts: 12}.PassesNeeded())
	require.InDelta(t, 2*199*40, Rate{Failures: 1, Attempts: 40}.PassesNeeded(), 2, "one failure says little")
}

func TestAttemptsKeepTheOrderAndVaryTheTimes(t *testing.T) {
	t.Parallel()
	c, err := Read(golden)
	require.NoError(t, err)
	before := c.Run()
	leads := map[time.Duration]bool{}
	for n := range uint64(50) {
		attempt := c.Attempt(n)
		require.Len(t, attempt.Times(), len(c.Times()))
		leads[attempt.Times()[0]] = true
	}
	require.Len(t, leads, 50)
	require.Equal(t, before, c.Run())
}

func TestFailureIsNotConfusedWithAnother(t *testing.T) {
	t.Parallel()
	run := func(symptom, name string, status known.Status) *runs.Summary {
		return &runs.Summary{Verdict: checker.FAIL, Failures: []known.Failure{{Name: name, Status: status, Symptom: symptom}}}
	}
	fresh := run("stale read", "stale read", known.StatusNew)
	listed := run("stale read", "issue 1", known.StatusKnown)
	require.True(t, IDOf(fresh).In(fresh))
	require.False(t, IDOf(fresh).In(run("lost write", "lost write", known.StatusNew)))
	require.False(t, IDOf(fresh).In(listed))
	require.True(t, IDOf(listed).In(fresh), "the rule may not cover the next version")
	require.False(t, IDOf(listed).In(run("stale read", "issue 2", known.StatusKnown)))
}

func TestLivenessFailuresAreAlike(t *testing.T) {
	t.Parallel()
	run := func(kind string, follows bool, status known.Status) *runs.Summary {
		f := known.Failure{Name: kind, Status: status, Symptom: kind, Follows: follows}
		return &runs.Summary{Verdict: checker.FAIL, Kind: kind, Failures: []known.Failure{f}}
	}
	stuck := run("no leader", true, known.StatusNew)
	unrecovered := run(known.KindNoRecovery, false, known.StatusNew)
	loss := run("lost write", false, known.StatusNew)
	require.True(t, IDOf(stuck).In(unrecovered))
	require.False(t, IDOf(stuck).In(loss))
	require.False(t, IDOf(loss).In(stuck))
	require.Empty(t, IDOf(loss).Known)

	known := run("lost write", false, known.StatusKnown)
	require.True(t, IDOf(known).In(known))
	loss.Verdict = checker.INCONCLUSIVE
	require.False(t, IDOf(known).In(loss))
}

func TestOnlyWhatPrecedesAFailureHasHappened(t *testing.T) {
	t.Parallel()
	const second = world.Time(time.Second)
	s := &runs.Summary{
		Faults: []world.FaultRecord{
			{Fault: "partition", AtS: 1, TookEffect: true},
			{Kind: "split", StepName: "storm", Entry: fault.NoEntry, AtS: 1, TookEffect: true},
			{Kind: "merge", StepName: "storm", Entry: fault.NoEntry, AtS: 1},
			{Description: "waits", StepName: "storm", Entry: fault.NoEntry, AtS: 1, TookEffect: true},
			{Fault: "kill", AtS: 3, TookEffect: true},
			{Kind: "pause", StepName: "storm", Entry: fault.NoEntry, AtS: 3, Unknown: true},
		},
	}
	require.Equal(t, []string{"kill", "partition", "pause in step storm", "split in step storm"}, Happenings(s))
	s.Times.Failure = 2 * second
	require.Equal(t, []string{"partition", "split in step storm"}, Happenings(s))
}

func TestChosenFaultsHappenByFamily(t *testing.T) {
	t.Parallel()
	s := &runs.Summary{
		Faults: []world.FaultRecord{
			{Kind: "split", Fault: "split region(3)", Step: 1, Entry: 0, TookEffect: true},
			{Kind: "kill", Fault: "kill store(1)", StepName: "pairs", Entry: fault.NoEntry, TookEffect: true},
			{Kind: "kill", Fault: "kill store(2)", StepName: "pairs", Entry: fault.NoEntry, TookEffect: true},
		},
	}
	require.Equal(t, []string{"kill in step pairs", "split region(3)"}, Happenings(s))
}

func TestAttemptsVaryOnlyWhatIsFree(t *testing.T) {
	t.Parallel()
	var timeline Timeline
	timeline.Duration = time.Second
	timeline.Plan.Steps = []nemesis.Step{{Seed: AnySeed}, {Seed: 7}}
	attempt := timeline.Attempt(1)
	require.NotEqual(t, timeline.Plan.Steps[0], attempt.Plan.Steps[0])
	require.Equal(t, timeline.Plan.Steps[1], attempt.Plan.Steps[1])
	require.Equal(t, time.Second, attempt.Duration, "there are no times to shift")

	timeline = timeline.With(fault.Entry{Fault: catalog.PauseGoroutine{}})
	long := 0
	for n := range uint64(800) {
		if timeline.Attempt(n).Times()[0] > leadMax {
			long++
		}
	}
	require.InDelta(t, 800/longLeadOdds, long, 40)
}

func TestPauseIsNamedOnlyWithEvidence(t *testing.T) {
	t.Parallel()
	c, err := Read(golden)
	require.NoError(t, err)
	rare := *c
	rare.Rate.Failures = evidenceMin - 1
	require.Empty(t, rare.Pauses(), "it may be an accident")
	c.Needs = nil
	require.Empty(t, c.Pauses(), "some attempts have failed without it")
}

func TestAbsurdRateNeedsTheMostPasses(t *testing.T) {
	t.Parallel()
	require.Equal(t, passesMax, Rate{Failures: 1, Attempts: math.MaxInt}.PassesNeeded())
}

func TestFileKeepsTheSelectedChecks(t *testing.T) {
	t.Parallel()
	c, err := Read(golden)
	require.NoError(t, err)
	c.Checks = runs.HistoryChecks
	path := filepath.Join(t.TempDir(), "case.yaml")
	require.NoError(t, c.Write(path))
	c, err = Read(path)
	require.NoError(t, err)
	require.Equal(t, runs.HistoryChecks, c.Attempt(0).Checks)
}
