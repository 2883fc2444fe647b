package network

import (
	"bytes"
	"errors"
	"io"
	"math/rand/v2"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"ordeal/world"
)

const (
	// chunkSize bounds the bytes of one read, and so the unit to which faults apply.
	chunkSize = 32 << 10
	// bufferedMax bounds the bytes buffered in one direction of a connection. Beyond it, the sender
	// blocks.
	bufferedMax = 64 << 20
	// retransmitDelay is the delay that a lost packet adds to a stream: TCP's minimum
	// retransmission timeout.
	retransmitDelay = 200 * time.Millisecond
	// cutTimeout is how long a cut link holds data before the sender's side of the connection is
	// reset. It is similar to typical connection timeouts.
	cutTimeout = 15 * time.Second
)

// pipes forwards connections as byte streams where packet-level faults are impossible or unwanted.
// Link faults apply to the bytes and to the end of the stream alike.
type pipes struct {
	links   *links
	effects *counters
	// emulateAll is set if there are no packet-level faults, so pipes must emulate every link
	// fault.
	emulateAll bool
	// cutTimeout is how long a cut link holds data before a reset. Only tests change it.
	cutTimeout time.Duration

	mu sync.Mutex
	// open holds, for each connection, the stream from its dialer.
	open map[*stream]struct{}
	// closed is set with mu held, and read without it.
	closed atomic.Bool
}

func newPipes(links *links, effects *counters, emulateAll bool) *pipes {
	return &pipes{
		links:      links,
		effects:    effects,
		emulateAll: emulateAll,
		cutTimeout: cutTimeout,
		open:       make(map[*stream]struct{}),
	}
}

// forward forwards data between two connections until both have closed. near belongs to the path's
// source node.
func (s *pipes) forward(p path, near, far *net.TCPConn) {
	j := newStream(s, p, near, far)
	back := newStream(s, p.reverse(), far, near)
	j.other, back.other = back, j
	s.mu.Lock()
	if s.closed.Load() {
		s.mu.Unlock()
		j.abort()
		return
	}
	s.open[j] = struct{}{}
	s.mu.Unlock()
	var reverse sync.WaitGroup
	reverse.Go(back.run)
	j.run()
	reverse.Wait()
	near.Close()
	far.Close()
	s.mu.Lock()
	delete(s.open, j)
	s.mu.Unlock()
}

// abort resets both connections of a stream.
func (d *stream) abort() {
	abort(d.from)
	abort(d.to)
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
		if j.path == p || j.other.path == p {
			j.abort()
		}
	}
}

// close resets all connections, and wakes the streams that wait for a link.
func (s *pipes) close() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.closed.Store(true)
	for j := range s.open {
		j.abort()
	}
	s.links.mu.Lock()
	defer s.links.mu.Unlock()
	s.links.wake()
}

// chunk is a chunk of data or the end of a stream.
type chunk struct {
	data []byte
	// end is nil for data, and otherwise io.EOF or the connection's error.
	end error
	// due is the time of delivery, unless the link is cut or healed before.
	due time.Time
}

// stream is one direction of a connection.
//
// On a healthy link, run writes the data that it reads. Otherwise it queues chunks, and drain
// delivers them in order, each when it is due.
type stream struct {
	pipes *pipes
	// path is the link whose faults apply.
	path path
	// Data flows from the connection from to the connection to.
	from, to *net.TCPConn
	// other is the opposite direction.
	other *stream
	// ended is closed once the end has been forwarded.
	ended chan struct{}

	// mu guards the fields below. It is not held while the stream reads, writes or waits for a
	// chunk's time.
	mu sync.Mutex
	// notFull is broadcast when buffered shrinks.
	notFull sync.Cond
	// queue holds the undelivered chunks, including the one that drain is waiting for.
	queue []chunk
	// buffered is the number of bytes in queue.
	buffered int
	// draining is set while a goroutine runs drain.
	draining bool
	// closed is set once the end has been queued.
	closed bool
}

