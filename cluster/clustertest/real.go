package clustertest

import (
	"net"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/cluster"
	"ordeal/cluster/live"
	"ordeal/internal/kv/proto/region"
	"ordeal/system/server"
	"ordeal/system/store"
	"ordeal/world"
)

// Cluster is a running cluster of one PD member and, except after StartSingle, three stores.
type Cluster struct {
	*live.Real
	// PDs holds the client address of the PD member.
	PDs []string
	// Stores holds the client addresses of the stores, by store ID.
	Stores map[world.NodeID]string
	// Servers holds the servers of all nodes.
	Servers map[world.NodeID]*server.Server
}

// readyTimeout bounds the wait for a cluster to become quiescent on a busy machine.
const readyTimeout = 30 * time.Second

// Start starts a cluster that is stopped when the test ends. If change is not nil, it can modify
// each server's configuration.
func Start(t testing.TB, change func(*server.Config)) *Cluster {
	t.Helper()
	return start(t, cluster.DefaultRealConfig(), change, net.Listen)
}

// StartTxn is like Start, for a cluster that serves the transactional API.
func StartTxn(t testing.TB) *Cluster {
	t.Helper()
	cfg := cluster.DefaultRealConfig()
	cfg.Store.Txn = true
	// Tests of large scans need large regions, whatever the speed of the machine.
	cfg.Store.RegionSplitBytes = store.DefaultConfig().RegionSplitBytes
	cfg.Store.LoadSplitRequests = 0
	return start(t, cfg, nil, net.Listen)
}

// StartSingle is like Start, for one store with one region, whose leader therefore never changes.
// txn selects the transactional API.
func StartSingle(t testing.TB, txn bool, change func(*server.Config)) *Cluster {
	t.Helper()
	cfg := cluster.DefaultRealConfig()
	cfg.Stores = 1
	cfg.Replicas = 1
	cfg.Store.Txn = txn
	cfg.Store.LoadSplitRequests = 0
	return start(t, cfg, change, net.Listen)
}

// StartListening is like Start, but opens the servers' ports with listen instead of net.Listen.
func StartListening(t testing.TB, listen func(network, addr string) (net.Listener, error)) *Cluster {
	t.Helper()
	return start(t, cluster.DefaultRealConfig(), nil, listen)
}

// start starts the nodes and one server for each, and waits until the cluster is quiescent.
func start(
	t testing.TB, cfg cluster.Config, change func(*server.Config),
	listen func(network, addr string) (net.Listener, error),
) *Cluster {
	t.Helper()
	c := &Cluster{Stores: map[world.NodeID]string{}, Servers: map[world.NodeID]*server.Server{}}
	// Listen first, because the stores advertise their client addresses when they start.
	listeners := map[world.NodeID]net.Listener{}
	for _, id := range slices.Concat(cfg.StoreIDs(), cfg.PDIDs()) {
		ln, err := listen("tcp", "127.0.0.1:0")
		require.NoError(t, err)
		listeners[id] = ln
		if id < cluster.PDNode {
			c.Stores[id] = ln.Addr().String()
		} else {
			c.PDs = append(c.PDs, ln.Addr().String())
		}
	}
	cfg.Labels = func(id world.NodeID) []store.Label {
		return []store.Label{{Key: region.ClientsLabel, Value: c.Stores[id]}}
	}

	var err error
	c.Real, err = live.NewReal(cfg, t.TempDir())
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, c.Close()) })

	members := func() map[world.NodeID]string { return map[world.NodeID]string{cluster.PDNode: c.PDs[0]} }
	for id, ln := range listeners {
		sc := server.Config{World: c.World, Node: id, IsStore: id != cluster.PDNode, Members: members}
		if change != nil {
			change(&sc)
		}
		s, err := server.New(sc)
		require.NoError(t, err)
		c.Servers[id] = s
		served := make(chan error, 1)
		go func() { served <- s.Serve(ln) }()
		t.Cleanup(func() {
			s.Stop()
			require.NoError(t, <-served)
		})
	}
	require.NoError(t, c.WaitQuiescent(readyTimeout))
	return c
}
