package search

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"ordeal/checker"
	"ordeal/harness"
	"ordeal/harness/known"
	"ordeal/internal/phrase"
	"ordeal/internal/xslices"
)

// A search of Go tests treats each test as a workload. This file has what differs: a test may turn out
// not to run at all, and the results list each failure with its rate, because there is nothing to shrink.

// testRunsKeptMax bounds the directories that one finding of a Go test keeps. A short test can fail a hundred
// times per second.
const testRunsKeptMax = 10

// skipsMax is the number of runs after which a test that has only skipped itself gets no more. Some tests skip
// themselves at random, for example when no leader is elected in time.
const skipsMax = 50

// skipRecord describes the runs in which a test has skipped itself.
type skipRecord struct {
	runs   int
	reason string
}

// retireTest ends the runs of a test whose first results show that it tests nothing, or cannot be simulated.
func (s *search) retireTest(selector *selector, sum *harness.Summary) {
	counts := s.results.Tally.Runs[sum.Workload]
	hasRun := counts[checker.OK]+counts[checker.FAIL] > 0
	isFutile := sum.Kind == known.KindNoSubtests || sum.Kind == known.KindUnsupported || s.skipped[sum.Workload].runs >= skipsMax
	if !hasRun && isFutile {
		s.planned -= selector.retire(sum.Workload)
	}
}

// isSkipped reports whether the test of a run has tested nothing, for a reason that `go test` accepts.
func isSkipped(sum *harness.Summary) bool {
	return sum.Kind == known.KindSkipped || sum.Kind == known.KindNoSubtests
}

// addSkipped notes a run for which isSkipped is true. It does not count, and leaves no directory.
func (s *search) addSkipped(sum *harness.Summary) error {
	s.planned--
	if sum.Kind == known.KindSkipped {
		s.skipped[sum.Workload] = skipRecord{runs: s.skipped[sum.Workload].runs + 1, reason: sum.Reason()}
	}
	if sum.RunDir != "" {
		if err := harness.RemoveRun(sum.RunDir); err != nil {
			return err
		}
		sum.RunDir = ""
	}
	return s.printer().printSummary(sum)
}

// skippedTests returns the sorted names of the tests that have skipped themselves in all of their runs.
func (s *search) skippedTests() []string {
	hasRun := func(name string) bool { return s.results.Tally.Runs[name] != nil }
	return slices.DeleteFunc(slices.Sorted(maps.Keys(s.skipped)), hasRun)
}

// describeSkipped returns a line that names those tests, if there are any.
func (s *search) describeSkipped() []string {
	names := s.skippedTests()
	if len(names) == 0 {
		return nil
	}
	line := fmt.Sprintf("%s skipped: %s", plural(len(names), "test"), strings.Join(names, ", "))
	if len(names) == 1 {
		line += " (" + s.skipped[names[0]].reason + ")"
	}
	return []string{phrase.Clip(line, headlineMax)}
}

// worstVerdict returns the worst verdict that has a count.
func worstVerdict(counts map[checker.Verdict]int) checker.Verdict {
	return slices.MinFunc(slices.Collect(maps.Keys(counts)), checker.CompareWorst)
}

// describeTests returns a line that counts the tests by their worst verdicts.
func describeTests(t *Tally) string {
	tests := map[checker.Verdict]int{}
	for _, counts := range t.Runs {
		tests[worstVerdict(counts)]++
	}
	line := fmt.Sprintf("%s: %d passed, %d failed", plural(len(t.Runs), "test"), tests[checker.OK], tests[checker.FAIL])
	if n := tests[checker.INCONCLUSIVE]; n > 0 {
		line += fmt.Sprintf(", %d without a verdict", n)
	}
	return fmt.Sprintf("%s; %.0f s of simulated time", line, t.VirtualS)
}

// Rate returns a phrase such as "3 of 20 runs", which compares the runs of a finding with all runs of
// its example's workload.
func (t *Tally) Rate(f *Finding) string {
	runs := 0
	for _, n := range t.Runs[f.Example.Workload] {
		runs += n
	}
	return fmt.Sprintf("%d of %s", f.Runs, plural(max(runs, f.Runs), "run"))
}

// printTestFindings prints the unsupported tests, and then each other finding with its log and its replay
// command. The most frequent failure comes last, next to the verdict.
func (d printer) printTestFindings(r *Results) {
	w := d.Stdout
	isUnsupported := func(f *Finding) bool { return f.Example.Kind == known.KindUnsupported }
	for _, f := range xslices.Filter(r.Findings, isUnsupported) {
		line := fmt.Sprintf("unsupported: %s: %s", f.Example.Workload, f.Example.Reason)
		if len(r.Tally.Runs[f.Example.Workload]) > 1 {
			line += fmt.Sprintf(" (in %s, such as seed %d)", r.Tally.Rate(f), f.Example.Seed)
		}
		fmt.Fprintln(w, Wrap(line, LineWidth, 2 /* indent */))
	}
	others := slices.DeleteFunc(r.Findings.Sorted(), isUnsupported)
	for _, f := range slices.Backward(others) {
		fmt.Fprintf(w, "\n%s in %s: %s\n", Colored(w, f.Verdict), r.Tally.Rate(f), f.Name)
		f.printDescription(w, nil /* steps */, d.Verbose)
		d.printPage(f.Example)
		fmt.Fprintln(w, "replay:", f.Example.Replay)
	}
	if len(r.Findings) > 0 {
		fmt.Fprintln(w)
	}
}

// addTests adds a test case for each test that has always passed, or has skipped itself. The findings cover the
// others.
func (j *JUnit) addTests(s *search) {
	runs := s.results.Tally.Runs
	for _, name := range slices.Sorted(maps.Keys(runs)) {
		if test := s.Tests[name]; worstVerdict(runs[name]) == checker.OK {
			j.Add(test.Package, test.Name, 0, checker.OK, "", "")
		}
	}
	for _, name := range s.skippedTests() {
		test := s.Tests[name]
		reason := &junitResult{Message: s.skipped[name].reason}
		j.addCase(junitCase{Class: test.Package, Name: test.Name, Skipped: reason}, 0 /* seconds */)
	}
}
