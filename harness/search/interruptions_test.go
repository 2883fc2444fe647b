package search_test

import (
	"context"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/harness/runs"
)

func TestPageCountsTheInterruptionsThatMetTheirState(t *testing.T) {
	t.Parallel()
	_, _, dir := fakeExecutor(func(_ context.Context, _ runs.Config, s *runs.Summary) error {
		s.Interruptions = map[string]int{"split begun/leader/killed/long": 1, "merge frozen/target/killed/brief": 0}
		return nil
	}).main(t, "-seeds=2")
	page, err := os.ReadFile(filepath.Join(dir, "runs.html"))
	require.NoError(t, err)
	require.Contains(t, string(page), "Interrupted changes: 1 of 6 combinations", "a split has no target")
	require.Contains(t, string(page), `class="long met" title="split begun/leader/killed/long: 2"`)
	require.Contains(t, string(page), `class="brief missed" title="merge frozen/target/killed/brief: 0"`)
	require.Contains(t, string(page), `class="long" title="merge frozen/target/killed/long: 0"`)
}
