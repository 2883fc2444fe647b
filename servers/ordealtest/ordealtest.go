// Package ordealtest tests the server of an ordeal.yaml from `go test`:
//
//	func TestFaults(t *testing.T) { ordealtest.Run(t, "ordeal.yaml", 10) }
//
// It builds the ordeal command in the version that the caller's go.mod requires, so nothing needs to
// be installed. None of Ordeal's dependencies are linked into the test.
//
// Linking the harness instead would need the user's TestMain, because the sandbox executes the
// running program again.
package ordealtest

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"ordeal"
	"ordeal/simproc/toolchain"
)

// Environment variables that Run reads.
const (
	// FlagsVariable holds further flags, separated by white space. They override those of the call.
	FlagsVariable = "ORDEAL_FLAGS"
	// BinVariable names an ordeal executable to use instead of building one.
	BinVariable = "ORDEAL_BIN"
)

// ownFlags matches the flags that would conflict with one subtest per seed.
var ownFlags = regexp.MustCompile(`^--?(seeds?|for|until-fail|out|keep|cases)(=|$)`)

// The exit codes of `ordeal test` for a mistake in the file or in the flags, and for INCONCLUSIVE.
const (
	exitUsage        = 2
	exitInconclusive = 3
)

// weakRun is runs.WeakRun. An import of that package would prolong the build of each test.
const weakRun = "weak run, because "

// Run tests the system in file, whose path is relative to the test's package, with the seeds from 1
// to seeds. Each is a subtest: `go test -run 'TestFaults/seed=7$'` repeats one. flags are those of
// `ordeal test`, such as "-nemesis=partition", except for those that select seeds or the output.
//
// The cases in testdata/cases run first, each as a subtest such as "case=lost-write". That directory may be
// in the test's package, next to file, or both.
//
// A seed that is not OK fails its subtest, which prints the replay command and the path of the
// report below out/TESTNAME. The first failure is shrunk. A mistake in the setup ends the whole test.
// A weak seed, such as one whose faults all miss, is skipped, and the test fails if all seeds are weak.
// The first call on a machine takes a few minutes to compile, and a seed in real time takes at least
// 20 s, so `go test` may need a longer -timeout.
func Run(t *testing.T, file string, seeds int, flags ...string) {
	t.Helper()
	flags = slices.Concat(flags, strings.Fields(os.Getenv(FlagsVariable)))
	if i := slices.IndexFunc(flags, ownFlags.MatchString); i >= 0 {
		t.Fatalf("%s does not apply to a Go test: select seeds with go test -run", flags[i])
	}
	if seeds < 1 {
		t.Fatalf("invalid number of seeds %d: want 1 or more", seeds)
	}
	bin, err := executable()
	if err != nil {
		t.Fatal(err)
	}
	dependOnSource(file)

	s := series{bin: bin, file: file, flags: flags, out: filepath.Join("out", t.Name())}
	for _, path := range caseFiles(t, file) {
		name := strings.TrimSuffix(filepath.Base(path), filepath.Ext(path))
		t.Run("case="+name, func(t *testing.T) { s.run(t, "case-"+name, "-seeds=0", "-cases="+path) })
	}
	s.invalid = false // a damaged case does not affect the seeds
	for seed := 1; seed <= seeds && !s.invalid; seed++ {
		t.Run(fmt.Sprintf("seed=%d", seed), func(t *testing.T) {
			s.run(t, fmt.Sprint("seed-", seed), fmt.Sprint("-seed=", seed), "-cases=")
		})
	}
	if s.weak > 0 && s.weak == s.seeds {
		t.Errorf("each seed was a weak run")
	}
}

// caseFiles returns the cases of the test's package and of the system in file. Like `ordeal test`, it
// passes over only hidden files and a README.
func caseFiles(t *testing.T, file string) (paths []string) {
	t.Helper()
	systemDir := file
	if info, err := os.Stat(file); err != nil || !info.IsDir() {
		systemDir = filepath.Dir(file)
	}
	const casesDir = "testdata/cases"
	for _, dir := range slices.Compact([]string{casesDir, filepath.Join(systemDir, casesDir)}) {
		entries, err := os.ReadDir(dir)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			t.Fatal(err)
		}
		for _, e := range entries {
			if !strings.HasPrefix(e.Name(), ".") && !strings.HasPrefix(e.Name(), "README") {
				paths = append(paths, filepath.Join(dir, e.Name()))
			}
		}
	}
	return paths
}

// series is the state of one call of Run.
type series struct {
	// bin is the path of the ordeal executable.
	bin string
	// file describes the system.
	file string
	// flags holds the caller's flags.
	flags []string
	// out is the parent of the seeds' directories.
	out string
	// checked is nil until a seed has checked the setup. It then holds the flags that skip the
	// check but keep its decisions.
	checked []string
	// failed is set once a seed has failed.
	failed bool
	// invalid is set after a usage error, which every seed would repeat.
	invalid bool
	// seeds counts the seeds that have run, and weak those of them that were skipped.
	seeds, weak int
}

