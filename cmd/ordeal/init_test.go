package main

import (
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/harness/search/cli"
)

// TestExampleFilesAreValid loads each ordeal.yaml in examples, and those of the correct servers, which
// only the nightly workflow runs.
func TestExampleFilesAreValid(t *testing.T) {
	t.Parallel()
	for _, dir := range []string{"/examples", "/servers/testdata/engines"} {
		files, err := filepath.Glob(root + dir + "/*/ordeal.yaml")
		require.NoError(t, err)
		require.NotEmpty(t, files)
		for _, file := range files {
			code, _, stderr := ordeal(t, ".", "test", file, "-h")
			require.Equal(t, cli.ExitOK, code, stderr)
		}
	}
}
