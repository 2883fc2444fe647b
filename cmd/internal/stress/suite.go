package stress

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"ordeal/checker"
	"ordeal/harness/runs"
	"ordeal/harness/search"
	"ordeal/internal/phrase"
	"ordeal/internal/xslices"
)

const (
	// keptPerFinding bounds the directories that one finding keeps. A short test can fail a hundred
	// times per second.
	keptPerFinding = 10
	// skipsMax is the number of runs after which a test that has only skipped itself gets no more.
	// Some tests skip themselves at random, for example when no leader is elected in time.
	skipsMax = 50
	// skippedLineMax bounds the line that names those tests, in characters.
	skippedLineMax = 4 * search.LineWidth
)

// suite implements search.Suite for Go tests, each of which is a workload of the search. A test may
// turn out not to run at all, and a failure is listed with its rate.
type suite struct {
	searcher *search.Searcher
	executor *executor
	options  *options
	// tests is keyed by the names of the workloads. It is empty in a replay.
	tests map[string]runs.GoTest
	// skipped holds the tests that have skipped themselves at least once.
	skipped map[string]skipRecord
	// empty holds the tests of which the patterns select no subtest.
	empty map[string]bool
	// unsound names the tests that have failed alone, are unsupported or have been retired, by their packages.
	unsound map[string][]string
}

// skipRecord describes the runs in which a test has skipped itself.
type skipRecord struct {
	runs   int
	reason string
}

// Screen implements search.Suite. It omits the runs that have tested nothing for a reason that
// `go test` accepts, and retires a test whose first results show that it can never have a verdict.
func (s *suite) Screen(run *runs.Summary, t *search.Tally) (search.Screening, error) {
	test := s.tests[run.Workload]
	if isTogether(test) {
		return s.screenTogether(run), nil
	}
	screening, err := s.screenAlone(run, t)
	isUnsound := screening.Retire || (!screening.Omit && run.Verdict != checker.OK)
	if isUnsound && !slices.Contains(s.unsound[test.Package], test.Name) {
		s.unsound[test.Package] = append(s.unsound[test.Package], test.Name)
	}
	return screening, err
}

// screenAlone is Screen for the run of one test.
func (s *suite) screenAlone(run *runs.Summary, t *search.Tally) (screening search.Screening, err error) {
	name := run.Workload
	counts := t.Runs[name]
	hasVerdict := counts[checker.OK]+counts[checker.FAIL] > 0
	switch run.Kind {
	case kindUnsupported:
		screening.Retire = !hasVerdict
	case kindSkipped:
		s.skipped[name] = skipRecord{runs: s.skipped[name].runs + 1, reason: run.Reason()}
		screening = search.Screening{Omit: true, Retire: !hasVerdict && s.skipped[name].runs > skipsMax}
	case kindNoSubtests:
		screening = search.Screening{Omit: true, Retire: !hasVerdict}
		s.empty[name] = true
		packages := xslices.Count(slices.Collect(maps.Values(s.tests)), isTogether)
		if len(s.empty)+packages == len(s.tests) && t.Count()+len(s.skipped) == 0 {
			err = runs.Usagef("no subtest matches -run and -skip; `go test -v` prints their names")
		}
	}
	return screening, err
}

// Explain implements search.Suite.
func (s *suite) Explain(ctx context.Context, run *runs.Summary) error {
	return s.executor.explain(ctx, run)
}

// Describe implements search.Suite. It counts the tests by their worst verdicts.
func (s *suite) Describe(t *search.Tally) []string {
	if len(s.tests) == 0 {
		return nil // a replay prints its one run itself
	}
	tests := map[checker.Verdict]int{}
	total := 0
	for name, counts := range t.Runs {
		if !isTogether(s.tests[name]) {
			tests[worstVerdict(counts)]++
			total++
		}
	}
	line := fmt.Sprintf("%s: %d passed, %d failed",
		phrase.Plural(total, "test"), tests[checker.OK], tests[checker.FAIL])
	if n := tests[checker.INCONCLUSIVE]; n > 0 {
		line += fmt.Sprintf(", %d without a verdict", n)
	}
	lines := []string{fmt.Sprintf("%s; %.0f s of simulated time", line, t.VirtualS)}
	lines = append(lines, s.describeTogether(t)...)
	if tests[checker.OK] > 0 && tests[checker.FAIL] == 0 {
		lines = append(lines, describeLateness(s.options.stall))
	}

	if names := s.alwaysSkipped(t); len(names) > 0 {
		line := fmt.Sprintf("%s skipped: %s", phrase.Plural(len(names), "test"), strings.Join(names, ", "))
		if len(names) == 1 {
			line += " (" + s.skipped[names[0]].reason + ")"
		}
		lines = append(lines, phrase.Clip(line, skippedLineMax))
	}
	return lines
}

