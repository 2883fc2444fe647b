package servers

import (
	"context"
	"errors"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/workloads"
)

// pooledClient is a client that only knows its node, and whether it is closed.
type pooledClient struct {
	Client
	node   *Node
	closed bool
}

func (c *pooledClient) Close() { c.closed = true }

func TestClientPool(t *testing.T) {
	t.Parallel()
	var dialed []*pooledClient
	pool := ClientPool[*pooledClient]{Dial: func(_ context.Context, n *Node) (Client, error) {
		if n.ID == 0 {
			return nil, errors.New("no such node")
		}
		dialed = append(dialed, &pooledClient{node: n})
		return dialed[len(dialed)-1], nil
	}}
	for _, n := range []*Node{{ID: 1}, {ID: 2}, {ID: 1}} {
		require.NoError(t, pool.With(t.Context(), n, func(outer *pooledClient) error {
			return pool.With(t.Context(), n, func(inner *pooledClient) error {
				require.NotSame(t, outer, inner)
				require.Equal(t, n.ID, inner.node.ID)
				return nil
			})
		}))
	}
	require.Len(t, dialed, 4, "idle clients must be reused")
	require.ErrorIs(t, pool.With(t.Context(), &Node{}, nil), workloads.ErrNoEffect)

	pool.Close()
	for _, c := range dialed {
		require.True(t, c.closed)
	}
}
