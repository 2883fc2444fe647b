package main

import (
	"context"
	"io"
	"os"

	"google.golang.org/grpc"

	"ordeal/cluster/daemon/local"
	"ordeal/internal/proto/region"
	"ordeal/system/client"
)

// serverSide runs three stores and three PD members as separate processes, and sends requests over
// gRPC.
type serverSide struct {
	routes
	// cluster is nil until the processes have been started.
	cluster *local.Cluster
	// conns holds the connections to each store, which the clients share. It is indexed by store
	// ID.
	conns [stores + 1][]storeConn
	// open holds the gRPC connections under conns, for Close.
	open []*grpc.ClientConn
	// client is used instead of conns unless the scenario sets Calls.
	client *client.Client
}

// Start implements side. The servers are copies of this executable; see serve. They serve the
// transactional API if the scenario sets TxnKeys, and the raw API otherwise.
func (s *serverSide) Start(dir string, sc scenario) (err error) {
	s.sc = sc
	self, err := os.Executable()
	if err != nil {
		return err
	}
	o := local.Options{Dir: dir, Program: self, Out: io.Discard}
	if sc.TxnKeys > 0 {
		o.API = region.APITxn
	}
	s.cluster, err = local.Start(o)
	if err != nil {
		return err
	}
	if err := s.cluster.Ready(context.Background()); err != nil {
		return err
	}

	// The remote cluster is used to create the regions and find their leaders.
	s.remote = s.cluster.Connect()
	if err := s.createRegions(); err != nil {
		return err
	}

	if sc.Calls == "" {
		s.client, err = client.New([]string{s.cluster.Topology.PD[0].Clients}, client.Options{})
		return err
	}
	return s.dialStores()
}

// dialStores fills s.conns. It divides connsMax among the stores, so that this side has as many
// connections as etcd's.
func (s *serverSide) dialStores() error {
	for _, at := range s.cluster.Topology.Stores {
		conns, err := dial(at.Clients, connsMax/stores)
		if err != nil {
			return err
		}
		s.open = append(s.open, conns...)
		for _, c := range conns {
			toStore, err := newStoreConn(c, s.sc.Calls == callsBatched)
			if err != nil {
				return err
			}
			s.conns[at.ID] = append(s.conns[at.ID], toStore)
		}
	}
	return nil
}

// Servers implements side. The result includes the PD members, so their CPU time and memory count
// toward the figures of a load.
func (s *serverSide) Servers() []int { return s.cluster.PIDs() }

// RunClient implements side. If the scenario sets Calls, requests go directly to the cached leader,
// and the connection is not a transactor. Otherwise all clients share s.client.
func (s *serverSide) RunClient(i int, f func(conn) error) error {
	if s.client != nil {
		return f(clientConn{c: s.client})
	}
	connTo := func(r *route) storeConn {
		conns := s.conns[r.leader.GetStoreId()]
		return conns[i%len(conns)]
	}
	return f(routedConn{routes: &s.routes, connTo: connTo})
}

// Close implements side. It reports only an error from stopping the processes.
func (s *serverSide) Close() error {
	closeConns(s.open)
	if s.client != nil {
		_ = s.client.Close() // the run is over
	}
	_ = s.routes.Close()
	if s.cluster == nil {
		return nil
	}
	return s.cluster.Stop()
}

// clientConn is a conn that uses package client.
type clientConn struct{ c *client.Client }

// Put implements conn. It ignores the region, because package client routes by key.
func (c clientConn) Put(_ int, key, value []byte) error {
	ctx, cancel := context.WithTimeout(context.Background(), opTimeout)
	defer cancel()
	return c.c.Put(ctx, key, value)
}

// Get implements conn. An absent key is not an error.
func (c clientConn) Get(_ int, key []byte) ([]byte, error) {
	ctx, cancel := context.WithTimeout(context.Background(), opTimeout)
	defer cancel()
	value, _, err := c.c.Get(ctx, key)
	return value, err
}

// Transact implements transactor. The transaction reads no keys, like that of etcdConn.
func (c clientConn) Transact(keys [][]byte, value []byte) error {
	ctx, cancel := context.WithTimeout(context.Background(), opTimeout)
	defer cancel()
	return c.c.Transact(ctx, nil, func([]client.Value) (writes []client.Write, _ error) {
		for _, key := range keys {
			writes = append(writes, client.Write{Key: key, Value: value})
		}
		return writes, nil
	})
}
