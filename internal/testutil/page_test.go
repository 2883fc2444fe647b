package testutil

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestStalePagePrintsDiff(t *testing.T) {
	t.Parallel()
	page := filepath.Join(t.TempDir(), "page.md")
	rows := strings.Repeat("row\n", 500)
	const frame = "intro\n<!-- begin generated: rows -->\n<!-- end generated -->\nend\n"
	require.NoError(t, os.WriteFile(page, []byte(frame), 0o644))
	check := func(text string) error { return checkGenerated(page, false, withSection("rows", text)) }

	err := check(rows + "old")
	require.ErrorContains(t, err, "more lines)\n"+page+" is out of date: run make docs")
	require.Equal(t, diffLinesMax+1, strings.Count(err.Error(), "\n"))

	CheckSection(t, page, "rows", rows+"old", true)
	require.NoError(t, check(rows+"old"))
	require.ErrorContains(t, check(rows+"new"), "\n row\n-old\n+new\n \n <!-- end generated -->\n end\n")
	require.ErrorContains(t, checkGenerated(page, true, withSection("other", "")), "begin generated: other")
}
