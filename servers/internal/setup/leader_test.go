package setup

import (
	"context"
	"errors"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/servers"
)

// namedLeader is an adapter whose leader is the node with the given name.
type namedLeader struct {
	servers.Adapter
	name string
}

func (a namedLeader) Leads(_ context.Context, n *servers.Node) (bool, error) {
	if n.Name != a.name {
		return false, errors.New("404 Not Found")
	}
	return true, nil
}

func TestCheckLeader(t *testing.T) {
	t.Parallel()
	nodes := []*servers.Node{{Name: "n1"}, {Name: "n2"}}
	require.NoError(t, checkLeader(namedLeader{name: "n2"}, nodes, 0))
	require.NoError(t, checkLeader(namedLeader{}, nodes[:1], 0), "a single node need not lead")
	require.NoError(t, checkLeader(struct{ servers.Adapter }{}, nodes, 0), "the adapter reports no leader")
	require.ErrorContains(t, checkLeader(namedLeader{}, nodes, 0), "n2: 404 Not Found")
}
