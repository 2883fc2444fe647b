package retired

import (
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/internal/xslices"
)

// TestNamesAreNotInUse consults the references, which are generated from the source. A case of a
// check that is both retired and in use could never be called fixed.
func TestNamesAreNotInUse(t *testing.T) {
	t.Parallel()
	read := func(page string) string {
		text, err := os.ReadFile("../../../docs/reference/" + page)
		require.NoError(t, err)
		return string(text)
	}
	for _, c := range []struct {
		page, before, after string
		inUse               string
		retired             []string
	}{
		{read("steps.md"), "\n### ", "\n", "pd-registry", steps},
		{read("checks.md"), "\n| `", "` |", "unsafe PD operator", checks},
	} {
		lists := func(name string) bool { return strings.Contains(c.page, c.before+name+c.after) }
		require.True(t, lists(c.inUse), "the reference has another form")
		require.Empty(t, xslices.Filter(c.retired, lists), "these names are in use")
	}
}
