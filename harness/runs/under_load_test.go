package runs_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/harness/runs"
	"ordeal/world"
)

func TestWaitsOfRunsAddUp(t *testing.T) {
	t.Parallel()
	var sum runs.UnderLoad
	for _, waits := range []runs.Waits{{3: 2, 1200: 1}, {3: 1, 40: 5}} {
		sum.Add(runs.UnderLoad{Waits: map[world.ChangeKind]runs.Waits{world.RegionSplit: waits}})
	}
	require.Equal(t, "split 40/1200", sum.DescribeWaits())
}
