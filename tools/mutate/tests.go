package main

import (
	"cmp"
	"context"
	"fmt"
	"log"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"
)

const (
	// A test hangs if it takes hangFactor times as long with a mutant, plus its margin.
	hangFactor = 5
	// hangMargin is the margin of the tests of verdicts, many of whose mutants hang.
	hangMargin = 2 * time.Second
)

// test is a command that exits with 0 unless a mutant is enabled: a top-level test of a package, one of
// its scripts, or one run of a search.
type test struct {
	// pkg is the directory of its package in the repository, or "" for a run.
	pkg  string
	name string
	// binary is the executable, and args are its arguments.
	binary string
	args   []string
	// dir is the working directory of the test, or "" for an empty one.
	dir string
	// duration is its duration without a mutant.
	duration time.Duration
	// margin is the constant part of the time after which the test hangs.
	margin time.Duration
	// traceHash is the trace hash of a run without a mutant.
	traceHash string
	// affectedBy is the set of the IDs of the mutants that change its execution.
	affectedBy map[int]bool
	// killsIn is the set of the files of the mutants that it has killed.
	killsIn sync.Map
}

// outcome describes one execution of a test.
type outcome struct {
	// code is the exit code, or -1 if the test was killed or did not start.
	code int
	// timedOut is true if the test exceeded its limit.
	timedOut bool
	stdout   []byte
}

// builder builds binaries that contain mutants.
type builder struct {
	// work is the directory of the binaries.
	work string
	// overlay is the path of the file for `go build -overlay`.
	overlay string
	// checkout is the copy of the repository in which the binaries run.
	checkout string
}

// newBuilder returns a builder for the selected mutants of the files.
func newBuilder(files []string, selected []mutant, work string) (*builder, error) {
	overlay, err := writeOverlay(files, selected, work)
	if err != nil {
		return nil, err
	}
	b := &builder{work: work, overlay: overlay, checkout: filepath.Join(work, "checkout")}
	return b, copyCheckout(b.checkout)
}

// build runs the go command with the given first arguments on a package, and returns the path of the binary.
func (b *builder) build(pkg string, args ...string) (binary string, err error) {
	binary = filepath.Join(b.work, strings.ReplaceAll(pkg, "/", "-")+".bin")
	build := exec.Command("go", append(args, "-overlay="+b.overlay, "-o="+binary, "./"+pkg)...)
	build.Dir = *root
	if output, err := build.CombinedOutput(); err != nil {
		return "", fmt.Errorf("build %s: %w\n%s", pkg, err, output)
	}
	return binary, nil
}

// unitTests builds the tests of the packages, and runs each without a mutant. It returns those that reach
// a mutant, and pass within limit.
func (b *builder) unitTests(packages []string, limit, margin time.Duration) (tests []*test, err error) {
	for _, pkg := range packages {
		binary, err := b.build(pkg, "test", "-c", "-vet=off")
		if err != nil {
			return nil, err
		}
		names, err := exec.Command(binary, "-test.list=^Test").Output()
		if err != nil {
			return nil, fmt.Errorf("list the tests of %s: %w", pkg, err)
		}
		dir := filepath.Join(b.checkout, pkg)
		for _, name := range separateScripts(strings.Fields(string(names)), binary, dir) {
			tests = append(tests, &test{
				pkg:    pkg,
				name:   name,
				binary: binary,
				args:   []string{"-test.failfast", "-test.run=^" + strings.ReplaceAll(name, "/", "$/^") + "$"},
				dir:    dir,
				margin: margin,
			})
		}
	}
	inParallel(len(tests), func(i int) {
		t := tests[i]
		if o := t.measure(limit); o.code != 0 && !o.timedOut {
			log.Printf("%s of %s fails without a mutant", t.name, t.pkg)
		}
	})
	return slices.DeleteFunc(tests, func(t *test) bool { return len(t.affectedBy) == 0 }), nil
}

// scriptsTest is the test that runs each script of a package as a subtest.
const scriptsTest = "TestScripts"

