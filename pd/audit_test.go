package pd

import (
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/internal/kv/audit"
	"ordeal/world"
)

func TestAuditOfWaits(t *testing.T) {
	t.Parallel()
	const swept = world.Time(10 * waitEdgeTTL)
	mismatch := func(edges ...waitEdge) *audit.Mismatch {
		var r audit.Report
		w := waitForGraph{edges: map[uint64][]waitEdge{1: edges}, count: len(edges), lastSweep: swept}
		w.audit(&r)
		return r.Mismatch
	}
	require.Nil(t, mismatch(waitEdge{expiresAt: swept.Add(waitEdgeTTL)}))
	require.Contains(t, mismatch(waitEdge{expiresAt: swept}).Text, "missed a sweep")
	require.Contains(t, mismatch(waitEdge{expiresAt: swept.Add(2 * waitEdgeTTL)}).Text, "missed a sweep")
	require.Contains(t, mismatch().Text, "without an edge")
}
