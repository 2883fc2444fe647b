package main

import (
	"context"
	"io"
	"os"

	"ordeal/cluster/daemon/local"
	"ordeal/system/client"
)

// serverSide runs three stores and three PD members as separate processes, and sends requests over
// gRPC.
type serverSide struct {
	routes
	// cluster is nil until the processes have been started.
	cluster *local.Cluster
	// client is shared by all clients of a load.
	client *client.Client
}

// Start implements side. The servers are copies of this executable; see serve.
func (s *serverSide) Start(dir string, sc scenario) (err error) {
	s.sc = sc
	self, err := os.Executable()
	if err != nil {
		return err
	}
	o := local.Options{Dir: dir, Program: self, Out: io.Discard}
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

	s.client, err = client.New([]string{s.cluster.Topology.PD[0].Clients}, client.Options{})
	return err
}

// Servers implements side. The result includes the PD members, so their CPU time and memory count
// toward the figures of a load.
func (s *serverSide) Servers() []int { return s.cluster.PIDs() }

// RunClient implements side.
func (s *serverSide) RunClient(_ int, f func(conn) error) error { return f(clientConn{c: s.client}) }

// Close implements side. It reports only an error from stopping the processes.
func (s *serverSide) Close() error {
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
