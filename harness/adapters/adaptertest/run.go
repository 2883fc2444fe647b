package adaptertest

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/harness/process"
	"ordeal/workloads"
)

// clusterSize is the smallest cluster size that survives the loss of one node.
const clusterSize = 3

// Run tests an adapter against a three-node cluster of its system. It skips the test if the
// system's executable is missing. It takes four cluster starts plus a few seconds.
func Run(t *testing.T, a process.Adapter, s process.Settings) {
	skipUnlessInstalled(t, a, s)
	t.Run("calls", func(t *testing.T) {
		t.Parallel()
		c := newTestCluster(t, a, s, clusterSize, false)
		c.start()
		for _, n := range c.nodes {
			checkCalls(t, c.dial(n), n.Name)
		}
		checkOptionalInterfaces(t, c.dial(c.nodes[0]), c.dial(c.nodes[1]))
		if _, ok := process.As[process.LeaderReporter](a); ok {
			awaitLeader(t, c)
		}
		checkAdminOperations(t, c)
		checkPausedCluster(t, c)
		checkRefusedConnection(t, c)
	})
	t.Run("killed", func(t *testing.T) {
		t.Parallel()
		// Use a single node, because the client is not responsible for writes lost in replication.
		checkKillRecovery(t, newTestCluster(t, a, s, 1, false))
	})
	t.Run("addresses", func(t *testing.T) {
		t.Parallel()
		// Without namespaces, a node's listen address differs from its advertised address.
		c := newTestCluster(t, a, s, clusterSize, true)
		c.start()
		for _, n := range c.nodes {
			checkCalls(t, c.dial(n), n.Name)
		}
	})
}

func withTimeout(d time.Duration, f func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(context.Background(), d)
	defer cancel()
	return f(ctx)
}

// awaitLeader waits until exactly one node reports that it is the leader, and returns that node.
func awaitLeader(t *testing.T, c *testCluster) (leader *process.Node) {
	adapter, ok := process.As[process.LeaderReporter](c.adapter)
	require.True(t, ok, "adapter cannot identify the leader")
	retry(t, func(context.Context) error {
		leaders := 0
		for _, n := range c.nodes {
			_ = withTimeout(callTimeout, func(ctx context.Context) error {
				// a failing node is not the leader
				leads, err := adapter.Leads(ctx, n)
				if err == nil && leads {
					leader, leaders = n, leaders+1
				}
				return err
			})
		}
		if leaders != 1 {
			return fmt.Errorf("found %d leaders", leaders)
		}
		return nil
	})
	return leader
}

// Calls must return within grace after their deadline.
const (
	deadline = 300 * time.Millisecond
	grace    = 2 * time.Second
)

// checkPausedCluster stops all nodes and checks that calls respect their deadlines and that the client recovers
// afterward. A write reported as having no effect must not be applied, even though the nodes find
// the request queued when they continue.
func checkPausedCluster(t *testing.T, c *testCluster) {
	clients := []process.Client{c.dial(c.nodes[0]), c.dial(c.nodes[0])}
	retry(t, func(ctx context.Context) error { return clients[0].Put(ctx, "paused", "before") })
	possible := possibleValues{workloads.Some("before"): true}
	c.signal(syscall.SIGSTOP)
	for i, client := range clients {
		for try := range 2 {
			requireTimeout := func(call func(context.Context) error) {
				begin := time.Now()
				require.Error(t, withTimeout(deadline, call), "all nodes are paused")
				require.Less(t, time.Since(begin), deadline+grace, "a call must respect the deadline of its context")
			}
			value := fmt.Sprintf("client %d, try %d", i, try)
			requireTimeout(func(ctx context.Context) error { return possible.recordWrite(value, client.Put(ctx, "paused", value)) })
			requireTimeout(func(ctx context.Context) error {
				_, err := client.Get(ctx, "paused")
				return err
			})
		}
	}
	c.signal(syscall.SIGCONT)
	for _, client := range clients {
		possible.check(t, getWithRetry(t, client, "paused"))
	}
}

// possibleValues is the set of values that a key can have, given the results of the writes so far.
type possibleValues map[workloads.Value]bool

func (p possibleValues) recordWrite(value string, err error) error {
	switch {
	case err == nil:
		clear(p)
		p[workloads.Some(value)] = true
	case !errors.Is(err, workloads.ErrNoEffect):
		p[workloads.Some(value)] = true
	}
	return err
}

func (p possibleValues) check(t *testing.T, got workloads.Value) {
	t.Helper()
	require.True(t, p[got], "the write results allow only %+v, got %+v",
		slices.Collect(maps.Keys(p)), got)
}

// checkRefusedConnection checks that a write whose connection is refused is reported as having no effect.
func checkRefusedConnection(t *testing.T, c *testCluster) {
	client := c.dial(c.nodes[0])
	c.kill()
	ctx, cancel := context.WithTimeout(t.Context(), callTimeout)
	defer cancel()
	require.Error(t, client.Put(ctx, "refused", "x"), "all nodes are down")
	require.ErrorIs(t, client.Put(ctx, "refused", "x"), workloads.ErrNoEffect, "put")
	require.ErrorIs(t, client.Delete(ctx, "refused"), workloads.ErrNoEffect, "delete")
	_, err := client.CompareAndSwap(ctx, "refused", workloads.Value{}, "x")
	require.ErrorIs(t, err, workloads.ErrNoEffect, "compare and swap")
}

const (
	killRounds = 2
	writers    = 8
	// writeDuration is how long the writers run before the node is killed.
	writeDuration = 500 * time.Millisecond
)

// checkKillRecovery kills the node while each client increments its own key. The results that the clients
// received must still hold after the restart.
func checkKillRecovery(t *testing.T, c *testCluster) {
	keys := make([]possibleValues, writers)
	for i := range keys {
		keys[i] = possibleValues{}
	}
	for round := range killRounds + 1 {
		c.start()
		for i, m := range keys {
			last := getWithRetry(t, c.dial(c.nodes[0]), fmt.Sprint("count/", i))
			if round > 0 {
				m.check(t, last)
			}
			clear(m)
			m[last] = true
		}
		if round < killRounds {
			writeUntilKilled(c, keys, round)
		}
	}
}

// writeUntilKilled runs the writers and kills the node while they are writing.
func writeUntilKilled(c *testCluster, keys []possibleValues, round int) {
	var all sync.WaitGroup
	for i, m := range keys {
		client := c.dial(c.nodes[0])
		all.Go(func() {
			for n, failed := 0, false; !failed; n++ {
				value := fmt.Sprintf("%d.%d", round, n)
				put := func(ctx context.Context) error { return client.Put(ctx, fmt.Sprint("count/", i), value) }
				failed = m.recordWrite(value, withTimeout(callTimeout, put)) != nil
			}
		})
	}
	time.Sleep(writeDuration)
	c.kill()
	all.Wait()
}

// getWithRetry retries a read until it succeeds and returns the value.
func getWithRetry(t *testing.T, client process.Client, key string) (v workloads.Value) {
	t.Helper()
	retry(t, func(ctx context.Context) (err error) {
		v, err = client.Get(ctx, key)
		return err
	})
	return v
}

// awaitValue waits until key has the given value. It retries because the system may serve stale reads.
func awaitValue(t *testing.T, client process.Client, key, value string) {
	t.Helper()
	retry(t, func(ctx context.Context) error {
		got, err := client.Get(ctx, key)
		if err == nil && got != workloads.Some(value) {
			err = fmt.Errorf("%s is %+v, want %q", key, got, value)
		}
		return err
	})
}
