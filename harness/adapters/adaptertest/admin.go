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
	kept := func() { holds(t, client, "kept", "yes") }
	if a, ok := c.adapter.(process.Reads); ok {
		reads(t, c, a)
	}
	if a, ok := c.adapter.(process.Maintenance); ok {
		for _, command := range a.AdminCommands() {
			for _, n := range c.nodes {
				err := within(readyWithin, func(ctx context.Context) error { return a.Do(ctx, n, command) })
				require.NoError(t, err, "%s on %s", command, n.Name)
			}
			kept()
		}
	}
	if a, ok := c.adapter.(process.Transfer); ok {
		transfers(t, c, a)
		kept()
	}
	if a, ok := c.adapter.(process.Members); ok {
		members(t, c, a)
		kept()
	}
}

func reads(t *testing.T, c *testCluster, a process.Reads) {
	for _, way := range a.Reads() {
		require.NotEmpty(t, way.About)
		for _, n := range c.nodes {
			as := *n
			as.Settings.Read = way.Name
			holds(t, c.dial(&as), "kept", "yes")
		}
	}
}

// transfers makes each node the leader once.
func transfers(t *testing.T, c *testCluster, a process.Transfer) {
	for _, to := range c.nodes {
		retry(t, func(ctx context.Context) error {
			from := leaderOf(t, c)
			if from == to {
				return nil
			}
			err := a.Transfer(ctx, from, to)
			if now := leaderOf(t, c); now != to {
				return fmt.Errorf("leader is %s, want %s: %v", now.Name, to.Name, err)
			}
			return nil
		})
	}
}

// members adds a node to the cluster and removes it again.
func members(t *testing.T, c *testCluster, a process.Members) {
	id, first := len(c.nodes)+1, c.nodes[0]
	added := *first
	added.ID, added.Name, added.Joins = id, fmt.Sprintf("n%d", id), true
	added.Dir = filepath.Join(filepath.Dir(first.Dir), added.Name)
	require.NoError(t, os.Mkdir(added.Dir, 0o755))
	// A system may reject the change until it considers its current members healthy.
	retry(t, func(ctx context.Context) error { return a.Add(ctx, first, &added) })
	c.startNode(&added)
	c.ready(&added)
	holds(t, c.dial(&added), "kept", "yes")
	retry(t, func(ctx context.Context) error { return a.Remove(ctx, first, &added) })
}
