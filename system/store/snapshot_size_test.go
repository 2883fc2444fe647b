package store

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// TestSnapshotExceedsEveryChunk moves a region that no single chunk could hold, as most regions of the
// default size are. Simulated runs keep their regions much smaller.
func TestSnapshotExceedsEveryChunk(t *testing.T) {
	t.Parallel()
	const valueBytes = 256 << 10
	s := &script{t: t}
	s.do("cluster stores=2 replicas=1")
	value := strings.Repeat("v", valueBytes)
	for i := range SnapshotChunkBytesMax/valueBytes + 2 {
		s.do(fmt.Sprintf("put s1 k%d %s", i, value))
	}
	out := s.do("change region=1 add-learner=s2") + s.do("tick n=10")
	require.Contains(t, out, "s2 applied a snapshot of region 1")
}
