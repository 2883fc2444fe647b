package violations

import (
	"slices"
	"sync"

	"ordeal/checker"
	"ordeal/internal/phrase"
	"ordeal/world"
)

// Log collects the results of the checks that run in the background, or that evaluate a property
// many times. It belongs to one run, and is safe for concurrent use.
type Log struct {
	// Now returns the time of the run. It must be set before the first violation.
	Now func() world.Time

	// mu guards the fields below.
	mu sync.Mutex
	// violations lists the violations in the order of their discovery.
	violations []checker.Violation
	// checks counts the evaluations of each property.
	checks []checker.CheckCount
}

// Count records n evaluations of a property.
func (f *Log) Count(p checker.Property, n int) {
	f.mu.Lock()
	defer f.mu.Unlock()
	i := slices.IndexFunc(f.checks, func(c checker.CheckCount) bool { return c.Title == p.Title })
	if i < 0 {
		i = len(f.checks)
		f.checks = append(f.checks, checker.CheckCount{Property: p})
	}
	f.checks[i].Times += uint64(n)
}

// Add fails the run.
func (f *Log) Add(v *checker.Violation) {
	f.mu.Lock()
	defer f.mu.Unlock()
	recorded := *v
	recorded.At = f.Now()
	recorded.Heading = v.Name()
	recorded.Headline = phrase.Clip(v.Title(), HeadlineMax)
	recorded.Message = checker.Capitalize(v.Error())
	f.violations = append(f.violations, recorded)
}

// Results returns copies of the two lists.
func (f *Log) Results() (violations []checker.Violation, checks []checker.CheckCount) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return slices.Clone(f.violations), slices.Clone(f.checks)
}
