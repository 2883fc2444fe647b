package stress

import (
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

// `go test` runs all tests of a package in one process, where they share variables, and where the goroutines of
// one outlive it. Some runs therefore execute the selected tests of a package together.

const (
	// togetherLabel takes the place of a test's name in the name of such a run. It sorts after all of those.
	togetherLabel = "together"
	// Such a run costs as much as one of each test, so only the first seed and one in togetherInterval have it.
	togetherInterval = 5
)

// isTogether reports whether a run executes several tests.
func isTogether(test runs.GoTest) bool { return test.Name == "" }

// testFor returns the test of a workload's next run. A run of several omits those of s.unsoundIn.
func (s *suite) testFor(workload string) *runs.GoTest {
	test := s.tests[workload]
	if isTogether(test) {
		test.Skip = skipAlso(test.Skip, s.unsoundIn(test.Package))
	}
	return &test
}

// Select implements search.Suite.
func (s *suite) Select(c runs.Config) search.Screening {
	if !isTogether(*c.GoTest) {
		return search.Screening{}
	}
	if s.soundTests(c.GoTest.Package) < 2 {
		return search.Screening{Omit: true, Retire: true}
	}
	return search.Screening{Omit: c.Seed != s.searcher.Seed && c.Seed%togetherInterval != 0}
}

// unsoundIn returns the tests of a package that are in s.unsound, and those that need one of them.
func (s *suite) unsoundIn(pkg string) []string {
	names := slices.Clone(s.unsound[pkg])
	isUnsound := func(name string) bool { return slices.Contains(s.unsound[pkg], name) }
	for _, test := range s.tests {
		needs := s.executor.stateOf(&test).needs.Load()
		if test.Package == pkg && needs != nil && slices.ContainsFunc(needs.Needs, isUnsound) {
			names = append(names, test.Name)
		}
	}
	return xslices.SortedSet(names)
}

// screenTogether is Screen for a run of several tests. It omits the results that their own runs report.
func (s *suite) screenTogether(run *runs.Summary) search.Screening {
	switch {
	case run.Kind == kindSkipped || run.Kind == kindNoSubtests:
		return search.Screening{Omit: true}
	case run.Kind == kindUnsupported: // unless a test explains it, nothing else says that this check has not run
		return search.Screening{Omit: len(s.unsound[run.Config.GoTest.Package]) > 0}
	case run.Verdict == checker.FAIL: // the test may have failed alone since this run began
		test, _, _ := strings.Cut(run.Failures[0].Check, "/")
		return search.Screening{Omit: slices.Contains(s.unsoundIn(run.Config.GoTest.Package), test)}
	}
	return search.Screening{}
}

// alsoFailsAlone reports whether f is a finding of several tests, of which one has later failed in the same way by
// itself. That run is easier to follow.
func (s *suite) alsoFailsAlone(f *search.Finding, all search.Findings) bool {
	together := s.tests[f.Example.Workload]
	way := strings.TrimPrefix(f.Name, f.Example.Workload+", ") // it begins with the test, if that is known
	prefix := strings.TrimSuffix(f.Example.Workload, togetherLabel)
	return isTogether(together) && slices.ContainsFunc(all, func(other *search.Finding) bool {
		alone := s.tests[other.Example.Workload]
		isAlike := other.Name == prefix+way || other.Name == other.Example.Workload+", "+way
		return !isTogether(alone) && alone.Package == together.Package && isAlike
	})
}

// soundTests returns the number of a package's selected tests that are not in s.unsoundIn.
func (s *suite) soundTests(pkg string) (count int) {
	unsound := s.unsoundIn(pkg)
	for _, test := range s.tests {
		if test.Package == pkg && !isTogether(test) && !slices.Contains(unsound, test.Name) {
			count++
		}
	}
	return count
}

// describeTogether returns the lines about the runs of several tests, and about the tests that have needs.
func (s *suite) describeTogether(t *search.Tally) (lines []string) {
	passed, failed := 0, 0
	for _, workload := range slices.Sorted(maps.Keys(s.tests)) {
		test := s.tests[workload]
		if isTogether(test) {
			passed += t.Runs[workload][checker.OK]
			failed += t.Runs[workload][checker.FAIL]
		} else if needs := s.executor.stateOf(&test).needs.Load(); needs != nil {
			lines = append(lines, describeNeeds(workload, needs)...)
		}
	}
	if passed+failed > 0 {
		lines = append(lines, fmt.Sprintf("%s of a package's tests together: %d passed, %d failed",
			phrase.Plural(passed+failed, "run"), passed, failed))
	}
	return lines
}
