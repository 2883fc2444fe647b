package harness

import (
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/nemesis"
)

// TestReaders checks that every node of a real system gets both writers and read-only clients, if
// there are enough clients.
func TestReaders(t *testing.T) {
	t.Parallel()
	system := struct {
		System
		nemesis.Target
	}{}
	for _, c := range []struct{ asked, clients, nodes, want int }{
		{0, 5, 3, 1}, {0, 6, 3, 3}, {0, 64, 3, 21}, {0, 20, 3, 6}, {0, 10, 1, 3}, {2, 64, 3, 2}, {-1, 64, 3, -1},
	} {
		require.Equal(t, c.want, numReaders(c.asked, c.clients, c.nodes, system), "%+v", c)
	}
	require.Zero(t, numReaders(0, 64, 3, nil))
	require.Equal(t, 2, nodeOfClient(5, 3))
}
