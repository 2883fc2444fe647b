package schedule

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/pd/core"
)

// TestCandidateScanIsBounded checks that a decision does not scan all regions of a large store when
// none of them is suitable.
func TestCandidateScanIsBounded(t *testing.T) {
	t.Parallel()
	s := newScript()
	s.nextSecond(t)
	for id := 1; id <= 2*regionsScannedMax; id++ {
		s.heartbeat(t, fmt.Sprintf("r%d [%05d,%05d) v1 c1 {s1:%d} leader=1 term=5", id, id, id+1, 10000+id), nil)
	}

	scanned := 0
	found := s.input().candidates(1, core.RoleLeader, func(*core.RegionInfo) bool {
		scanned++
		return false
	})
	require.Empty(t, found)
	require.Equal(t, regionsScannedMax, scanned)
}
