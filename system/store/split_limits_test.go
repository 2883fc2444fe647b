package store

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/internal/kv/proto/region"
)

// TestSplitIsRefusedAtPDCallLimit checks that a client gets a response if its split cannot be
// requested from PD.
func TestSplitIsRefusedAtPDCallLimit(t *testing.T) {
	t.Parallel()
	const callsMax = 8
	s := &script{t: t}
	s.do("cluster stores=1", "pd lose-all=split")
	s.machine(1).node.cfg.PDCallsMax = callsMax
	for range callsMax {
		require.Contains(t, s.do("split region=1 key=m"), "no response yet")
	}
	require.Contains(t, s.do("split region=1 key=m"), "too many outstanding requests to PD")
}

// TestLoadSplitNeedsValidKey checks that a region is not split at the start of a scan that is longer
// than any key may be.
func TestLoadSplitNeedsValidKey(t *testing.T) {
	t.Parallel()
	for keySize, regions := range map[int]int{1: 2, region.MaxKeySize + 1: 1} {
		s := &script{t: t}
		s.do("cluster stores=1 txn split-bytes=1000000 load=1 load-window=1")
		for range 3 {
			s.do("txn s1 scan-lock ts=10 key=a", "txn s1 scan-lock ts=10 key="+strings.Repeat("m", keySize), "tick")
		}
		require.Equal(t, regions, s.machine(1).node.ranges.len(), "key of %d B", keySize)
	}
}

// TestRegionRestsBetweenScans checks that a region with many keys is not scanned at every check,
// although each deletion may have removed the value that holds most of its data.
func TestRegionRestsBetweenScans(t *testing.T) {
	t.Parallel()
	const restTicks = 30
	s := &script{t: t}
	s.do("cluster stores=1 measure", "put s1 large "+strings.Repeat("v", region.MaxValueSize))
	for batch := range restTicks {
		var pairs strings.Builder
		for i := range keysPerRestTick {
			fmt.Fprintf(&pairs, " k%d v", batch*keysPerRestTick+i)
		}
		s.do("mput s1" + pairs.String())
	}
	size := &s.machine(1).node.peers[1].size
	for !size.known {
		s.do("tick")
	}

	s.do("delete s1 large", fmt.Sprintf("tick n=%d", restTicks-1))
	require.Greater(t, size.bytes, uint64(region.MaxValueSize))
	s.do("tick n=20")
	require.Less(t, size.bytes, uint64(region.MaxValueSize))
}