func newStream(s *pipes, p path, from, to *net.TCPConn) *stream {
	d := &stream{pipes: s, path: p, from: from, to: to, ended: make(chan struct{})}
	d.notFull.L = &d.mu
	return d
}

// run reads until the stream ends, and returns once that end has been forwarded.
func (d *stream) run() {
	buffer := make([]byte, chunkSize)
	for {
		n, err := d.from.Read(buffer)
		if n > 0 && !d.tryForward(buffer[:n]) {
			d.add(chunk{data: bytes.Clone(buffer[:n])})
		}
		if err != nil {
			d.add(chunk{end: err})
			<-d.ended
			return
		}
	}
}

// tryForward forwards data immediately if the link is healthy and the queue is empty.
//
// It returns false if the caller must queue the data instead.
func (d *stream) tryForward(data []byte) bool {
	d.mu.Lock()
	waits := d.draining || d.closed
	d.mu.Unlock()
	if l, _ := d.pipes.links.get(d.path); waits || l != (world.Link{}) {
		return false
	}
	d.write(data)
	return true
}

// write writes data to the destination. It reports an error to the sender with the link's delay, or
// immediately if the opposite direction has already ended.
func (d *stream) write(data []byte) {
	_, err := d.to.Write(data)
	if err != nil && !d.other.add(chunk{end: err}) {
		abort(d.from)
	}
}

// add appends a piece to the queue. It returns false if the stream has ended.
//
// It blocks while more than bufferedMax bytes are queued, which stops the reads and so makes TCP
// slow down the sender.
func (d *stream) add(p chunk) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	for d.buffered > bufferedMax && !d.closed {
		d.notFull.Wait()
	}
	if d.closed {
		return false
	}
	p.due = time.Now().Add(d.delay())
	d.closed = p.end != nil
	d.queue = append(d.queue, p)
	d.buffered += len(p.data)
	if !d.draining {
		d.draining = true
		go d.drain()
	}
	return true
}

// delay returns the delay of the next chunk, and counts the faults that affect it. A stream cannot
// lose data, so a loss takes the time of a retransmission.
func (d *stream) delay() time.Duration {
	l, _ := d.pipes.links.get(d.path)
	wait := l.Latency
	if l.Latency > 0 {
		d.pipes.effects.late.Add(1)
	}
	if l.Cut {
		d.pipes.effects.cut.Add(1)
	}
	if !d.pipes.emulateAll {
		return wait
	}
	if l.Delay > 0 {
		d.pipes.effects.delayed.Add(1)
		wait += rand.N(l.Delay)
	}
	if withProbability(l.Loss) {
		d.pipes.effects.lost.Add(1)
		wait += retransmitDelay
	}
	return wait
}

// drain delivers the queued chunks, and returns when there are none. At most one goroutine runs it.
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
		d.buffered -= len(p.data)
		d.notFull.Broadcast()
		d.mu.Unlock()
	}
}

// await blocks until a piece may be delivered. Healing the link releases all pieces immediately.
func (d *stream) await(p chunk) {
	breaks := time.Now().Add(d.pipes.cutTimeout)
	for {
		l, changed := d.pipes.links.get(d.path)
		until := p.due
		if l.Cut {
			until = breaks
		}
		wait := time.Until(until)
		if d.pipes.closed.Load() || l == (world.Link{}) || !l.Cut && wait <= 0 {
			return
		}
		if l.Cut && wait <= 0 {
			abort(d.from)
			wait = cutTimeout // the peer is not notified until the link heals
		}
		select {
		case <-changed:
		case <-time.After(wait):
		}
	}
}

// deliver passes a chunk to the destination. An orderly end closes only this direction, and an
// error resets the connection.
func (d *stream) deliver(p chunk) {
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

// withProbability returns true with a probability of p percent.
func withProbability(p uint64) bool { return p > 0 && rand.Uint64N(100) < p }
