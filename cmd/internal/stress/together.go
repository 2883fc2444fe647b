package stress

import (
	"fmt"
	"slices"
	"strings"

	"ordeal/checker"
	"ordeal/harness"
	"ordeal/harness/search"
	"ordeal/internal/phrase"
)

// `go test` runs all tests of a package in one process, where they share variables, and where the goroutines of
// one outlive it. Some runs therefore execute the selected tests of a package together.

const (
	// togetherLabel takes the place of a test's name in the name of such a run. It sorts after all of those.
	togetherLabel = "together"
	// Such a run costs as much as one of each test, so only one in togetherInterval seeds has it.
	togetherInterval = 5
	// So does the first seed, if the package has at most fewTests selected tests.
	fewTests = 50
)

// isTogether reports whether a run executes several tests.
func isTogether(test harness.GoTest) bool { return test.Name == "" }

// testFor returns the test of a workload's next run. A run of several omits those that have not passed alone,
// because only its first failure counts.
func (s *suite) testFor(workload string) *harness.GoTest {
	test := s.tests[workload]
	if isTogether(test) {
		test.Skip = skipAlso(test.Skip, s.unsound[test.Package])
	}
	return &test
}

// Select implements search.Suite.
func (s *suite) Select(c harness.Config) search.Screening {
	if !isTogether(*c.GoTest) {
		return search.Screening{}
	}
	left := s.soundTests(c.GoTest.Package)
	if left < 2 {
		return search.Screening{Omit: true, Retire: true}
	}
	isFirst := c.Seed == s.searcher.Seed
	isDue := c.Seed%togetherInterval == 0 || (isFirst && left <= fewTests)
	return search.Screening{Omit: !isDue}
}

// screenTogether is Screen for a run of several tests. It omits the results that their own runs report.
func (s *suite) screenTogether(run *harness.Summary) search.Screening {
	switch {
	case run.Kind == kindUnsupported || run.Kind == kindSkipped || run.Kind == kindNoSubtests:
		return search.Screening{Omit: true}
	case run.Verdict == checker.FAIL: // the test may have failed alone since this run began
		test, _, _ := strings.Cut(run.Failures[0].Check, "/")
		return search.Screening{Omit: slices.Contains(s.unsound[run.Config.GoTest.Package], test)}
	}
	return search.Screening{}
}

// alsoFailsAlone reports whether f is a finding of several tests, of which one has later failed in the same way by
// itself. That run is easier to follow.
func (s *suite) alsoFailsAlone(f *search.Finding, all search.Findings) bool {
	way := func(f *search.Finding) string { return strings.TrimPrefix(f.Name, f.Example.Workload) }
	together := s.tests[f.Example.Workload]
	return isTogether(together) && slices.ContainsFunc(all, func(other *search.Finding) bool {
		alone := s.tests[other.Example.Workload]
		return !isTogether(alone) && alone.Package == together.Package && way(other) == way(f)
	})
}

// soundTests returns the number of a package's selected tests that are not in s.unsound.
func (s *suite) soundTests(pkg string) (count int) {
	for _, test := range s.tests {
		if test.Package == pkg && !isTogether(test) && !slices.Contains(s.unsound[pkg], test.Name) {
			count++
		}
	}
	return count
}

// describeTogether returns the lines about the runs of several tests, and about the packages that have had none.
func (s *suite) describeTogether(t *search.Tally) (lines []string) {
	passed, failed, untested := 0, 0, 0
	for workload, test := range s.tests {
		if !isTogether(test) {
			continue
		}
		passed += t.Runs[workload][checker.OK]
		failed += t.Runs[workload][checker.FAIL]
		if t.Runs[workload] == nil && s.soundTests(test.Package) > 1 {
			untested++
		}
	}
	if passed+failed > 0 {
		lines = append(lines, fmt.Sprintf("%s of a package's tests together: %d passed, %d failed",
			phrase.Plural(passed+failed, "run"), passed, failed))
	}
	if untested > 0 {
		lines = append(lines, fmt.Sprintf("the tests of %s have only run alone; -seeds=%d also runs them together",
			phrase.Plural(untested, "package"), togetherInterval))
	}
	return lines
}
