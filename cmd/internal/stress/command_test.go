package stress

import (
	"bytes"
	"encoding/json"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/harness/runs"
	"ordeal/harness/search"
	"ordeal/harness/search/cli"
	"ordeal/internal/delve"
	"ordeal/internal/testutil"
)

// project is a copy of testdata/project.
type project struct {
	t   *testing.T
	dir string
	// turnMax, if not 0, replaces spinMax.
	turnMax time.Duration
	// mayNotBuild is set if the test breaks the source.
	mayNotBuild bool
}

func newProject(t *testing.T) *project {
	testutil.OnlyLinux(t)
	testutil.OnlySlow(t) // it compiles the standard library
	if runtime.GOOS != "linux" || (runtime.GOARCH != "amd64" && runtime.GOARCH != "arm64") {
		t.Skip("simulation requires linux/amd64 or linux/arm64")
	}
	p := &project{t: t, dir: t.TempDir()}
	require.NoError(t, os.CopyFS(p.dir, os.DirFS("testdata/project")))
	return p
}

// execute runs the command, checks its exit code, and returns its results and its other messages.
func (p *project) execute(wantCode int, packages []string, args ...string) (results, messages string) {
	p.t.Helper()
	var stdout, stderr bytes.Buffer
	c := NewCommand()
	c.Dir, c.Packages, c.isBuildChecked = p.dir, packages, !p.mayNotBuild
	c.Stdout, c.Console = &stdout, search.NewConsole(&stderr)
	if p.turnMax != 0 {
		c.executor.turnMax = p.turnMax
	}
	require.Equal(p.t, wantCode, c.Main(args), "%s%s", &stderr, &stdout)
	return stdout.String(), stderr.String()
}

// stress searches a package, and returns all output on one line.
func (p *project) stress(wantCode int, pkg string, args ...string) string {
	p.t.Helper()
	results, messages := p.execute(wantCode, []string{pkg}, append(args, "-out="+filepath.Join(p.dir, "out"))...)
	return strings.Join(strings.Fields(messages+results), " ")
}

// replay replays a run, and returns all output on one line.
func (p *project) replay(wantCode int, run string, args ...string) string {
	p.t.Helper()
	results, messages := p.execute(wantCode, nil /* packages */, append([]string{"replay", run}, args...)...)
	return strings.Join(strings.Fields(messages+results), " ")
}

// findLostIncrement returns the directory of a failed run of TestCounter.
func (p *project) findLostIncrement() string {
	return runIn(p.stress(cli.ExitFail, "./faulty", "-run=Counter", "-until-fail", "-seeds=500"))
}

// runIn returns the directory of the first failed run in the output of a search.
func runIn(text string) string {
	return regexp.MustCompile(`log: (\S+)/test.log`).FindStringSubmatch(text)[1]
}

func (p *project) edit(file, from, to string) {
	p.t.Helper()
	text, err := os.ReadFile(filepath.Join(p.dir, file))
	require.NoError(p.t, err)
	require.Contains(p.t, string(text), from)
	require.NoError(p.t, os.WriteFile(filepath.Join(p.dir, file), bytes.Replace(text, []byte(from), []byte(to), 1), 0o644))
}

func TestSoundTestsPass(t *testing.T) {
	t.Parallel()
	checkSoundTests(t)
}

// checkSoundTests checks that all runs of package sound pass, and have the same traces when they are repeated.
func checkSoundTests(t *testing.T, flags ...string) {
	p := newProject(t)
	junit := filepath.Join(p.dir, "junit.xml")
	p.stress(cli.ExitOK, "./sound", append(flags, "-run=Idle", "-stall=1ms", "-seeds="+testutil.Size("4", "30"))...)
	flags = append(flags, "-skip=Idle", "-json", "-junit="+junit, "-out="+t.TempDir(), "-seeds="+testutil.Size("4", "30"))
	traces := func() map[string]string {
		results, _ := p.execute(cli.ExitOK, []string{"./sound"}, flags...)
		all := map[string]string{}
		for line := range strings.Lines(results) {
			var s runs.Summary
			require.NoError(t, json.Unmarshal([]byte(line), &s))
			if s.Verdict == checker.OK {
				all[s.Title()] = s.TraceHash
			}
		}
		return all
	}
	first := traces()
	require.Equal(t, first, traces())
	require.NotEqual(t, first["Example seed 1"], first["Example seed 2"])
	text, err := os.ReadFile(junit)
	require.NoError(t, err)
	require.Contains(t, string(text), `failures="0" errors="0" skipped="1"`)
	require.Contains(t, string(text), `classname="example.com/project/sound" name="TestFixedPort"`)
}

func TestFailuresAreGroupedByLine(t *testing.T) {
	t.Parallel()
	checkFailures(t)
}

