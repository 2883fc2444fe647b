package live_test

import (
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/cluster"
	"ordeal/system/kvclient"
	"ordeal/world"
	"ordeal/world/real"
)

// clusterMismatchTimeout bounds the time for nodes to detect that they belong to different
// clusters, and to recover.
const clusterMismatchTimeout = time.Minute

// testCluster is a cluster in which each node has its own world, like a separate process.
type testCluster struct {
	t     *testing.T
	name  string
	dirs  map[world.NodeID]string
	nodes map[world.NodeID]*cluster.SingleNode
	// refused receives an error when a node of this cluster connects to a node of another cluster.
	refused chan error
}

// startTestCluster starts three PD members and two stores, and writes name to the key "of". It
// allocates idsBefore IDs before the second store joins.
func startTestCluster(t *testing.T, name string, idsBefore int) *testCluster {
	c := &testCluster{
		t:       t,
		name:    name,
		dirs:    map[world.NodeID]string{},
		nodes:   map[world.NodeID]*cluster.SingleNode{},
		refused: make(chan error, 1),
	}
	for _, id := range []world.NodeID{cluster.PDNode, cluster.PDNode + 1, cluster.PDNode + 2, 1} {
		c.start(id, "")
	}
	c.connect(c)
	c.call(func(c *kvclient.Client) error { _, err := c.Put([]byte("of"), []byte(name)); return err })
	for range idsBefore {
		c.call(func(c *kvclient.Client) error { _, err := c.AllocID(); return err })
	}
	c.start(2, "")
	c.connect(c)
	c.check()
	return c
}

// start starts a node at the given address, or at a free one if at is empty.
func (c *testCluster) start(id world.NodeID, at string) {
	c.t.Helper()
	if c.dirs[id] == "" {
		c.dirs[id] = c.t.TempDir()
	}
	net := real.Config{Listen: map[world.NodeID]string{}, Refused: func(_ world.NodeID, err error) {
		select {
		case c.refused <- err:
		default:
		}
	}}
	if at != "" {
		net.Listen[id] = at
	}
	cfg := cluster.DefaultRealConfig()
	cfg.PD.InitialCluster = uint32(c.name[0])
	cfg.Stores = 2
	cfg.Replicas = 2
	cfg.PDs = 3
	n, err := cluster.StartSingleNode(cfg, c.dirs[id], id, net)
	require.NoError(c.t, err)
	c.t.Cleanup(func() { require.NoError(c.t, n.World.Shutdown()) })
	c.nodes[id] = n
}

func (c *testCluster) stop(id world.NodeID) (at string) {
	at = c.nodes[id].World.Addr(id)
	require.NoError(c.t, c.nodes[id].World.Shutdown())
	return at
}

// connect gives the nodes of c the addresses of the nodes of to, which may be c itself.
func (c *testCluster) connect(to *testCluster) {
	for id := range c.nodes {
		c.connectNode(id, to)
	}
}

func (c *testCluster) connectNode(id world.NodeID, to *testCluster) {
	for other, n := range to.nodes {
		if other != id {
			c.nodes[id].World.SetAddr(other, n.World.Addr(other))
		}
	}
}

// call runs f with a client and retries until f succeeds.
func (c *testCluster) call(f func(*kvclient.Client) error) {
	c.t.Helper()
	w := real.New(real.Config{})
	defer func() { require.NoError(c.t, w.Shutdown()) }()
	for id, n := range c.nodes {
		w.SetAddr(id, n.World.Addr(id))
	}
	done := make(chan error, 1)
	w.Go(cluster.FirstClient, "client", func(p world.Proc) {
		pd := []world.Addr{{Node: cluster.PDNode}, {Node: cluster.PDNode + 1}, {Node: cluster.PDNode + 2}}
		cl := kvclient.New(p, pd, kvclient.Options{CallTimeout: time.Second, OpTimeout: 5 * time.Second})
		err := f(cl)
		for began := p.Now(); err != nil && p.Now().Sub(began) < clusterMismatchTimeout; err = f(cl) {
			p.Sleep(20 * time.Millisecond)
		}
		done <- err
	})
	require.NoError(c.t, <-done)
}

// check waits until the first region has both replicas and verifies the initial write.
func (c *testCluster) check() (peers []uint64) {
	c.t.Helper()
	c.call(func(cl *kvclient.Client) error {
		regions, err := cl.Regions()
		if err != nil || len(regions) != 1 || len(regions[0].GetRegion().GetPeers()) != 2 {
			return errors.Join(err, errors.New("region does not have two replicas"))
		}
		peers = nil
		for _, p := range regions[0].GetRegion().GetPeers() {
			peers = append(peers, p.GetId())
		}
		value, _, _, err := cl.Get([]byte("of"))
		if err == nil && string(value) != c.name {
			err = errors.New("key \"of\" has value " + string(value) + " in cluster " + c.name)
		}
		return err
	})
	return peers
}

// TestClustersDoNotMix gives the nodes of two clusters with identical node IDs each other's
// addresses, and checks that no node accepts messages from the other cluster and no data is lost.
func TestClustersDoNotMix(t *testing.T) {
	t.Parallel()
	// Both clusters use the same region IDs, and a store destroys its peer when it learns that a
	// newer peer has replaced it.
	older := startTestCluster(t, "older", 0)
	newer := startTestCluster(t, "newer", 50)
	fresh := &testCluster{
		t:     t,
		name:  "fresh",
		dirs:  map[world.NodeID]string{},
		nodes: map[world.NodeID]*cluster.SingleNode{},
	}
	before := older.check()
	refused := func(by *testCluster, how string) {
		t.Helper()
		select {
		case err := <-by.refused:
			require.ErrorContains(t, err,
				"correct the address in the configuration, or start this node with the data of that cluster")
		case <-time.After(clusterMismatchTimeout):
			require.Fail(t, "connection not refused: "+how)
		}
	}
	const member, store = cluster.PDNode + 1, world.NodeID(2)
	for _, id := range []world.NodeID{store, member} {
		newer.stop(id)
		newer.start(id, "")
		newer.connectNode(id, older)
		refused(newer, "a node with the addresses of the other cluster")
		require.Equal(t, before, older.check())

		newer.stop(id)
		at := older.stop(id)
		newer.start(id, at)
		newer.connect(newer)
		refused(older, "an address that a node of the other cluster has taken over")

		newer.stop(id)
		if id == member {
			fresh.start(id, at)
			refused(older, "an address that a member with an empty disk has taken over")
			fresh.stop(id)
		}
		newer.start(id, "")
		older.start(id, at)
		newer.connect(newer)
		older.connect(older)
		require.Equal(t, before, older.check())
		newer.check()
	}
}
