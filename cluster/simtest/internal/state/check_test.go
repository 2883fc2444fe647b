package state

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// TestChecksAreComplete verifies that every check has a unique name, a description and a counter.
func TestChecksAreComplete(t *testing.T) {
	t.Parallel()
	titles := map[string]bool{}
	for _, c := range AllChecks {
		require.False(t, titles[c.Title], "duplicate check title %q", c.Title)
		titles[c.Title] = true
		require.Same(t, c.Counter, c.Counter.Counter, "%s shares the count of a check that has no count of its own",
			c.Title)
		require.NotEmpty(t, c.Text, c.Title)
	}
}
