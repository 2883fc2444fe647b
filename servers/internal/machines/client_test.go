package machines

import (
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/servers"
)

// redirectedClient does not know where its last request has gone.
type redirectedClient struct {
	servers.Client
	redirected bool
}

func (c redirectedClient) Redirected() bool { return c.redirected }

// namingClient knows that.
type namingClient struct {
	redirectedClient
	address string
}

func (c namingClient) Receiver() string { return c.address }

func TestReceiverIsObservedOrUnknown(t *testing.T) {
	nodes := NodesOf(prepare(t, Config{Adapter: toyAdapter{}, Nodes: 3}, stoppedAt(0)).Stores())
	receiverOf := func(c servers.Client) uint64 { return (&client{Client: c, gateway: nodes[0]}).Receiver() }
	redirected := redirectedClient{redirected: true}
	require.EqualValues(t, 1, receiverOf(redirectedClient{}))
	require.EqualValues(t, 3, receiverOf(namingClient{redirected, "http://" + nodes[2].Addr(80) + "/key"}))
	require.Zero(t, receiverOf(namingClient{redirected, "elsewhere:80"}))
	require.Zero(t, receiverOf(redirected))
}
