package process

import (
	"slices"
	"sync"

	"ordeal/checker"
	"ordeal/harness/driver"
	"ordeal/world"
)

// findings collects the results of the checks of operations and views in one run. It is safe for
// concurrent use.
type findings struct {
	// now returns the time of the run.
	now func() world.Time

	// mu guards the fields below.
	mu sync.Mutex
	// violations lists the violations in the order of their discovery.
	violations []checker.Violation
	// checks counts the evaluations of each property.
	checks []checker.CheckCount
}

// count records n evaluations of a property.
func (f *findings) count(p checker.Property, n int) {
	f.mu.Lock()
	defer f.mu.Unlock()
	i := slices.IndexFunc(f.checks, func(c checker.CheckCount) bool { return c.Title == p.Title })
	if i < 0 {
		i = len(f.checks)
		f.checks = append(f.checks, checker.CheckCount{Property: p})
	}
	f.checks[i].Times += uint64(n)
}

// violate fails the run.
func (f *findings) violate(v *checker.Violation) {
	f.mu.Lock()
	defer f.mu.Unlock()
	text := checker.Capitalize(v.Error())
	recorded := *v
	recorded.At = f.now()
	recorded.Headline = driver.Clip(text, headlineMax)
	recorded.Message = recorded.Headline
	if recorded.Headline != text {
		recorded.Message += checker.InFull + v.Message
	}
	f.violations = append(f.violations, recorded)
}

// results returns copies of the two lists.
func (f *findings) results() (violations []checker.Violation, checks []checker.CheckCount) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return slices.Clone(f.violations), slices.Clone(f.checks)
}
