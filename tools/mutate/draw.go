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
// random draw of mutants has no such bias, and measures how much the README's search would miss.
//
// The search is deterministic. A run in which a mutant changes no decision is therefore the same with
// that mutant, and need not be repeated. See docs/TESTING.md.

const (
	// runDurationMax limits a run without a mutant.
	runDurationMax = 5 * time.Minute
	// reasonLengthMax is the length at which the reason for a failure is cut off, in characters.
	reasonLengthMax = 160
	// exitInconclusive is the exit code of a search that has neither failed nor passed.
	exitInconclusive = 3
)

var (
	// storePackages are the packages from which mutants are drawn.
	storePackages = []string{"system/store", "raft", "raft/watermark", "pd", "pd/core", "pd/schedule"}
	// observingFiles are the names of their files that only serve the checks and tests. A mutant of such
	// code would not be a bug of the store.
	observingFiles = []string{
		"audit.go", "coverage.go", "events.go", "failpoints.go", "held_apply.go", "inspect.go", "logger.go",
		"meter.go", "mock_follower.go", "publish.go", "summary.go", "twin.go",
	}
	// observingCalls are the calls in the other files that do the same.
	observingCalls = []string{
		"event.Publish(", "event.HasSubscribers(", ".publish", ".recordPeerState(", ".meter.", ".measureLog(",
	}
	// searchArgs are the arguments of the README's command. Its failures are not shrunk, and the cases
	// that it would run first are left out.
	searchArgs = []string{"run", "-nemesis=all", "-json", "-shrink=0", "-keep=0", "-cases="}
)

// The results of a drawn mutant, from best to worst.
const (
	// found means that a run fails, crashes or hangs.
	found = "found"
	// reached means that the mutant changes a decision in some runs, but none of them fails.
	reached = "reached"
	// notReached means that it changes no decision in any run.
	notReached = "not reached"
)

// result is the outcome of trying a drawn mutant.
type result struct {
	// status is found, reached or notReached.
	status string
	// details holds the lines that explain the status.
	details []string
	// isKilled is true if the search has not found the mutant, but a unit test fails with it.
	isKilled bool
}

// summary holds the fields of the summary of a run that are needed here.
type summary struct {
	Workload  string   `json:"workload"`
	Seed      uint64   `json:"seed"`
	Reasons   []string `json:"reasons"`
	TraceHash string   `json:"trace_hash"`
}

// tryDraw draws mutants, and prints the result of each as soon as it is known.
func tryDraw(work string) error {
	files, err := storeFiles()
	if err != nil {
		return err
	}
	all, err := listMutants(files)
	if err != nil {
		return err
	}
	all = slices.DeleteFunc(all, onlyObserves)
	drawn, err := selectMutants(draw(all, *drawSeed, *count))
	if err != nil {
		return err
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
	runs, err := b.searchRuns()
	if err != nil {
		return err
	}
	tests, err := b.unitTests(storePackages)
	if err != nil {
		return err
	}
	log.Printf("trying %d of %d mutants with %d runs and %d tests", len(drawn), len(all), len(runs), len(tests))

	var mu sync.Mutex // guards the output and the counts
	counts := map[string]int{}
	killed := 0
	inParallel(len(drawn), func(i int) {
		r := tryMutant(drawn[i], runs, tests)
		mu.Lock()
		defer mu.Unlock()
		fmt.Printf("%s: %s\n\t%s\n", r.status, drawn[i], strings.Join(r.details, "\n\t"))
		counts[r.status]++
		if r.isKilled {
			killed++
		}
	})
	fmt.Printf("draw %d: %d found, %d reached, %d not reached; unit tests kill %d of the %d that were not found\n",
		*drawSeed, counts[found], counts[reached], counts[notReached], killed, len(drawn)-counts[found])
	return nil
}

// storeFiles returns the paths of the files from which mutants are drawn.
func storeFiles() (files []string, err error) {
	for _, pkg := range storePackages {
		entries, err := os.ReadDir(filepath.Join(*root, pkg))
		if err != nil {
			return nil, err
		}
		for _, e := range entries {
			isSource := strings.HasSuffix(e.Name(), ".go") && !strings.HasSuffix(e.Name(), "_test.go")
			if isSource && !slices.Contains(observingFiles, e.Name()) {
				files = append(files, path.Join(pkg, e.Name()))
			}
		}
	}
	return files, nil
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

// searchRuns builds the command, and returns the runs of the README's search. It returns an error unless
// each of them passes by itself, with the trace that it has in that search.
func (b *builder) searchRuns() (runs []*test, err error) {
	binary, err := b.build("cmd/ordeal", "build")
	if err != nil {
		return nil, err
	}
	search := exec.Command(binary, searchArgs...)
	search.Dir = b.work
	output, err := search.Output()
	if err != nil {
		return nil, fmt.Errorf("the search does not pass without a mutant: %w; see `ordeal run -nemesis=all`", err)
	}
	summaries := parseSummaries(output)
	if len(summaries) == 0 {
		return nil, errors.New("the search has printed no summaries")
	}
	for _, s := range summaries {
		selection := []string{"-workload=" + s.Workload, fmt.Sprint("-seed=", s.Seed), "-seeds=1"}
		runs = append(runs, &test{
			name:   fmt.Sprintf("%s seed %d", s.Workload, s.Seed),
			binary: binary,
			args:   slices.Concat(searchArgs, selection),
		})
	}
	errs := make([]error, len(runs))
	inParallel(len(runs), func(i int) {
		o := runs[i].measure(runDurationMax)
		again := parseSummaries(o.stdout)
		if o.code != 0 || len(again) != 1 || again[0].TraceHash != summaries[i].TraceHash {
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

// tryMutant repeats the runs that a mutant affects until one fails. If none does, it tries the unit tests.
func tryMutant(m mutant, runs, tests []*test) result {
	affected := affectedTests(m, runs)
	r := result{
		status:  reached,
		details: []string{fmt.Sprintf("changes a decision in %d of %d runs", len(affected), len(runs))},
	}
	if len(affected) == 0 {
		r.status = notReached
	}
	inconclusive := 0
	for i, run := range affected {
		switch o := run.try(m); {
		case o.code == exitInconclusive:
			inconclusive++
		case o.code != 0:
			r.status = found
			r.details = append(r.details, fmt.Sprintf("number %d of them, %s, %s", i+1, run.name, describeFailure(o)))
			return r
		}
	}
	if inconclusive > 0 {
		r.details = append(r.details, fmt.Sprintf("%d of them are inconclusive", inconclusive))
	}
	if killer := findKiller(m, tests); killer != nil {
		r.isKilled = true
		r.details = append(r.details, fmt.Sprintf("%s of %s fails", killer.name, killer.pkg))
	}
	return r
}

// describeFailure describes the outcome of a run that has not passed, as a predicate.
func describeFailure(o outcome) string {
	summaries := parseSummaries(o.stdout)
	switch {
	case o.timedOut:
		return "does not end"
	case len(summaries) == 0 || len(summaries[0].Reasons) == 0:
		return fmt.Sprintf("exits with %d", o.code)
	}
	reason, _, _ := strings.Cut(summaries[0].Reasons[0], "\n")
	return fmt.Sprintf("fails: %.*s", reasonLengthMax, reason)
}
