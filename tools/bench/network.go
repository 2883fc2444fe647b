package main

import (
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"ordeal/cluster/daemon/local"
)

// connsMax is the number of connections that the clients of one side share.
const connsMax = 9

// dial returns n connections to addr. Each connects at its first call.
func dial(addr string, n int) ([]*grpc.ClientConn, error) {
	var conns []*grpc.ClientConn
	for range n {
		c, err := grpc.NewClient("passthrough:///"+addr, grpc.WithTransportCredentials(insecure.NewCredentials()))
		if err != nil {
			return nil, err
		}
		conns = append(conns, c)
	}
	return conns, nil
}

// closeConns closes all connections.
func closeConns(conns []*grpc.ClientConn) {
	for _, c := range conns {
		_ = c.Close() // fails only if already closed
	}
}

// freeAddrs returns n unused local addresses.
func freeAddrs(n int) ([]string, error) {
	var addrs []string
	for range n {
		addr, err := local.ReservePort(0)
		if err != nil {
			return nil, err
		}
		addrs = append(addrs, addr)
	}
	return addrs, nil
}
