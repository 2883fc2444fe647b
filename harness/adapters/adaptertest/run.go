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

// nodes is the smallest cluster size that survives the loss of one node.
const nodes = 3

// Run tests an adapter against a three-node cluster of its system. It skips the test if the
// system's executable is missing. It takes four cluster starts plus a few seconds.
func Run(t *testing.T, a process.Adapter, s process.Settings) {
	program(t, a, s)
	t.Run("calls", func(t *testing.T) {
		t.Parallel()
		c := newTestCluster(t, a, s, nodes, false)
		c.start()
		for _, n := range c.nodes {
			calls(t, c.dial(n), n.Name)
		}
		checkOptionalInterfaces(t, c.dial(c.nodes[0]), c.dial(c.nodes[1]))
		if _, ok := a.(process.Leads); ok {
			leaderOf(t, c)
		}
		checkAdminOperations(t, c)
		paused(t, c)
		refused(t, c)
	})
	t.Run("killed", func(t *testing.T) {
		t.Parallel()
		// Use a single node, because the client is not responsible for writes lost in replication.
		killed(t, newTestCluster(t, a, s, 1, false))
	})
	t.Run("addresses", func(t *testing.T) {
		t.Parallel()
		// Without namespaces, a node's listen address differs from its advertised address.
		c := newTestCluster(t, a, s, nodes, true)
		c.start()
		for _, n := range c.nodes {
			calls(t, c.dial(n), n.Name)
		}
	})
}

func within(d time.Duration, f func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(context.Background(), d)
	defer cancel()
	return f(ctx)
}

// leaderOf waits until exactly one node reports that it is the leader, and returns that node.
func leaderOf(t *testing.T, c *testCluster) (leader *process.Node) {
	asks, ok := c.adapter.(process.Leads)
	require.True(t, ok, "adapter cannot identify the leader")
	retry(t, func(context.Context) error {
		leaders := 0
		for _, n := range c.nodes {
			_ = within(callWithin, func(ctx context.Context) error {
				// a failing node is not the leader
				leads, err := asks.Leads(ctx, n)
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

// paused stops all nodes and checks that calls respect their deadlines and that the client recovers
// afterward. A write reported as having no effect must not be applied, even though the nodes find
// the request queued when they continue.
func paused(t *testing.T, c *testCluster) {
	clients := []process.Client{c.dial(c.nodes[0]), c.dial(c.nodes[0])}
	retry(t, func(ctx context.Context) error { return clients[0].Put(ctx, "paused", "before") })
	may := possibleValues{workloads.Some("before"): true}
	c.signal(syscall.SIGSTOP)
	for i, client := range clients {
		for try := range 2 {
			ends := func(call func(context.Context) error) {
				begin := time.Now()
				require.Error(t, within(deadline, call), "all nodes are paused")
				require.Less(t, time.Since(begin), deadline+grace, "a call must respect the deadline of its context")
			}
			value := fmt.Sprintf("client %d, try %d", i, try)
			ends(func(ctx context.Context) error { return may.wrote(value, client.Put(ctx, "paused", value)) })
			ends(func(ctx context.Context) error {
				_, err := client.Get(ctx, "paused")
				return err
			})
		}
	}
	c.signal(syscall.SIGCONT)
	for _, client := range clients {
		may.check(t, eventually(t, client, "paused"))
	}
}

// possibleValues is the set of values that a key can have, given the results of the writes so far.
type possibleValues map[workloads.Value]bool

func (m possibleValues) wrote(value string, err error) error {
	switch {
	case err == nil:
		clear(m)
		m[workloads.Some(value)] = true
	case !errors.Is(err, workloads.ErrNoEffect):
		m[workloads.Some(value)] = true
	}
	return err
}

func (m possibleValues) check(t *testing.T, got workloads.Value) {
	t.Helper()
	require.True(t, m[got], "the write results allow only %+v, got %+v",
		slices.Collect(maps.Keys(m)), got)
}

// refused checks that a write whose connection is refused is reported as having no effect.
func refused(t *testing.T, c *testCluster) {
	client := c.dial(c.nodes[0])
	c.kill()
	ctx, cancel := context.WithTimeout(t.Context(), callWithin)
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
	// writing is how long the writers run before the node is killed.
	writing = 500 * time.Millisecond
)

// killed kills the node while each client increments its own key. The results that the clients
// received must still hold after the restart.
func killed(t *testing.T, c *testCluster) {
	keys := make([]possibleValues, writers)
	for i := range keys {
		keys[i] = possibleValues{}
	}
	for round := range killRounds + 1 {
		c.start()
		for i, m := range keys {
			last := eventually(t, c.dial(c.nodes[0]), fmt.Sprint("count/", i))
			if round > 0 {
				m.check(t, last)
			}
			clear(m)
			m[last] = true
		}
		if round < killRounds {
			count(c, keys, round)
		}
	}
}

// count runs the writers and kills the node while they are writing.
func count(c *testCluster, keys []possibleValues, round int) {
	var all sync.WaitGroup
	for i, m := range keys {
		client := c.dial(c.nodes[0])
		all.Go(func() {
			for n, failed := 0, false; !failed; n++ {
				value := fmt.Sprintf("%d.%d", round, n)
				put := func(ctx context.Context) error { return client.Put(ctx, fmt.Sprint("count/", i), value) }
				failed = m.wrote(value, within(callWithin, put)) != nil
			}
		})
	}
	time.Sleep(writing)
	c.kill()
	all.Wait()
}

// eventually retries a read until it succeeds and returns the value.
func eventually(t *testing.T, client process.Client, key string) (v workloads.Value) {
	t.Helper()
	retry(t, func(ctx context.Context) (err error) {
		v, err = client.Get(ctx, key)
		return err
	})
	return v
}

// holds waits until key has the given value. It retries because the system may serve stale reads.
func holds(t *testing.T, client process.Client, key, value string) {
	t.Helper()
	retry(t, func(ctx context.Context) error {
		got, err := client.Get(ctx, key)
		if err == nil && got != workloads.Some(value) {
			err = fmt.Errorf("%s is %+v, want %q", key, got, value)
		}
		return err
	})
}
