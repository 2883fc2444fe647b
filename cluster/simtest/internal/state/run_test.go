package state

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// TestChecksAreComplete verifies that every check has a unique name and a description.
func TestChecksAreComplete(t *testing.T) {
	t.Parallel()
	titles := map[string]bool{}
	for _, c := range AllChecks {
		require.False(t, titles[c.Title], "duplicate check title %q", c.Title)
		titles[c.Title] = true
		require.NotEmpty(t, c.Text, c.Title)
	}
}
