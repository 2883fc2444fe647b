// Package servertest runs a cluster and its servers in one process, for tests. Every node has its
// own port, so clients cannot distinguish it from a cluster of separate machines.
package servertest

import (
	"net"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/cluster"
	"ordeal/internal/proto/region"
	"ordeal/system/server"
	"ordeal/system/store"
	"ordeal/world"
)

// Cluster is a running cluster of three stores and one PD member.
type Cluster struct {
	*cluster.Real
	// PDs and Stores hold the client addresses of the nodes.
	PDs    []string
	Stores map[world.NodeID]string
	lines  []*breakable
}

// Break closes all client connections, including those with requests in flight.
func (c *Cluster) Break() {
	for _, l := range c.lines {
		l.closeAll()
	}
}

// breakable is a listener that tracks the connections that it has accepted.
type breakable struct {
	net.Listener
	mu    sync.Mutex
	conns []net.Conn
}

func (b *breakable) Accept() (net.Conn, error) {
	c, err := b.Listener.Accept()
	if err == nil {
		b.mu.Lock()
		defer b.mu.Unlock()
		b.conns = append(b.conns, c)
	}
	return c, err
}

func (b *breakable) closeAll() {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, c := range b.conns {
		_ = c.Close() // it may be closed already
	}
	b.conns = nil
}

// readyMax bounds the wait for a cluster to become quiescent on a busy machine.
const readyMax = 30 * time.Second

// Start starts a cluster that is stopped when the test ends. If change is not nil, it can modify
// each server's configuration.
func Start(t testing.TB, change func(*server.Config)) *Cluster {
	t.Helper()
	return start(t, cluster.DefaultRealConfig(), change)
}

// StartTxn is like Start, for a cluster that serves the transactional API.
func StartTxn(t testing.TB) *Cluster {
	t.Helper()
	cfg := cluster.DefaultRealConfig()
	cfg.Store.Txn = true
	return start(t, cfg, nil)
}

func start(t testing.TB, cfg cluster.Config, change func(*server.Config)) *Cluster {
	t.Helper()
	c := &Cluster{Stores: map[world.NodeID]string{}}
	listeners := map[world.NodeID]net.Listener{}
	for _, id := range []world.NodeID{1, 2, 3, cluster.PDNode} {
		ln, err := net.Listen("tcp", "127.0.0.1:0")
		require.NoError(t, err)
		line := &breakable{Listener: ln}
		listeners[id], c.lines = line, append(c.lines, line)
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
	c.Real, err = cluster.NewReal(cfg, t.TempDir())
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, c.Close()) })
	for id, ln := range listeners {
		sc := server.Config{World: c.World, Node: id, IsStore: id != cluster.PDNode, Members: func() map[world.NodeID]string {
			return map[world.NodeID]string{cluster.PDNode: c.PDs[0]}
		}}
		if change != nil {
			change(&sc)
		}
		s, err := server.New(sc)
		require.NoError(t, err)
		served := make(chan error, 1)
		go func() { served <- s.Serve(ln) }()
		t.Cleanup(func() {
			s.Stop()
			require.NoError(t, <-served)
		})
	}
	require.Empty(t, c.WaitQuiescent(readyMax))
	return c
}
