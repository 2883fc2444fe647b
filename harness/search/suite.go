package search

import (
	"context"
	"maps"
	"slices"

	"ordeal/checker"
	"ordeal/harness/runs"
)

// A Suite adapts a search to the nature of its workloads. The default is for those of package
// workloads, whose runs have operations and faults. A project's Go tests have another. The methods
// are never called concurrently.
type Suite interface {
	// Select examines the run of a seed before it begins. An omitted one is not performed.
	Select(c runs.Config) Screening
	// Screen examines the finished run of a seed. t holds the runs that were counted before it. An
	// error ends the search.
	Screen(s *runs.Summary, t *Tally) (Screening, error)
	// Explain adds what only further runs can show to the summary of a failure that the user will see.
	Explain(ctx context.Context, s *runs.Summary) error
	// Describe returns the lines that state what the runs have tested.
	Describe(t *Tally) []string
	// PrintFindings prints the part of the findings that precedes the verdict. It returns those that the
	// search should shrink and describe instead, the most important first.
	PrintFindings(r *Results) (explained Findings)
	// AddTestCases adds the workloads that no finding covers to a JUnit report.
	AddTestCases(j *JUnit, t *Tally)
}

// Screening is the result of Suite.Select and Suite.Screen. The zero value counts the run and continues.
type Screening struct {
	// Omit is set if the run has tested nothing. It is not counted, and leaves no directory.
	Omit bool
	// Retire is set if further seeds of the run's workload would be futile.
	Retire bool
}

// suite returns Suite or its default.
func (sr *Searcher) suite() Suite {
	if sr.Suite == nil {
		return sr.printer()
	}
	return sr.Suite
}

// Select implements Suite. Every run is performed.
func (printer) Select(runs.Config) Screening { return Screening{} }

// Explain implements Suite. The search itself shrinks such runs.
func (printer) Explain(context.Context, *runs.Summary) error { return nil }

// Screen implements Suite. Every run counts.
func (printer) Screen(*runs.Summary, *Tally) (Screening, error) { return Screening{}, nil }

// explainedMax bounds the findings that one search shrinks.
const explainedMax = 3

// PrintFindings implements Suite.
func (pr printer) PrintFindings(r *Results) (explained Findings) {
	open := pr.printOverview(r.Findings)
	n := min(len(open), explainedMax)
	open[n:].print(pr.Stdout, pr.Verbose)
	return open[:n]
}

// AddTestCases implements Suite. It adds each workload with runs that are OK.
func (printer) AddTestCases(j *JUnit, t *Tally) {
	for _, workload := range slices.Sorted(maps.Keys(t.Runs)) {
		if t.Runs[workload][checker.OK] > 0 {
			j.Add("workloads", workload, 0, checker.OK, "", "")
		}
	}
}