// separateScripts replaces scriptsTest among the names of a binary's tests by its innermost subtests, so
// that a mutant needs only the scripts that it affects.
func separateScripts(names []string, binary, dir string) []string {
	if !slices.Contains(names, scriptsTest) {
		return names
	}
	list := exec.Command(binary, "-test.v", "-test.run=^"+scriptsTest+"$")
	list.Dir = dir
	output, _ := list.Output() // a script that fails is reported when it is measured
	started := func(prefix string) bool { return strings.Contains(string(output), "=== RUN   "+prefix) }
	for line := range strings.Lines(string(output)) {
		if name, ok := strings.CutPrefix(strings.TrimSpace(line), "=== RUN   "); ok && !started(name+"/") {
			names = append(names, name)
		}
	}
	return slices.Delete(names, slices.Index(names, scriptsTest), slices.Index(names, scriptsTest)+1)
}

// copyCheckout copies the files of the repository that Git does not ignore. The tests run in the copy, because
// a mutant may write to its working directory.
func copyCheckout(to string) error {
	const script = `mkdir "$0" && git ls-files -z --cached --others --exclude-standard |
		tar --create --null --files-from=- --ignore-failed-read | tar --extract --directory="$0"`
	command := exec.Command("bash", "-o", "pipefail", "-c", script, to)
	command.Dir = *root
	if output, err := command.CombinedOutput(); err != nil {
		return fmt.Errorf("copy the repository: %w\n%s", err, output)
	}
	return nil
}

// measure runs the test without a mutant. It sets the duration of the test and, if it passes within
// limit, the mutants that affect it.
func (t *test) measure(limit time.Duration) outcome {
	logPath := filepath.Join(t.makeTemp(), "mutants")
	began := time.Now()
	o := t.run("MUTANT_LOG="+logPath, limit)
	t.duration = time.Since(began)
	if o.code != 0 {
		return o
	}
	ids, _ := os.ReadFile(logPath) // missing if the binary has no mutants
	t.affectedBy = map[int]bool{}
	for text := range strings.FieldsSeq(string(ids)) {
		id, _ := strconv.Atoi(text) // package mutant writes only numbers
		t.affectedBy[id] = true
	}
	return o
}

// try runs the test with a mutant.
func (t *test) try(m mutant) outcome {
	return t.run(fmt.Sprint("MUTANT=", m.id), hangFactor*t.duration+t.margin)
}

// makeTemp creates a directory beside the binary.
func (t *test) makeTemp() string {
	temp, err := os.MkdirTemp(filepath.Dir(t.binary), "temp")
	if err != nil {
		log.Fatal("mutate: ", err)
	}
	return temp
}

// run runs the test with an additional environment variable, for at most limit.
func (t *test) run(variable string, limit time.Duration) outcome {
	temp := t.makeTemp()
	defer os.RemoveAll(temp)
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	command := exec.CommandContext(ctx, t.binary, t.args...)
	command.Dir = cmp.Or(t.dir, temp)
	command.Env = append(os.Environ(), variable, "TMPDIR="+temp)
	command.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	command.Cancel = func() error { return syscall.Kill(-command.Process.Pid, syscall.SIGKILL) }
	stdout, _ := command.Output() // the exit code tells the rest
	return outcome{code: command.ProcessState.ExitCode(), timedOut: ctx.Err() != nil, stdout: stdout}
}

// affectedTests returns the tests whose execution a mutant changes.
func affectedTests(m mutant, tests []*test) []*test {
	return slices.DeleteFunc(slices.Clone(tests), func(t *test) bool { return !t.affectedBy[m.id] })
}

// findKiller returns a unit test that fails with a mutant, or nil. It tries first those that have killed
// mutants of the same file, and then those of the same package. Among equals it begins with the fastest,
// and it omits those that would exceed the budget.
func findKiller(m mutant, tests []*test, budget time.Duration) *test {
	affected := affectedTests(m, tests)
	distance := map[*test]int{}
	for _, t := range affected {
		if _, hasKilled := t.killsIn.Load(m.file); !hasKilled {
			distance[t]++
		}
		if t.pkg != path.Dir(m.file) {
			distance[t]++
		}
	}
	slices.SortFunc(affected, func(a, b *test) int {
		return cmp.Or(distance[a]-distance[b], cmp.Compare(a.duration, b.duration))
	})
	for _, t := range affected {
		if t.duration > budget {
			continue
		}
		budget -= t.duration
		if t.try(m).code != 0 {
			t.killsIn.Store(m.file, true)
			return t
		}
	}
	return nil
}