// worstVerdict returns the worst verdict that has a count.
func worstVerdict(counts map[checker.Verdict]int) checker.Verdict {
	return slices.MinFunc(slices.Collect(maps.Keys(counts)), checker.CompareWorst)
}

// alwaysSkipped returns the sorted names of the tests that have skipped themselves in all of their runs.
func (s *suite) alwaysSkipped(t *search.Tally) []string {
	hasRun := func(name string) bool { return t.Runs[name] != nil }
	return slices.DeleteFunc(slices.Sorted(maps.Keys(s.skipped)), hasRun)
}

// PrintFindings implements search.Suite. It prints the unsupported tests, and then each other finding
// with its log and its replay command. The most frequent failure comes last, next to the verdict.
func (s *suite) PrintFindings(r *search.Results) (explained search.Findings) {
	w := s.searcher.Stdout
	isUnsupported := func(f *search.Finding) bool {
		return f.Example.Kind == kindUnsupported || f.Example.Kind == kindPartlyUnsupported
	}
	for _, f := range xslices.Filter(r.Findings, isUnsupported) {
		line := fmt.Sprintf("unsupported: %s: %s", f.Example.Workload, f.Example.Reason)
		if f.Example.Kind == kindPartlyUnsupported { // the reason begins with the name of the subtest
			prefix := strings.TrimSuffix(f.Example.Workload, s.tests[f.Example.Workload].Name)
			line = "unsupported: " + prefix + f.Example.Reason
		}
		if len(r.Tally.Runs[f.Example.Workload]) > 1 {
			line += fmt.Sprintf(" (in %s, such as seed %d)", s.describeRate(f, &r.Tally), f.Example.Seed)
		}
		fmt.Fprintln(w, search.Wrap(line, search.LineWidth, 2 /* indent */))
	}
	for _, f := range slices.Backward(slices.DeleteFunc(r.Findings.Sorted(), isUnsupported)) {
		if s.alsoFailsAlone(f, r.Findings) {
			continue
		}
		fmt.Fprintf(w, "\n%s in %s: %s\n", search.Colored(w, f.Verdict), s.describeRate(f, &r.Tally), f.Name)
		f.PrintDescription(w, nil /* steps */, s.searcher.Verbose)
		fmt.Fprintln(w, f.Example.DescribePage())
		fmt.Fprintln(w, "replay:", f.Example.Replay)
	}
	if len(r.Findings) > 0 {
		fmt.Fprintln(w)
	}
	return nil
}

// describeRate returns a phrase such as "3 of 20 runs", which compares the runs of a finding with all
// runs of its test.
func (s *suite) describeRate(f *search.Finding, t *search.Tally) string {
	runs := 0
	for _, n := range t.Runs[f.Example.Workload] {
		runs += n
	}
	test := s.tests[f.Example.Workload]
	failed := max(f.Runs, min(runs, s.executor.stateOf(&test).runsWith(f.Name)))
	return fmt.Sprintf("%d of %s", failed, phrase.Plural(max(runs, f.Runs), "run"))
}

// AddTestCases implements search.Suite. It adds each test that has always passed, or has always
// skipped itself.
func (s *suite) AddTestCases(j *search.JUnit, t *search.Tally) {
	for _, name := range slices.Sorted(maps.Keys(t.Runs)) {
		if test := s.tests[name]; worstVerdict(t.Runs[name]) == checker.OK {
			j.Add(test.Package, cmp.Or(test.Name, togetherLabel), 0, checker.OK, "", "")
		}
	}
	for _, name := range s.alwaysSkipped(t) {
		j.AddSkipped(s.tests[name].Package, s.tests[name].Name, s.skipped[name].reason, "" /* text */)
	}
}
