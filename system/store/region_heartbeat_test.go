package store

import (
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/pdpb"
)

// TestLateConfirmationAfterQuarantine checks that a hibernating leader reports a region that PD
// lacks, unless it has been quarantined since its lookup. PD would direct clients to that peer.
func TestLateConfirmationAfterQuarantine(t *testing.T) {
	t.Parallel()
	for _, quarantine := range []bool{false, true} {
		s := &script{t: t}
		s.do("cluster stores=3 hibernate=5", "put s1 a 1", "pd lose-all=region", "tick n=14")
		node := s.machine(1).node
		require.Len(t, node.pd.calls, 1)
		if quarantine {
			require.Contains(t, s.do("spoil s1 a 2", "check region=1", "tick n=2", "regions s1"), "quarantined")
		}

		clear(s.messageCounts)
		s.deliver(pdNode, 1, &ordealpb.StorePacket{Pd: &ordealpb.PDResponse{
			Id:   node.pd.calls[0].id,
			Body: &ordealpb.PDResponse_GetRegionById{GetRegionById: &pdpb.GetRegionResponse{}},
		}})
		s.settle()
		require.Equal(t, !quarantine, s.messageCounts["report to PD"] > 0)
	}
}
