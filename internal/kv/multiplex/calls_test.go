package multiplex

import (
	"io"
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"ordeal/internal/kv/proto/kvrpcpb"
	"ordeal/internal/kv/proto/tikvpb"
	"ordeal/world"
)

// results records the results delivered for a call.
type results []error

func (r *results) Complete(_ proto.Message, err error) { *r = append(*r, err) }

// TestEndOfStream checks that each call completes once, and fails with ErrRefused only if the store
// cannot have started it.
func TestEndOfStream(t *testing.T) {
	t.Parallel()
	for notStarted, want := range map[bool]error{false: world.ErrReset, true: world.ErrRefused} {
		var c Calls
		var completed, abandoned, sent, unsent results
		add := func(e *results) uint64 {
			id, err := c.Add(&kvrpcpb.RawPutRequest{}, e)
			require.NoError(t, err)
			return id
		}
		ids := []uint64{add(&completed), add(&abandoned)}
		add(&sent)
		require.Len(t, c.Take(), 1)
		add(&unsent)
		c.Abandon(ids[1])
		c.Receive(&tikvpb.BatchCommandsResponse{
			RequestIds: ids,
			Responses:  make([]*tikvpb.BatchCommandsResponse_Response, 2),
		})
		c.End(io.EOF, notStarted)

		require.Equal(t, results{nil}, completed)
		require.Equal(t, results{world.ErrTimeout}, abandoned)
		require.ErrorIs(t, sent[0], want)
		require.ErrorIs(t, unsent[0], world.ErrRefused)
		require.Empty(t, c.Take())
		_, err := c.Add(&kvrpcpb.RawPutRequest{}, &unsent)
		require.ErrorIs(t, err, world.ErrRefused)
	}
}
