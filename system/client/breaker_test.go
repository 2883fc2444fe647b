package client_test

import (
	"net"
	"sync"
)

// breaker tracks the connections that its listeners have accepted, so that a test can break them.
type breaker struct {
	mu    sync.Mutex
	conns []net.Conn
}

func (b *breaker) listen(network, addr string) (net.Listener, error) {
	l, err := net.Listen(network, addr)
	return trackingListener{l, b}, err
}

// closeAll closes all connections, including those with requests in flight.
func (b *breaker) closeAll() {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, c := range b.conns {
		_ = c.Close() // it may be closed already
	}
	b.conns = nil
}

// trackingListener registers each accepted connection with a breaker.
type trackingListener struct {
	net.Listener
	b *breaker
}

func (l trackingListener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err == nil {
		l.b.mu.Lock()
		defer l.b.mu.Unlock()
		l.b.conns = append(l.b.conns, c)
	}
	return c, err
}
