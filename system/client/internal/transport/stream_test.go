package transport

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/internal/kv/proto/kvrpcpb"
	"ordeal/system/kvclient"
	"ordeal/world"
)

// TestSlowConnectionDelaysNoOtherCall sends two calls, of which the first has a stream that never opens.
func TestSlowConnectionDelaysNoOtherCall(t *testing.T) {
	t.Parallel()
	n := New([]string{"127.0.0.1:1", "127.0.0.1:2"}, 1 /* clusterID */, nil /* secure */)
	defer n.Close()
	var calls []kvclient.StoreCall
	var last *stream
	for _, to := range n.members.configured {
		conn, err := n.conn(to.Node)
		require.NoError(t, err)
		last = newStream()
		n.streams[lane{conn: conn}] = last
		calls = append(calls, kvclient.StoreCall{To: to, Call: &kvrpcpb.PrewriteRequest{Context: &kvrpcpb.Context{}}})
	}
	close(last.opened)

	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	go func() {
		<-last.notify
		cancel()
	}()
	c := n.NewCaller()
	c.Begin(ctx)
	c.CallStores(calls, kvclient.Forever)
	require.ErrorIs(t, ctx.Err(), context.Canceled, "the second call must be sent before the deadline")
	require.ErrorIs(t, calls[0].Err, world.ErrRefused)
	require.ErrorIs(t, calls[1].Err, world.ErrTimeout)
}
