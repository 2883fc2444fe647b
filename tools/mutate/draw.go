package main

import (
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"log"
	"maps"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"
)

// Planted bugs are written by someone who knows the checks, so searches find nearly all of them. A
// random draw of mutants has no such bias, and measures how much the unit tests and the README's
// search together would miss.
//
// The search is deterministic. A run in which a mutant changes no decision is therefore the same with
// that mutant, and need not be repeated.

const (
	// durationMax limits a run or a unit test without a mutant.
	durationMax = 5 * time.Minute
	// testHangMargin is long enough that a busy machine does not make a unit test seem to hang.
	testHangMargin = 15 * time.Second
	// runHangMargin is longer, since a run may have to wait for long before it reports a stall.
	runHangMargin = 2 * time.Minute
	// reasonLengthMax is the length at which the reason for a failure is cut off, in characters.
	reasonLengthMax = 160
)

var (
	// storePackages are the packages from which mutants are drawn, and whose unit tests may find them.
	storePackages = []string{
		"system/store", "system/mvcc", "system/kvclient", "system/client", "internal/kv/engine", "internal/kv/engine/wal",
		"raft", "raft/watermark", "pd", "pd/core", "pd/schedule",
	}
	// scriptPackages test those packages from outside.
	scriptPackages = []string{"cluster/costs"}
	// observingFiles are the names of their files that only serve the checks and tests. A mutant of such
	// code would not be a bug of the store.
	observingFiles = []string{
		"audit.go", "coverage.go", "events.go", "failpoints.go", "held_apply.go", "inspect.go", "logger.go",
		"meter.go", "mock_follower.go", "observe.go", "publish.go", "simulate.go", "summary.go", "twin.go",
	}
	// observingCalls are the calls in the other files that do the same.
	observingCalls = []string{
		"event.Publish(", "event.HasSubscribers(", ".publish", ".recordPeerState(", ".meter.", ".measureLog(",
	}
	// searchArgs are the arguments of the search, apart from -run. Its failures are not shrunk, and the
	// cases that it would run first are left out.
	searchArgs = []string{"run", "-json", "-shrink=0", "-keep=0", "-cases="}
)

// The results of a drawn mutant. Only the first two count toward the score.
const (
	// killed means that a unit test fails or hangs.
	killed = "killed"
	// found means that a run has the verdict FAIL.
	found = "found"
	// noVerdict means that no run fails, but some are inconclusive, crash or do not end.
	noVerdict = "no verdict"
	// missed means that the mutant changes the traces of some runs, which pass.
	missed = "missed"
	// noEffect means that it changes a decision in some runs, but none of their traces.
	noEffect = "no effect"
	// notReached means that it changes no decision in any run.
	notReached = "not reached"
)

// result is the outcome of trying a drawn mutant.
type result struct {
	// status is one of the constants above.
	status string
	// detail explains the status.
	detail string
}

// summary holds the fields of the summary of a run that are needed here.
type summary struct {
	Workload  string   `json:"workload"`
	Seed      uint64   `json:"seed"`
	Verdict   string   `json:"verdict"`
	Reasons   []string `json:"reasons"`
	TraceHash string   `json:"trace_hash"`
}

// tryDraw draws mutants from the paths, and prints the result of each as soon as it is known.
func tryDraw(paths []string, work string) error {
	files, err := sourceFiles(paths)
	if err != nil {
		return err
	}
	all, err := listMutants(files)
	if err != nil {
		return err
	}
	all = slices.DeleteFunc(all, onlyObserves)
	drawn := draw(all, *drawSeed, *count)
	if *survivorsFile != "" {
		if drawn, err = readSurvivors(*survivorsFile, all); err != nil {
			return err
		}
	}
	if *onlyList {
		for _, m := range drawn {
			fmt.Println(m)
		}
		return nil
	}
	b, err := newBuilder(files, drawn, work)
	if err != nil {
		return err
	}
	return b.score(drawn)
}

