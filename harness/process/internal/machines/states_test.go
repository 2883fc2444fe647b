package machines

import (
	"regexp"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/harness/process"
	"ordeal/nemesis/target"
)

// compactingAdapter has one milestone in its output, and one in its files.
type compactingAdapter struct{ process.Adapter }

func (compactingAdapter) Traits() process.Traits {
	return process.Traits{Milestones: map[string]*regexp.Regexp{
		"Compaction done": regexp.MustCompile(`freed \d+`),
		"second file":     regexp.MustCompile(`/2\.log`),
	}}
}

func TestLoggedStates(t *testing.T) {
	t.Parallel()
	for line, want := range map[string][]string{
		"freed 12 pages":                     {"any", "compaction-done"},
		`{"msg":"Compacting the index"}`:     {"any", "mentions-compaction"},
		"n2 was elected":                     {"any", "mentions-election"},
		`{"msg":"selected","compaction":10}`: nil,
		"opened /2.log":                      nil,
	} {
		s := New(Config{Adapter: compactingAdapter{}}).states
		m := &Machine{Node: &process.Node{ID: 2}}
		var got []string
		for _, state := range s.States() {
			notify := func(target.Match) { got = append(got, state) }
			s.watch(&stateWaiter{state: state, notify: notify})
			// Neither a wait for another node nor a canceled one is notified.
			s.watch(&stateWaiter{state: state, node: new(Machine), notify: notify})
			cancel := s.watch(&stateWaiter{state: state, notify: notify})
			cancel()
		}
		s.observeLine(m, line)
		s.observeLine(m, line) // each wait ends at most once
		require.Equal(t, want, got, line)
	}
}
