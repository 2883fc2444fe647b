package main

import (
	"net"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// relayChunkBytes is the most that a relay forwards at once.
	relayChunkBytes = 32 << 10
	// relayBurst is the unused time that a limited link may make up for, because sleeps overshoot.
	relayBurst = 20 * time.Millisecond
)

// relay forwards TCP connections to a store, like the network link of its machine.
type relay struct {
	listener net.Listener
	// in carries the bytes to the store, and out those from it.
	in, out link
}

// link is one direction of a relay, which all its connections share.
type link struct {
	// bytesPerSecond is the bandwidth, or 0 for no limit.
	bytesPerSecond float64
	// bytes counts the bytes that the link has carried.
	bytes atomic.Int64

	mu sync.Mutex
	// busyUntil is the time at which the link will have carried all bytes so far.
	busyUntil time.Time
}

// startRelay forwards the connections at one address to another.
func startRelay(from, to string, bytesPerSecond float64) (*relay, error) {
	listener, err := net.Listen("tcp", from)
	if err != nil {
		return nil, err
	}
	r := &relay{listener: listener}
	r.in.bytesPerSecond = bytesPerSecond
	r.out.bytesPerSecond = bytesPerSecond
	go func() {
		for {
			caller, err := listener.Accept()
			if err != nil {
				return
			}
			store, err := net.Dial("tcp", to)
			if err != nil {
				caller.Close()
				continue
			}
			go r.in.forward(store, caller)
			go r.out.forward(caller, store)
		}
	}()
	return r, nil
}

// close stops accepting connections. The open ones end with their nodes.
func (r *relay) close() { r.listener.Close() }

// forward copies from src to dst, and closes both when either fails.
func (l *link) forward(dst, src net.Conn) {
	defer dst.Close()
	defer src.Close()
	buf := make([]byte, relayChunkBytes)
	for {
		n, readErr := src.Read(buf)
		time.Sleep(l.reserve(n, time.Now()))
		if _, err := dst.Write(buf[:n]); err != nil || readErr != nil {
			return
		}
	}
}

// reserve counts n bytes, and returns the time until the link has carried them.
func (l *link) reserve(n int, now time.Time) time.Duration {
	l.bytes.Add(int64(n))
	if l.bytesPerSecond == 0 {
		return 0
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if earliest := now.Add(-relayBurst); l.busyUntil.Before(earliest) {
		l.busyUntil = earliest
	}
	l.busyUntil = l.busyUntil.Add(time.Duration(float64(n) / l.bytesPerSecond * float64(time.Second)))
	return l.busyUntil.Sub(now)
}

// relayedBytes returns the total that the relays of the stores have carried in both directions.
func relayedBytes(stores []*node) (total float64) {
	for _, n := range stores {
		total += float64(n.relay.in.bytes.Load() + n.relay.out.bytes.Load())
	}
	return total
}