// score tries the unit tests on each mutant, and then the search on those that survive, which costs far more.
func (b *builder) score(drawn []mutant) error {
	var mu sync.Mutex // guards the output and the following variables
	var survivors []mutant
	counts := map[string]int{}
	report := func(m mutant, r result) {
		fmt.Printf("%s: %s\n\t%s\n", r.status, m, r.detail)
		counts[r.status]++
	}

	packages, err := packagesUsing(drawn)
	if err != nil {
		return err
	}
	tests, err := b.unitTests(packages, durationMax, testHangMargin)
	if err != nil {
		return err
	}
	log.Printf("trying %d mutants with %d unit tests", len(drawn), len(tests))
	inParallel(len(drawn), func(i int) {
		killer := findKiller(drawn[i], tests, durationMax)
		mu.Lock()
		defer mu.Unlock()
		if killer == nil {
			survivors = append(survivors, drawn[i])
			return
		}
		report(drawn[i], result{killed, fmt.Sprintf("%s of %s fails", killer.name, killer.pkg)})
	})

	if len(survivors) > 0 {
		runs, err := b.searchRuns()
		if err != nil {
			return err
		}
		log.Printf("trying %d survivors with %d runs", len(survivors), len(runs))
		inParallel(len(survivors), func(i int) {
			r := search(affectedTests(survivors[i], runs), func(run *test) outcome { return run.try(survivors[i]) })
			mu.Lock()
			defer mu.Unlock()
			report(survivors[i], r)
		})
	}

	var parts []string
	for _, status := range []string{killed, found, noVerdict, missed, noEffect, notReached} {
		parts = append(parts, fmt.Sprint(counts[status], " ", status))
	}
	fmt.Printf("score %d of %d: %s\n", counts[killed]+counts[found], len(drawn), strings.Join(parts, ", "))
	return nil
}

// packagesUsing returns those of storePackages and scriptPackages that contain one of the mutants, or import it.
func packagesUsing(mutants []mutant) (packages []string, err error) {
	for _, pkg := range slices.Concat(storePackages, scriptPackages) {
		list := exec.Command("go", "list", "-deps", "-test", "./"+pkg)
		list.Dir = *root
		output, err := list.Output()
		if err != nil {
			return nil, fmt.Errorf("list the imports of %s: %w", pkg, err)
		}
		imports := strings.Fields(string(output))
		isImported := func(m mutant) bool { return slices.Contains(imports, "ordeal/"+path.Dir(m.file)) }
		if slices.ContainsFunc(mutants, isImported) {
			packages = append(packages, pkg)
		}
	}
	return packages, nil
}

// sourceFiles returns the files from which mutants are drawn. Each path is a file or a package in the
// repository. Without any, they are storePackages.
func sourceFiles(paths []string) (files []string, err error) {
	if len(paths) == 0 {
		paths = storePackages
	}
	for _, p := range paths {
		if strings.HasSuffix(p, ".go") {
			files = append(files, path.Clean(p))
			continue
		}
		entries, err := os.ReadDir(filepath.Join(*root, p))
		if err != nil {
			return nil, err
		}
		for _, e := range entries {
			isSource := strings.HasSuffix(e.Name(), ".go") && !strings.HasSuffix(e.Name(), "_test.go")
			if isSource && !slices.Contains(observingFiles, e.Name()) {
				files = append(files, path.Join(p, e.Name()))
			}
		}
	}
	slices.Sort(files)
	return slices.Compact(files), nil
}

// onlyObserves reports whether the code of a mutant is one of observingCalls.
func onlyObserves(m mutant) bool {
	return slices.ContainsFunc(observingCalls, func(call string) bool { return strings.Contains(m.code, call) })
}

