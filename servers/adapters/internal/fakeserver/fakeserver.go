// Package fakeserver runs a scripted TCP server for the tests of a client. A test can withhold a
// response and then count the requests that the client has sent.
package fakeserver

import (
	"net"
	"sync"
	"testing"
)

// Server is a server on the loopback interface that records what its handler reports.
type Server struct {
	// Addr is the address of the server.
	Addr string
	// Stop closes the listener, waits for all handlers, and returns what they recorded.
	Stop func() []string
}

// Start starts a server that calls handle for one connection at a time, and then closes it.
func Start(t *testing.T, handle func(conn net.Conn, record func(string))) Server {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = listener.Close() })

	var records []string
	var serving sync.WaitGroup
	serving.Go(func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			handle(conn, func(s string) { records = append(records, s) })
			_ = conn.Close()
		}
	})
	stop := func() []string {
		_ = listener.Close()
		serving.Wait()
		return records
	}
	return Server{Addr: listener.Addr().String(), Stop: stop}
}
