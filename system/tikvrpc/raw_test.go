package tikvrpc

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/internal/kv/proto/kvrpcpb"
)

// TestInterruptedChecksumFails checks that a checksum whose context has ended does not pass for
// that of a range with fewer pairs.
func TestInterruptedChecksumFails(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	req := &kvrpcpb.RawChecksumRequest{Ranges: []*kvrpcpb.KeyRange{{StartKey: []byte("a")}}}
	resp := (&Store{}).checksum(ctx, req, ReserveNothing)
	require.NotNil(t, resp.GetRegionError())
}
