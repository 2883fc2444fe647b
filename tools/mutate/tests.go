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
	"syscall"
	"time"
)

const (
	// testDurationMax is the duration beyond which a test is not used. Such tests mostly start real processes.
	testDurationMax = 1500 * time.Millisecond
	// A mutant hangs, and is thereby killed, if a test takes hangFactor times as long with it, plus hangMargin.
	hangFactor = 5
	hangMargin = 2 * time.Second
)

// test is a top-level test.
type test struct {
	// pkg is the directory of its package in the repository, and binary the package's test binary.
	pkg, binary string
	// dir is the working directory of the test.
	dir  string
	name string
	// duration is its duration without a mutant.
	duration time.Duration
	// affectedBy is the set of the IDs of the mutants that change its execution.
	affectedBy map[int]bool
}

// findTests builds the tests of the packages, runs each without a mutant, and returns those that pass in time.
func findTests(packages []string, overlay, work string) (tests []*test, err error) {
	checkout := filepath.Join(work, "checkout")
	if err := copyCheckout(checkout); err != nil {
		return nil, err
	}
	for _, pkg := range packages {
		binary := filepath.Join(work, strings.ReplaceAll(pkg, "/", "-")+".test")
		build := exec.Command("go", "test", "-c", "-vet=off", "-overlay="+overlay, "-o="+binary, "./"+pkg)
		build.Dir = *root
		if output, err := build.CombinedOutput(); err != nil {
			return nil, fmt.Errorf("build the tests of %s: %w\n%s", pkg, err, output)
		}
		names, err := exec.Command(binary, "-test.list=^Test").Output()
		if err != nil {
			return nil, fmt.Errorf("list the tests of %s: %w", pkg, err)
		}
		for name := range strings.FieldsSeq(string(names)) {
			tests = append(tests, &test{pkg: pkg, binary: binary, dir: filepath.Join(checkout, pkg), name: name})
		}
	}
	inParallel(len(tests), func(i int) { tests[i].measure(filepath.Join(work, fmt.Sprint("log-", i))) })
	return slices.DeleteFunc(tests, func(t *test) bool { return len(t.affectedBy) == 0 }), nil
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

// measure sets the duration of the test and, if it passes in time, the mutants that affect it.
func (t *test) measure(logPath string) {
	began := time.Now()
	passed := t.run("MUTANT_LOG="+logPath, testDurationMax)
	t.duration = time.Since(began)
	if !passed {
		if t.duration < testDurationMax {
			log.Printf("%s of %s fails without a mutant", t.name, t.pkg)
		}
		return
	}
	ids, _ := os.ReadFile(logPath) // missing if the package has no mutants
	t.affectedBy = map[int]bool{}
	for text := range strings.FieldsSeq(string(ids)) {
		id, _ := strconv.Atoi(text) // package mutant writes only numbers
		t.affectedBy[id] = true
	}
}

// run runs the test with an additional environment variable, and reports whether it passes within limit.
func (t *test) run(variable string, limit time.Duration) bool {
	temp, err := os.MkdirTemp(filepath.Dir(t.binary), "temp")
	if err != nil {
		log.Fatal("mutate: ", err)
	}
	defer os.RemoveAll(temp)
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	command := exec.CommandContext(ctx, t.binary, "-test.failfast", "-test.run=^"+t.name+"$")
	command.Dir = t.dir
	command.Env = append(os.Environ(), variable, "TMPDIR="+temp)
	command.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	command.Cancel = func() error { return syscall.Kill(-command.Process.Pid, syscall.SIGKILL) }
	return command.Run() == nil
}

// isKilled reports whether one of the tests fails with a mutant. It tries those of the mutant's own package
// first, and among them the fastest, until -budget is spent.
func isKilled(m mutant, tests []*test) bool {
	affected := slices.DeleteFunc(slices.Clone(tests), func(t *test) bool { return !t.affectedBy[m.id] })
	distance := func(t *test) int {
		if t.pkg == path.Dir(m.file) {
			return 0
		}
		return 1
	}
	slices.SortFunc(affected, func(a, b *test) int {
		return cmp.Or(distance(a)-distance(b), cmp.Compare(a.duration, b.duration))
	})
	left := *budget
	for _, t := range affected {
		if left -= t.duration; left < 0 {
			break
		}
		if !t.run(fmt.Sprint("MUTANT=", m.id), hangFactor*t.duration+hangMargin) {
			return true
		}
	}
	return false
}
