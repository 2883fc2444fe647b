package network

import (
	"bytes"
	"errors"
	"io"
	"math/rand/v2"
	"net"
	"sync"
	"time"

	"ordeal/world"
)

const (
	pieceMax = 32 << 10
	// lateMax bounds the bytes buffered in one direction of a connection. Beyond it, the sender
	// blocks.
	lateMax = 64 << 20
	// stallFor is the delay that a lost packet adds to a stream: TCP's minimum retransmission
	// timeout.
	stallFor = 200 * time.Millisecond
	// breaksAfter is how long a cut link holds data before the sender's side of the connection is
	// reset. It is similar to typical connection timeouts.
	breaksAfter = 15 * time.Second
)

// pipes forwards connections as byte streams where packet-level faults are impossible or unwanted.
// Link faults apply to the bytes and to the end of the stream alike.
type pipes struct {
	links   *links
	effects *counters
	// alone is set if there are no packet-level faults, so pipes must emulate every link fault.
	alone bool
	// breaks is how long a cut link holds data before a reset. Only tests change it.
	breaks time.Duration

	mu     sync.Mutex
	open   map[*pipe]struct{}
	closed bool
}

func newPipes(links *links, did *counters, alone bool) *pipes {
	return &pipes{links: links, effects: did, alone: alone, breaks: breaksAfter, open: make(map[*pipe]struct{})}
}

// pipe joins two connections. The forward stream runs from the dialer to the server, and the
// reverse stream runs the other way.
type pipe struct {
	there, back *stream
}

// carry forwards data between two connections until both have closed. near belongs to the path's
// source node.
func (s *pipes) carry(p path, near, far *net.TCPConn) {
	j := &pipe{there: newStream(s, p, near, far), back: newStream(s, p.back(), far, near)}
	j.there.other, j.back.other = j.back, j.there
	s.mu.Lock()
	if s.closed {
		s.mu.Unlock()
		j.abort()
		return
	}
	s.open[j] = struct{}{}
	s.mu.Unlock()
	var both sync.WaitGroup
	both.Go(j.there.run)
	both.Go(j.back.run)
	both.Wait()
	<-j.there.ended
	<-j.back.ended
	near.Close()
	far.Close()
	s.mu.Lock()
	delete(s.open, j)
	s.mu.Unlock()
}

func (j *pipe) abort() {
	abort(j.there.from)
	abort(j.there.to)
}

// abort resets a connection.
func abort(c *net.TCPConn) {
	c.SetLinger(0)
	c.Close()
}

// reset resets the connections between a pair of nodes.
func (s *pipes) reset(p path) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for j := range s.open {
		if j.there.path == p || j.back.path == p {
			j.abort()
		}
	}
}

func (s *pipes) close() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.closed = true
	for j := range s.open {
		j.abort()
	}
	s.links.mu.Lock()
	defer s.links.mu.Unlock()
	s.links.wake()
}

// piece is a chunk of data or the end of a stream.
type piece struct {
	data []byte
	end  error // io.EOF or the connection's error
	due  time.Time
}

// stream is one direction of a connection.
type stream struct {
	pipes    *pipes
	path     path
	from, to *net.TCPConn
	other    *stream
	ended    chan struct{} // closed once the end has been forwarded

	mu       sync.Mutex
	space    sync.Cond
	queue    []piece
	held     int
	draining bool // a goroutine is draining the queue
	over     bool // the end has been queued
}

func newStream(s *pipes, p path, from, to *net.TCPConn) *stream {
	d := &stream{pipes: s, path: p, from: from, to: to, ended: make(chan struct{})}
	d.space.L = &d.mu
	return d
}

func (d *stream) run() {
	buffer := make([]byte, pieceMax)
	for {
		n, err := d.from.Read(buffer)
		if n > 0 && !d.passNow(buffer[:n]) {
			d.add(piece{data: bytes.Clone(buffer[:n])})
		}
		if err != nil {
			d.add(piece{end: err})
			return
		}
	}
}

// passNow forwards data immediately if the link is healthy and the queue is empty.
func (d *stream) passNow(data []byte) bool {
	d.mu.Lock()
	waits := d.draining || d.over
	d.mu.Unlock()
	if l, _ := d.pipes.links.get(d.path); waits || l != (world.Link{}) {
		return false
	}
	d.write(data)
	return true
}

func (d *stream) write(data []byte) {
	if _, err := d.to.Write(data); err == nil {
		return
	} else if !d.other.add(piece{end: err}) { // report the error with the link's delay
		abort(d.from) // or immediately, if that direction has already ended
	}
}

// add appends a piece to the queue. It returns false if the stream has ended.
func (d *stream) add(p piece) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	for d.held > lateMax && !d.over {
		d.space.Wait()
	}
	if d.over {
		return false
	}
	p.due = time.Now().Add(d.delay())
	d.over = p.end != nil
	d.queue = append(d.queue, p)
	d.held += len(p.data)
	if !d.draining {
		d.draining = true
		go d.drain()
	}
	return true
}

func (d *stream) delay() time.Duration {
	l, _ := d.pipes.links.get(d.path)
	wait := l.Latency
	if l.Latency > 0 {
		d.pipes.effects.late.Add(1)
	}
	if l.Cut {
		d.pipes.effects.cut.Add(1)
	}
	if !d.pipes.alone {
		return wait
	}
	if l.Delay > 0 {
		d.pipes.effects.slowed.Add(1)
		wait += rand.N(l.Delay)
	}
	if percent(l.Loss) {
		d.pipes.effects.lost.Add(1)
		wait += stallFor
	}
	return wait
}

func (d *stream) drain() {
	for {
		d.mu.Lock()
		if len(d.queue) == 0 {
			d.draining = false
			d.mu.Unlock()
			return
		}
		p := d.queue[0]
		d.mu.Unlock()
		d.await(p)
		d.deliver(p)
		d.mu.Lock()
		d.queue = d.queue[1:]
		d.held -= len(p.data)
		d.space.Broadcast()
		d.mu.Unlock()
	}
}

// await blocks until a piece may be delivered. Healing the link releases all pieces immediately.
func (d *stream) await(p piece) {
	breaks := time.Now().Add(d.pipes.breaks)
	for {
		l, changed := d.pipes.links.get(d.path)
		until := p.due
		if l.Cut {
			until = breaks
		}
		wait := time.Until(until)
		if d.isClosed() || l == (world.Link{}) || !l.Cut && wait <= 0 {
			return
		}
		if l.Cut && wait <= 0 {
			abort(d.from)
			wait = breaksAfter // the peer is not notified until the link heals
		}
		timer := time.NewTimer(wait)
		select {
		case <-changed:
		case <-timer.C:
		}
		timer.Stop()
	}
}

func (d *stream) isClosed() bool {
	d.pipes.mu.Lock()
	defer d.pipes.mu.Unlock()
	return d.pipes.closed
}

func (d *stream) deliver(p piece) {
	switch {
	case p.end == nil:
		d.write(p.data)
		return
	case errors.Is(p.end, io.EOF):
		d.to.CloseWrite()
	default:
		abort(d.to)
	}
	close(d.ended)
}

func percent(p uint64) bool { return p > 0 && rand.Uint64N(100) < p }
