package server_test

import (
	"log"
	"net"
	"time"

	"ordeal/cluster"
	"ordeal/cluster/live"
	"ordeal/system/server"
	"ordeal/world"
)

// This example serves the PD member of an in-process cluster for one minute.
func Example() {
	c, err := live.NewReal(cluster.DefaultRealConfig(), "data")
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()
	ln, err := net.Listen("tcp", "127.0.0.1:7401")
	if err != nil {
		log.Fatal(err)
	}

	members := map[world.NodeID]string{cluster.PDNode: ln.Addr().String()}
	s, err := server.New(server.Config{
		World:   c.World,
		Node:    cluster.PDNode,
		Members: func() map[world.NodeID]string { return members },
	})
	if err != nil {
		log.Fatal(err)
	}
	time.AfterFunc(time.Minute, s.Stop)
	if err := s.Serve(ln); err != nil {
		log.Fatal(err)
	}
}