// run tests the seed or the case that the flags select. name is that of its directory.
func (s *series) run(t *testing.T, name string, selection ...string) {
	out := filepath.Join(s.out, name)
	args := append([]string{"test", s.file, "-out=" + out}, selection...)
	if s.failed {
		args = append(args, "-shrink=0")
	}
	cmd := exec.CommandContext(t.Context(), s.bin, slices.Concat(args, s.checked, s.flags)...)
	cmd.Stdout = t.Output()
	cmd.Stderr = cmd.Stdout
	began := time.Now()
	err := cmd.Run()
	if strings.HasPrefix(name, "seed-") { // a case has options of its own
		s.seeds++
		runs := summariesSince(out, began)
		if s.checked == nil && len(runs) > 0 {
			s.checked = runs[0].flagsAfterCheck()
		}
		isStrong := func(run summary) bool { return !run.isWeak() }
		if cmd.ProcessState.ExitCode() == exitInconclusive && len(runs) > 0 && !slices.ContainsFunc(runs, isStrong) {
			s.weak++
			t.Skip("weak run")
		}
	}
	if err != nil {
		t.Errorf("ordeal test: %v", err)
		s.failed = true
		s.invalid = cmd.ProcessState.ExitCode() == exitUsage
	}
}

// summary holds some fields of a runs.Summary.
type summary struct {
	Verdict  string
	Warnings []string
	Config   struct{ Options map[string]string }
}

// summariesSince returns the summaries of the runs that were written to out since the given time.
func summariesSince(out string, since time.Time) (all []summary) {
	files, _ := filepath.Glob(filepath.Join(out, "*-[0-9]*", "summary.json"))
	for _, file := range files {
		info, err := os.Stat(file)
		if err != nil || info.ModTime().Before(since) {
			continue
		}
		var run summary
		text, _ := os.ReadFile(file) // Unmarshal then fails
		if err := json.Unmarshal(text, &run); err == nil {
			all = append(all, run)
		}
	}
	return all
}

// isWeak reports whether the run has passed without exercising everything.
func (s summary) isWeak() bool {
	return s.Verdict == "OK" && slices.ContainsFunc(s.Warnings, func(w string) bool { return strings.HasPrefix(w, weakRun) })
}

// flagsAfterCheck returns flags that skip the check, and that select the run's kind of time and layers.
func (s summary) flagsAfterCheck() []string {
	flags := []string{"-check=false", "-simulated=false"}
	for name, value := range s.Config.Options {
		flags = append(flags, "-"+name+"="+value)
	}
	return flags
}

// executable returns the path of the ordeal command, which it builds on first use. The file stays in
// the user's cache directory, because replay commands refer to it.
var executable = sync.OnceValues(func() (string, error) {
	if bin := os.Getenv(BinVariable); bin != "" {
		return bin, nil
	}
	source, sourceErr := ordeal.SourceDir()
	cache, cacheErr := os.UserCacheDir()
	if err := cmp.Or(sourceErr, cacheErr); err != nil {
		return "", err
	}
	bin := filepath.Join(cache, "ordeal", "bin", fmt.Sprintf("%08x", crc32.ChecksumIEEE([]byte(source))), "ordeal")
	o := toolchain.Options{Dir: source, Package: "./cmd/ordeal", Out: bin}
	o.Env = []string{toolchain.OwnGoFlags(), "GOWORK="}
	err := toolchain.IfChanged(o, "", func() error {
		build := exec.Command("go", "-C", o.Dir, "build", "-buildvcs=false", "-ldflags=-w", "-o", bin, o.Package)
		build.Env = append(os.Environ(), o.Env...)
		if out, err := build.CombinedOutput(); err != nil {
			return fmt.Errorf("build ordeal: %w\n%s", err, out)
		}
		return nil
	})
	return bin, err
})

// dependOnSource reads the directories of the module that contains file. `go test` caches a result
// until a file that the test has read changes, and does not notice what another process reads.
func dependOnSource(file string) {
	goMod, _ := exec.Command("go", "-C", filepath.Dir(file), "env", "GOMOD").Output()
	root, inModule := strings.CutSuffix(strings.TrimSpace(string(goMod)), "go.mod")
	if !inModule {
		return
	}
	_ = filepath.WalkDir(root, func(_ string, entry fs.DirEntry, err error) error {
		if err == nil && entry.IsDir() && entry.Name() == ".git" {
			return fs.SkipDir
		}
		return nil // the build reports unreadable source
	})
}
