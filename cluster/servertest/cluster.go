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
	PDs       []string
	Stores    map[world.NodeID]string
	listeners []*trackingListener
}

// Break closes all client connections, including those with requests in flight.
func (c *Cluster) Break() {
	for _, l := range c.listeners {
		l.closeAll()
	}
}

// trackingListener is a listener that tracks the connections that it has accepted.
type trackingListener struct {
	net.Listener
	mu    sync.Mutex
	conns []net.Conn
}

func (l *trackingListener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err == nil {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.conns = append(l.conns, c)
	}
	return c, err
}

func (l *trackingListener) closeAll() {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, c := range l.conns {
		_ = c.Close() // it may be closed already
	}
	l.conns = nil
}

// readyTimeout bounds the wait for a cluster to become quiescent on a busy machine.
const readyTimeout = 30 * time.Second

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
		line := &trackingListener{Listener: ln}
		listeners[id], c.listeners = line, append(c.listeners, line)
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
	require.Empty(t, c.WaitQuiescent(readyTimeout))
	return c
}
