package ordealtest

// `ordeal init -ci` copies this file into a user's module. So it imports only the standard library of Go 1.21.

import (
	"encoding/json"
	"errors"
	"flag"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"
)

// Environment variables that the test reads.
const (
	// FlagsVariable holds further flags, separated by white space. They override those of the call.
	FlagsVariable = "ORDEAL_FLAGS"
	// BinVariable names an ordeal executable to use instead of the usual one.
	BinVariable = "ORDEAL_BIN"
)

// ownFlags matches the flags that would conflict with one subtest per seed.
var ownFlags = regexp.MustCompile(`^--?(seeds|for|until-fail|out|keep|cases)(=|$)`)

// The exit codes of `ordeal test` for a mistake in the file or in the flags, and for INCONCLUSIVE.
const (
	exitUsage        = 2
	exitInconclusive = 3
)

// weakRun begins the warning about a run that has not exercised everything.
const weakRun = "weak run, because "

// seedFlag matches the flag that sets the first seed, and seedPattern a seed in the pattern of go test -run.
var (
	seedFlag    = regexp.MustCompile(`^--?seed=(.*)`)
	seedPattern = regexp.MustCompile(`seed=(\d+)`)
)

// runSeeds runs the cases and then the seeds of the system in file, each as a subtest. bin is the ordeal command.
func runSeeds(t *testing.T, bin, file string, count int, flags ...string) {
	t.Helper()
	if count < 1 {
		t.Fatalf("invalid number of seeds %d: want 1 or more", count)
	}
	s := series{bin: bin, file: file, out: filepath.Join("out", t.Name())}
	first := uint64(1)
	for _, f := range append(flags, strings.Fields(os.Getenv(FlagsVariable))...) {
		var err error
		if match := seedFlag.FindStringSubmatch(f); match != nil {
			first, err = strconv.ParseUint(match[1], 10, 64)
		} else {
			s.flags = append(s.flags, f)
		}
		if err != nil || f == "-seed" || ownFlags.MatchString(f) {
			t.Fatalf("%s does not apply to a Go test: select seeds with -seed=FIRST or go test -run", f)
		}
	}
	dependOnSource(file)

	for _, path := range caseFiles(t, file) {
		name := strings.TrimSuffix(filepath.Base(path), filepath.Ext(path))
		t.Run("case="+name, func(t *testing.T) { s.run(t, "case-"+name, "-seeds=0", "-cases="+path) })
	}
	s.invalid = false // a damaged case does not affect the seeds
	for _, seed := range seedsOf(first, count, flag.Lookup("test.run").Value.String()) {
		if !s.invalid {
			t.Run("seed="+seed, func(t *testing.T) { s.run(t, "seed-"+seed, "-seed="+seed, "-cases=") })
		}
	}
	switch {
	case s.started == 0:
		t.Errorf("the pattern of -run or -skip selects no seed and no case")
	case s.weak > 0 && s.weak == s.seeds:
		t.Errorf("each seed was a weak run")
	}
}

// seedsOf returns some consecutive seeds, followed by the others that a pattern of go test -run names.
func seedsOf(first uint64, count int, pattern string) (seeds []string) {
	for i := 0; i < count; i++ {
		seeds = append(seeds, strconv.FormatUint(first+uint64(i), 10))
	}
	for _, match := range seedPattern.FindAllStringSubmatch(pattern, -1) {
		if !slices.Contains(seeds, match[1]) {
			seeds = append(seeds, match[1])
		}
	}
	return seeds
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

// series is the state of one call of runSeeds.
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
	// started counts the subtests that have run.
	started int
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
	s.started++
	cmd := exec.Command(s.bin, append(append(args, s.checked...), s.flags...)...)
	began := time.Now()
	output, err := cmd.CombinedOutput()
	t.Logf("\n%s", output)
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

// summary holds some fields of a summary.json.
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
