package harness_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/nemesis"
	"ordeal/nemesis/target"
	"ordeal/world"
)

func TestWaitsAreMeasuredForTheChangedKeys(t *testing.T) {
	t.Parallel()
	s := runChanging(t, "then change", func(s *changing, p world.Proc, _ *nemesis.Injector) {
		s.notify(target.Change{Kind: world.LeaderTransfer, Proposed: true})
		p.Sleep(100 * time.Millisecond)
		s.notify(target.Change{Kind: world.LeaderTransfer, Done: true})
		s.notify(target.Change{Kind: world.RegionMerge, Keys: world.KeyRange{Start: "x", End: "y"}, Done: true})
		p.Sleep(100 * time.Millisecond)
	})
	require.NoError(t, s.Err())
	require.Len(t, s.Waits, 1, "no client uses the merged keys")
	require.Regexp(t, `^leader transfer \d+/\d+$`, s.DescribeWaits())
}