// draw returns up to n of the mutants, in random order. A mutant's position depends only on the seed and
// on its own text, so two commits have nearly the same draw, and a larger draw extends a smaller one.
func draw(all []mutant, seed uint64, n int) (drawn []mutant) {
	byRank := map[string]mutant{}
	occurrences := map[string]int{}
	for _, m := range all {
		text := m.file + ": " + m.description()
		occurrences[text]++
		rank := sha256.Sum256(fmt.Appendln(nil, seed, text, occurrences[text]))
		byRank[string(rank[:])] = m
	}
	for _, rank := range slices.Sorted(maps.Keys(byRank))[:min(n, len(all))] {
		drawn = append(drawn, byRank[rank])
	}
	return drawn
}

// searchRuns builds the command, and returns the runs of the search. It returns an error unless
// each of them passes by itself, with the trace that it has in that search.
func (b *builder) searchRuns() (runs []*test, err error) {
	binary, err := b.build("cmd/ordeal", "build")
	if err != nil {
		return nil, err
	}
	args := slices.Concat(searchArgs, strings.Fields(*runFlags))
	whole := exec.Command(binary, args...)
	whole.Dir = b.work
	output, err := whole.Output()
	if err != nil {
		return nil, fmt.Errorf("the search does not pass without a mutant: %w; see `ordeal run %s`", err, *runFlags)
	}
	summaries := parseSummaries(output)
	if len(summaries) == 0 {
		return nil, errors.New("the search has printed no summaries")
	}
	for _, s := range summaries {
		selection := []string{"-workload=" + s.Workload, fmt.Sprint("-seed=", s.Seed), "-seeds=1"}
		runs = append(runs, &test{
			name:      fmt.Sprintf("%s seed %d", s.Workload, s.Seed),
			binary:    binary,
			args:      slices.Concat(args, selection),
			margin:    runHangMargin,
			traceHash: s.TraceHash,
		})
	}
	errs := make([]error, len(runs))
	inParallel(len(runs), func(i int) {
		o := runs[i].measure(durationMax)
		again := parseSummaries(o.stdout)
		if o.code != 0 || len(again) != 1 || again[0].TraceHash != runs[i].traceHash {
			errs[i] = fmt.Errorf("%s differs when it runs by itself (exit code %d)", runs[i].name, o.code)
		}
	})
	return runs, errors.Join(errs...)
}

// parseSummaries returns the summaries in the output of a search, up to the first that is incomplete.
func parseSummaries(output []byte) (summaries []summary) {
	decoder := json.NewDecoder(bytes.NewReader(output))
	for {
		var s summary
		if decoder.Decode(&s) != nil {
			return summaries
		}
		summaries = append(summaries, s)
	}
}

// search tries the runs in which a mutant changes a decision, until one of them fails.
func search(affected []*test, try func(*test) outcome) result {
	changed, undecided := 0, ""
	for _, run := range affected {
		o := try(run)
		summaries := parseSummaries(o.stdout)
		switch {
		case o.timedOut:
			return result{noVerdict, run.name + " does not end"} // further runs would take as long
		case len(summaries) == 0:
			undecided = fmt.Sprintf("%s exits with %d", run.name, o.code)
		case summaries[0].Verdict == "FAIL":
			return result{found, fmt.Sprintf("%s fails: %s", run.name, summaries[0].reason())}
		case summaries[0].Verdict != "OK":
			undecided = fmt.Sprintf("%s is %s: %s", run.name, summaries[0].Verdict, summaries[0].reason())
		case summaries[0].TraceHash != run.traceHash:
			changed++
		}
	}
	detail := fmt.Sprintf("changes a decision in %d runs, and the trace of %d", len(affected), changed)
	switch {
	case undecided != "":
		return result{noVerdict, undecided}
	case changed > 0:
		return result{missed, detail}
	case len(affected) > 0:
		return result{noEffect, detail}
	}
	return result{notReached, detail}
}

// reason returns the beginning of the first reason for the verdict.
func (s summary) reason() string {
	line, _, _ := strings.Cut(strings.Join(s.Reasons, "\n"), "\n")
	return fmt.Sprintf("%.*s", reasonLengthMax, line)
}
