package adaptertest

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/harness/process"
)

// checkAdminOperations tests the adapter's optional administrative operations. Data written beforehand must
// survive each of them.
func checkAdminOperations(t *testing.T, c *testCluster) {
	client := c.dial(c.nodes[0])
	retry(t, func(ctx context.Context) error { return client.Put(ctx, "kept", "yes") })
	kept := func() { awaitValue(t, client, "kept", "yes") }
	if a, ok := c.adapter.(process.Reads); ok {
		checkReadModes(t, c, a)
	}
	if a, ok := process.As[process.Maintenance](c.adapter); ok {
		for _, command := range a.AdminCommands() {
			for _, n := range c.nodes {
				err := withTimeout(readyTimeout, func(ctx context.Context) error { return a.Do(ctx, n, command) })
				require.NoError(t, err, "%s on %s", command, n.Name)
			}
			kept()
		}
	}
	if a, ok := process.As[process.Transfer](c.adapter); ok {
		checkTransfers(t, c, a)
		kept()
	}
	if a, ok := c.adapter.(process.Members); ok {
		checkMembership(t, c, a)
		kept()
	}
}

func checkReadModes(t *testing.T, c *testCluster, a process.Reads) {
	for _, mode := range a.Reads() {
		require.NotEmpty(t, mode.About)
		for _, n := range c.nodes {
			as := *n
			as.Settings.Read = mode.Name
			awaitValue(t, c.dial(&as), "kept", "yes")
		}
	}
}

// checkTransfers makes each node the leader once.
func checkTransfers(t *testing.T, c *testCluster, a process.Transfer) {
	for _, to := range c.nodes {
		retry(t, func(ctx context.Context) error {
			from := awaitLeader(t, c)
			if from == to {
				return nil
			}
			err := a.Transfer(ctx, from, to)
			if now := awaitLeader(t, c); now != to {
				return fmt.Errorf("leader is %s, want %s: %v", now.Name, to.Name, err)
			}
			return nil
		})
	}
}

// checkMembership adds a node to the cluster and removes it again.
func checkMembership(t *testing.T, c *testCluster, a process.Members) {
	id, first := len(c.nodes)+1, c.nodes[0]
	added := *first
	added.ID, added.Name, added.Joins = id, fmt.Sprintf("n%d", id), true
	added.Dir = filepath.Join(filepath.Dir(first.Dir), added.Name)
	require.NoError(t, os.Mkdir(added.Dir, 0o755))
	// A system may reject the change until it considers its current members healthy.
	retry(t, func(ctx context.Context) error { return a.Add(ctx, first, &added) })
	c.startNode(&added)
	c.awaitReady(&added)
	awaitValue(t, c.dial(&added), "kept", "yes")
	retry(t, func(ctx context.Context) error { return a.Remove(ctx, first, &added) })
}
