package pd

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"ordeal/internal/kv/proto/region"
)

// TestScanIsBounded checks that a scan of regions with long keys stops early, so that the response
// stays within the message size limit.
func TestScanIsBounded(t *testing.T) {
	t.Parallel()
	const regions = 700
	h := newMemberHarness(t, func(c *Config) { c.Replicas, c.Schedulers = 1, nil })
	h.bootstrapCluster(1)
	key := func(i int) string { return fmt.Sprintf("k%04d%04000d", i, 0) }
	for i := range regions {
		h.call(heartbeat(fmt.Sprintf("r%d [%s,%s) v2 c1 {s1:%d} leader=1 term=5", 5000+i, key(i), key(i+1), 9000+i)))
	}
	seen := 0
	for next := ""; seen < regions; {
		resp := h.call(scanRegions(next, "", 0))
		require.Less(t, proto.Size(resp), scanBytesMax+1<<20)
		page := resp.GetScanRegions().GetRegions()
		require.NotEmpty(t, page)
		for _, r := range page {
			require.Equal(t, key(seen), string(r.GetRegion().GetStartKey()))
			seen++
		}
		next = key(seen)
	}
}

func TestLongKeysAreRefused(t *testing.T) {
	t.Parallel()
	h := newMemberHarness(t, func(c *Config) { c.Replicas, c.Schedulers = 1, nil })
	h.bootstrapCluster(1)
	longest := strings.Repeat("k", region.MaxKeySize)
	require.Nil(t, h.call(scanRegions(longest, "", 0)).GetScanRegions().GetHeader().GetError())
	refusal := h.call(scanRegions(longest+"k", "", 0)).GetScanRegions().GetHeader().GetError()
	require.Contains(t, refusal.GetMessage(), "invalid key size")
}
