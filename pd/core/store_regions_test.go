package core_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/pd/core"
	"ordeal/pd/internal/pdtest"
)

func TestStoreRegionsByRole(t *testing.T) {
	t.Parallel()
	c := core.NewCluster(core.Liveness{})
	require.NoError(t, c.PutStore(pdtest.Store(1), 0))
	require.NoError(t, c.PutStore(pdtest.Store(2), 0))
	for i := range 9 {
		// Create r1 [b,c), r2 [c,d), ..., r9 [j,k). Odd regions have their leader on store 1.
		_, err := c.ProcessHeartbeat(pdtest.MustRegion(fmt.Sprintf("r%d [%c,%c) v1 c1 {s1:%d,s2:%d} leader=%d term=1",
			i+1, 'b'+i, 'c'+i, 10*i+10, 10*i+11, 1+i%2)))
		require.NoError(t, err)
	}
	s := c.View(0)
	var around []uint64
	s.AscendByRole(2, core.RoleLeader, 7, func(r *core.RegionInfo) bool {
		// 7 mod 4 selects the last region
		around = append(around, r.ID())
		return len(around) < 3
	})
	require.Equal(t, []uint64{8, 2, 4}, around)

	// A new view has the new roles.
	_, err := c.ProcessHeartbeat(pdtest.MustRegion("r1 [b,c) v1 c1 {s1:10,s2:11} leader=2 term=2"))
	require.NoError(t, err)
	require.Equal(t, 4, c.View(0).CountByRole(1, core.RoleLeader))
}