func checkFailures(t *testing.T) {
	p := newProject(t)
	text := p.stress(cli.ExitFail, "./faulty", "-seeds=20", "-skip=Counter|Race")
	for _, want := range []string{
		`8 tests: 0 passed, 8 failed`,
		`FAIL in 20 of 20 runs: TestSuite/first at faulty_test.go:89`,
		`FAIL in 20 of 20 runs: TestSuite/second at faulty_test.go:89`,
		`FAIL in \d+ of 20 runs: TestWithSkippedSubtest`,
		`FAIL in \d+ of 20 runs: TestPanic, panic at faulty_test.go:38 panic: on purpose after`,
		`TestPanicInBackground, panic at faulty_test.go:44 panic: in the background`,
		`TestExit, exit at faulty_test.go:51 the process has ended with exit status 1.* giving up`,
		`TestDeadlock, timeout at faulty_test.go:60 .* up to (9m59|10m0)\S+ in sync.Mutex.Lock at \S+/counter.go:12`,
		`FAIL in 20 of 20 runs: TestAlwaysFails at faulty_test.go:63 .* also fails in real time`,
	} {
		require.Regexp(t, want, text)
	}
	require.NotContains(t, text, "diverged")
	kept, err := filepath.Glob(filepath.Join(p.dir, "out", "TestAlwaysFails-*", runs.TestLogFile))
	require.NoError(t, err)
	require.Len(t, kept, 10)
}

func TestUnsupportedTestsNeitherPassNorFail(t *testing.T) {
	t.Parallel()
	checkUnsupported(t)
}

func checkUnsupported(t *testing.T) {
	p := newProject(t)
	p.turnMax = time.Second / 2
	text := p.stress(cli.ExitInconclusive, "./unsupported", "-seeds=1")
	for _, want := range []string{
		"0 passed, 0 failed, 13 without a verdict",
		"unsupported: TestOptionalProc: /proc/self/status is not simulated, at unsupported_test.go:48",
		"unsupported: TestBubble: testing/synctest is not simulated, at unsupported_test.go:34",
		"unsupported: TestChild: starting another program",
		"unsupported: TestChildOutsidePath: starting another program",
		"unsupported: TestIPv6: IPv6 is not simulated",
		"unsupported: TestOptionalIPv6: IPv6 is not simulated",
		"unsupported: TestSpin: a spinning loop",
		"unsupported: TestProc: /proc/self/status is not simulated",
		"unsupported: TestSomeSubtests/child_(1): starting another program",
		"also TestSomeSubtests/bubble, TestSomeSubtests/IPv6",
		"unsupported: TestThreads: runtime.LockOSThread is not simulated, at unsupported_test.go:74",
		"unsupported: TestSkipsOnlyHere: it runs in real time, but skips itself",
		"also TestSiblings/c",
	} {
		require.Contains(t, text, want)
	}
	require.NoDirExists(t, filepath.Join(p.dir, "unsupported", "scratch"))
	p.stress(cli.ExitInconclusive, "./unsupported", "-run=Bubble", "-until-fail") // it must end
	text = p.stress(cli.ExitFail, "./unsupported", "-run=SomeSubtests|Siblings", "-env=BROKEN=1", "-seeds=1")
	require.Regexp(t, "TestSomeSubtests/last: broken .* omitted from the run: TestSomeSubtests/child", text)
	require.Contains(t, text, "TestSiblings/a/b: broken")
}

func TestFailuresNameTheirDelays(t *testing.T) {
	t.Parallel()
	p := newProject(t)
	text := p.stress(cli.ExitFail, "./flaky", "-run=Late", "-seeds=80")
	require.Contains(t, text, "3 tests: 1 passed, 2 failed")
	require.Contains(t, text, "fails if the goroutine at flaky_test.go:15 is 12 ms late")
	require.Contains(t, text, "fails if the goroutine at flaky_test.go:26 is 20 ms late")

	text = p.stress(cli.ExitFail, "./flaky", "-run=VeryLate", "-stall=300ms", "-until-fail", "-seeds=500")
	require.Regexp(t, "the traces agree.* flaky_test.go:26 is 200 ms late", p.replay(cli.ExitFail, runIn(text)))
	p.edit("flaky/flaky_test.go", "199500", "2999500")
	text = p.replay(cli.ExitFail, runIn(text))
	require.Contains(t, text, "still fails if a goroutine is 3000 ms late, instead of 200 ms")

	text = p.stress(cli.ExitFail, "./flaky", "-run=Order", "-stall=0", "-until-fail", "-seeds=500")
	require.Regexp(t, "several owners .* fails even if no goroutine is late", text)
}

func TestTestsAlsoRunTogether(t *testing.T) {
	t.Parallel()
	p := newProject(t)
	text := p.stress(cli.ExitFail, "./flaky", "-run=Sharing", "-seeds=1")
	require.Regexp(t, `2 passed, 0 failed.* together, TestSharing\w+ at flaky_test.go:54 TestSharing\w+: in use`, text)
	require.Contains(t, p.replay(cli.ExitFail, runIn(text)), "the traces agree")
	p.edit("flaky/flaky_test.go", "t.Parallel()", "")
	require.Contains(t, p.replay(cli.ExitOK, runIn(text)), "fixed: ")

	text = p.stress(cli.ExitFail, "./flaky", "-run=Outliving", "-seeds=1")
	require.Regexp(t, "together, TestOutlivingFirst at flaky_test.go:62 .*too late", text)
	p.stress(cli.ExitOK, "./flaky", "-run=Sharing", "-seeds=1", "-timeout=1500ms") // it applies to each test
}

