// This program is a client for `ordeal test`. Fill in the functions, and remove those that your
// server lacks. ordeal.go lists those for compare-and-swap, appends, increments, scans, pipelines,
// concurrent calls, queues, streams, watches, locks, elections, transactions, and the calls of
// ordeal.yaml.
//
// Return errRejected, or an error that wraps it, if a request had no effect and never will, as when
// a node is not the leader: the next node is then tried. redirect("host:port") also names that node.
// Return any other error as it is: its outcome is unknown. Timeouts and reconnects are handled for
// you. Disable your library's retries, because each write must be sent once.
//
// If your library routes requests and reconnects by itself, replace connect with connectCluster.
package main

import (
	"context"
	"net"
)

// conn is your library's connection to one node, such as *grpc.ClientConn. If it has a method Close,
// that is called after an error and at a timeout.
type conn = net.Conn

func main() {
	serve(client{
		// addr is host:port. For plain TCP: return new(net.Dialer).DialContext(ctx, "tcp", addr)
		connect: func(ctx context.Context, addr string) (conn, error) {
			panic("fill in connect in testclient/main.go")
		},
		// An absent key is not an error, here and in delete.
		get: func(ctx context.Context, c conn, key string) (value string, found bool, err error) {
			panic("fill in get in testclient/main.go")
		},
		put: func(ctx context.Context, c conn, key, value string) error {
			panic("fill in put in testclient/main.go")
		},
		delete: func(ctx context.Context, c conn, key string) error {
			panic("fill in delete in testclient/main.go")
		},
	})
}
