package simtest

import (
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/cluster/simtest/bugs"
	"ordeal/cluster/simtest/internal/state"
	"ordeal/harness/runs"
	"ordeal/internal/failpoint"
)

// TestEveryBugIsDescribed checks that each planted bug has a description and valid flags, and that
// its patch applies. The worker's build checks that it compiles.
func TestEveryBugIsDescribed(t *testing.T) {
	t.Parallel()
	root, err := failpoint.ModuleRoot(".")
	require.NoError(t, err)
	_, points, err := failpoint.Build(root, t.TempDir())
	require.NoError(t, err)
	require.GreaterOrEqual(t, len(bugs.All()), 40)
	for _, b := range bugs.All() {
		require.NotEmpty(t, failpoint.BugPoints(b.Name, points), b.Name)
		require.True(t, b.Defect != "" && b.Symptom != "" && len(b.Files) > 0,
			"%s/%s.txt: want lines that begin with wrong: and symptom:", failpoint.BugDir, b.Name)
		_, err := state.Decode(runs.Config{Workload: b.Workload, Nemesis: b.Nemesis})
		require.NoError(t, err, b.Name)
	}
}