func TestTestsGetWhatTheyNeed(t *testing.T) {
	t.Parallel()
	text := newProject(t).stress(cli.ExitOK, "./needy", "-seeds=2")
	require.Contains(t, text, "6 tests: 6 passed")
	require.Contains(t, text, "TestFinish fails alone, so it runs with TestPrepare, TestUse TestRelativePath needs")
	require.Regexp(t, "TestUse fails alone, so it runs with TestPrepare 1 run .* together: 1 passed", text)
}

func TestSkippingAHungSubtestIsNoFix(t *testing.T) {
	t.Parallel()
	p := newProject(t)
	run := runIn(p.stress(cli.ExitFail, "./flaky", "-run=Hangs", "-seeds=1", "-timeout=200ms"))
	p.edit("flaky/flaky_test.go", "select {}", "t.Skip()")
	require.Contains(t, p.replay(cli.ExitInconclusive, run), `did not exercise the check "TestHangs/inner"`)
}

func TestSpinningWithSomeSeedsFails(t *testing.T) {
	t.Parallel()
	p := newProject(t)
	p.turnMax = time.Second / 2
	text := p.stress(cli.ExitFail, "./flaky", "-run=Spins", "-until-fail", "-seeds=50", "-stall=0")
	require.Contains(t, text, "TestSpinsSometimes, endless loop")
	require.NotContains(t, text, "diverged")
}

func TestOnlyAFixIsCalledFixed(t *testing.T) {
	t.Parallel()
	p := newProject(t)
	run := p.findLostIncrement()
	text := p.replay(cli.ExitFail, run)
	require.Contains(t, text, "the traces agree")
	require.Regexp(t, `TestCounter/together: got \d, want 3 after \S+ s, at \S+/faulty_test.go:29`, text)

	p.edit("faulty/faulty_test.go", "var c counter", "time.Sleep(time.Second)\nvar c counter")
	require.Contains(t, p.replay(cli.ExitFail, run), "still fails")
	p.edit("faulty/faulty_test.go", "time.Sleep(time.Second)", "t.Skip()")
	require.Contains(t, p.replay(cli.ExitInconclusive, run), `did not exercise the check "TestCounter/together"`)

	other := newProject(t)
	other.edit("faulty/counter.go", "c.n = n + 1", "c.n, _ = c.n+1, n")
	require.Contains(t, other.replay(cli.ExitOK, run), "fixed: ")
	require.Contains(t, other.replay(cli.ExitOK, filepath.Join(run, runs.CaseFile)), "fixed: ")
}

func TestUsageErrors(t *testing.T) {
	t.Parallel()
	p := newProject(t)
	require.Contains(t, p.stress(cli.ExitUsage, "./faulty", "-run=TestCountre"), "did you mean TestCounter?")
	require.Contains(t, p.stress(cli.ExitUsage, "./faulty", "-run=Counter/nothing"), "no subtest matches")
	require.Contains(t, p.stress(cli.ExitUsage, "./faulty", "-nemesis=all"), "-nemesis does not apply to Go tests")
	require.Contains(t, p.stress(cli.ExitUsage, "./missing"), "directory not found")
	p.stress(cli.ExitFail, "./onlymain", "-seeds=1", "-env=BROKEN=1")
	p.mayNotBuild = true
	p.edit("faulty/faulty_test.go", "got %d, want %d", "got %d")
	require.Contains(t, p.stress(cli.ExitUsage, "./faulty"), "Errorf call needs 1 arg")

	require.NoError(t, os.Remove(filepath.Join(p.dir, "faulty/faulty_test.go")))
	p.edit("faulty/counter.go", "return c.n", "return missing")
	_, messages := p.execute(cli.ExitUsage, []string{"./onlymain", "./faulty"})
	require.Contains(t, messages, "faulty/counter.go:14:9: undefined: missing")
}

func TestRaceDetector(t *testing.T) {
	t.Parallel()
	testutil.OnlyLong(t)
	checkSoundTests(t, "-race")
	text := newProject(t).stress(cli.ExitFail, "./faulty", "-race", "-run=Race", "-seeds=10")
	require.Regexp(t, `TestRace, data race at faulty_test.go:68 .* previous write at \S+/faulty_test.go:6[89]`, text)
}

func TestPrint(t *testing.T) {
	t.Parallel()
	testutil.OnlyLong(t)
	if _, err := delve.Find(); err != nil && os.Getenv("CI") == "" {
		t.Skip(err)
	}
	p := newProject(t)
	text := p.replay(cli.ExitFail, p.findLostIncrement(), "-print=counter.go:21 c.n")
	require.Contains(t, text, "c.n")
	require.Contains(t, text, "the traces agree")
}

// TestNewestGo notices a patch of the standard library that still applies, but has lost its effect.
func TestNewestGo(t *testing.T) {
	testutil.OnlyLong(t)
	t.Setenv("GOTOOLCHAIN", "go1.27.3")
	checkSoundTests(t)
	checkFailures(t)
	checkUnsupported(t)
}
