package healthy

import (
	"slices"
	"sync"

	"ordeal/harness/runs"
	"ordeal/internal/xslices"
	"ordeal/servers"
)

// FieldSelector may be implemented by a servers.Declared whose user selects the fields of its views.
type FieldSelector interface {
	// UnseenFields describes each declared view, and each field that one selects, that the given views lack.
	UnseenFields(seen []servers.View) []string
}

// UnseenFields describes what a comparison of some views has left out. declared may be nil.
func UnseenFields(declared servers.Declared, seen []servers.View) (unseen []string) {
	if selector, ok := declared.(FieldSelector); ok {
		unseen = selector.UnseenFields(seen)
	}
	if unseen == nil && !slices.ContainsFunc(seen, func(v servers.View) bool { return len(v.Fields) > 0 }) {
		return []string{"no view had a field to compare"}
	}
	return unseen
}

// viewCoverage holds what all comparisons of a run have left out. It is safe for concurrent use.
type viewCoverage struct {
	mu          sync.Mutex
	hasCompared bool
	unseen      []string
}

// noteCompared records a comparison in which the nodes have agreed on some views.
func (s *Suite) noteCompared(views []servers.View) {
	declared, _ := servers.As[servers.Declared](s.params.Adapter)
	unseen, c := UnseenFields(declared, views), &s.coverage
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.hasCompared {
		unseen = xslices.Filter(unseen, func(text string) bool { return slices.Contains(c.unseen, text) })
	}
	c.hasCompared, c.unseen = true, unseen
}

// ViewWarnings returns a runs.WeakRun warning for each view or field that the comparisons have lacked.
func (s *Suite) ViewWarnings() []string {
	s.coverage.mu.Lock()
	defer s.coverage.mu.Unlock()
	return xslices.Map(s.coverage.unseen, func(text string) string { return runs.WeakRun + text })
}
