package report

import (
	"testing"

	"github.com/jba/templatecheck"
	"github.com/stretchr/testify/require"
)

// TestTemplateMatchesView type-checks every branch of the template. Otherwise a renamed field fails
// only when a report first takes its branch, and that run loses its report.
func TestTemplateMatchesView(t *testing.T) {
	t.Parallel()
	// Executing a template rewrites it, so the test needs its own.
	require.NoError(t, templatecheck.CheckHTML(parseTemplate(), &view{}))
}
