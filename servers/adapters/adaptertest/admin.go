package adaptertest

import (
	"context"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/nemesis/target"
	"ordeal/servers"
	"ordeal/workloads"
	"ordeal/world"
)

// checkAdminOperations tests the adapter's optional administrative operations. Data written
// beforehand must survive each of them.
//
// It covers the read modes, the maintenance commands, leader transfer and the replacement of a
// member, as far as the adapter implements them, and finally compares the replicas.
func checkAdminOperations(t *testing.T, c cluster) {
	nodes := c.StoreNodes()
	client := c.dial(nodes[0])
	retry(t, func(ctx context.Context) error { return client.Put(ctx, "kept", "yes") })

	for _, mode := range servers.TraitsOf(c.adapter).Reads {
		require.NotEmpty(t, mode.About)
		for _, n := range nodes {
			withMode := *n
			withMode.Settings.Read = mode.Name
			c.awaitKept(&withMode)
		}
	}

	if a, ok := servers.As[servers.Maintenance](c.adapter); ok {
		for _, command := range a.AdminCommands() {
			for _, n := range nodes {
				ctx, cancel := context.WithTimeout(t.Context(), retryTimeout)
				err := a.Do(ctx, n, command)
				cancel()
				require.NoError(t, err, "%s on %s", command, n.Name)
			}
			c.awaitKept(nodes[0])
		}
	}

	if _, ok := servers.As[servers.LeaderReporter](c.adapter); ok {
		c.awaitLeader()
	}
	if a, ok := servers.As[servers.Transfer](c.adapter); ok {
		c.checkTransfers(a)
		c.awaitKept(nodes[0])
	}

	if r, ok := target.As[target.MemberReplacements](c.System); ok {
		last := nodes[len(nodes)-1]
		// A system may reject the change until it considers its current members healthy.
		retry(t, func(context.Context) error {
			if !last.Up() {
				return c.Restart(world.NodeID(last.ID)) // the node has been removed, but not yet added
			}
			return r.ReplaceMember(nil, world.NodeID(last.ID))
		})
		c.awaitReady()
		c.awaitKept(last)
	}

	require.NoError(t, c.CompareReplicas(nil))
}

// awaitKept waits until a node returns the value that checkAdminOperations has written. It retries
// because the system may serve stale reads.
func (c cluster) awaitKept(n *servers.Node) {
	client := c.dial(n)
	retry(c.t, func(ctx context.Context) error {
		got, err := client.Get(ctx, "kept")
		if err == nil && got != workloads.Some("yes") {
			err = fmt.Errorf("%s has %+v, want the value that was written", n.Name, got)
		}
		return err
	})
}

// awaitLeader waits until exactly one node reports that it is the leader, and returns that node.
func (c cluster) awaitLeader() (leader *servers.Node) {
	adapter, ok := servers.As[servers.LeaderReporter](c.adapter)
	require.True(c.t, ok, "adapter cannot identify the leader")
	retry(c.t, func(ctx context.Context) error {
		leaders := 0
		for _, n := range c.StoreNodes() {
			leads, err := adapter.Leads(ctx, n)
			if err == nil && leads { // a failing node is not the leader
				leader = n
				leaders++
			}
		}
		if leaders != 1 {
			return fmt.Errorf("found %d leaders", leaders)
		}
		return nil
	})
	return leader
}

// checkTransfers makes each voter the leader once. Only the outcome counts, because a transfer may
// take effect despite an error.
func (c cluster) checkTransfers(a servers.Transfer) {
	for _, to := range c.StoreNodes()[0].Voters() {
		retry(c.t, func(ctx context.Context) (err error) {
			if from := c.awaitLeader(); from != to {
				err = a.Transfer(ctx, from, to)
			}
			if now := c.awaitLeader(); now != to {
				return fmt.Errorf("leader is %s, want %s: %v", now.Name, to.Name, err)
			}
			return nil
		})
	}
}
