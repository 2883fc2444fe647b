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
	effects *linkCounters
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

func newPipes(links *links, effects *linkCounters, emulateAll bool) *pipes {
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
func (ps *pipes) forward(p path, near, far *net.TCPConn) {
	s := newStream(ps, p, near, far)
	back := newStream(ps, p.reverse(), far, near)
	s.other = back
	back.other = s

	ps.mu.Lock()
	if ps.closed.Load() {
		ps.mu.Unlock()
		s.abort()
		return
	}
	ps.open[s] = struct{}{}
	ps.mu.Unlock()

	var reverse sync.WaitGroup
	reverse.Go(back.run)
	s.run()
	reverse.Wait()

	near.Close()
	far.Close()
	ps.mu.Lock()
	delete(ps.open, s)
	ps.mu.Unlock()
}

// abort resets both connections of a stream.
func (s *stream) abort() {
	abort(s.from)
	abort(s.to)
}

// abort resets a connection.
func abort(c *net.TCPConn) {
	c.SetLinger(0)
	c.Close()
}

// reset resets the connections between a pair of nodes.
func (ps *pipes) reset(p path) {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	for s := range ps.open {
		if s.path == p || s.other.path == p {
			s.abort()
		}
	}
}

// close resets all connections, and wakes the streams that wait for a link.
func (ps *pipes) close() {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	ps.closed.Store(true)
	for s := range ps.open {
		s.abort()
	}
	ps.links.mu.Lock()
	defer ps.links.mu.Unlock()
	ps.links.wake()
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
	// id is random, and selects the share of a link's delay that the stream gets.
	id    uint64
	pipes *pipes
	// path is the link whose faults apply.
	path path
	// from is the connection that the stream reads.
	from *net.TCPConn
	// to is the connection that the stream writes.
	to *net.TCPConn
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

func newStream(ps *pipes, p path, from, to *net.TCPConn) *stream {
	s := &stream{id: rand.Uint64(), pipes: ps, path: p, from: from, to: to, ended: make(chan struct{})}
	s.notFull.L = &s.mu
	return s
}

// run reads until the stream ends, and returns once that end has been forwarded.
func (s *stream) run() {
	buffer := make([]byte, chunkSize)
	for {
		n, err := s.from.Read(buffer)
		if n > 0 && s.losesSegment(n) {
			s.abort()
		} else if n > 0 {
			if forwarded := s.tryForward(buffer[:n]); !forwarded {
				s.add(chunk{data: bytes.Clone(buffer[:n])})
			}
		}
		if err != nil {
			s.add(chunk{end: err})
			<-s.ended
			return
		}
	}
}

// losesSegment counts a chunk of data for the link's interruption, and reports whether that loses the chunk.
func (s *stream) losesSegment(size int) bool {
	l, _ := s.pipes.links.get(s.path)
	if !s.pipes.emulateAll || l.Interruption.Segment == 0 || !s.pipes.links.countSegment(s.path, s.id, size) {
		return false
	}
	portOf := func(c *net.TCPConn) uint16 { return c.RemoteAddr().(*net.TCPAddr).AddrPort().Port() }
	s.pipes.effects.of(s.path).countInterruption(world.Ports{From: portOf(s.from), To: portOf(s.to)})
	return l.Interruption.Reset
}

// tryForward forwards data immediately if the link is healthy and the queue is empty.
//
// It returns false if the caller must queue the data instead.
func (s *stream) tryForward(data []byte) bool {
	s.mu.Lock()
	waits := s.draining || s.closed
	s.mu.Unlock()
	if l, _ := s.pipes.links.get(s.path); waits || l != (world.Link{}) {
		return false
	}
	s.write(data)
	return true
}

// write writes data to the destination. It reports an error to the sender with the link's delay, or
// immediately if the opposite direction has already ended.
func (s *stream) write(data []byte) {
	_, err := s.to.Write(data)
	if err == nil {
		return
	}
	if queued := s.other.add(chunk{end: err}); !queued {
		abort(s.from)
	}
}

// add appends a chunk to the queue. It returns false if the stream has ended.
//
// It blocks while more than bufferedMax bytes are queued, which stops the reads and so makes TCP
// slow down the sender.
func (s *stream) add(c chunk) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	for s.buffered > bufferedMax && !s.closed {
		s.notFull.Wait()
	}
	if s.closed {
		return false
	}
	c.due = time.Now().Add(s.delay())
	s.closed = c.end != nil
	s.queue = append(s.queue, c)
	s.buffered += len(c.data)
	if !s.draining {
		s.draining = true
		go s.drain()
	}
	return true
}

// delay returns the delay of the next chunk, and counts the faults that affect it. A stream cannot
// lose data, so a loss takes the time of a retransmission.
func (s *stream) delay() time.Duration {
	l, _ := s.pipes.links.get(s.path)
	wait := l.Latency
	if l.Latency > 0 {
		s.pipes.effects.of(s.path).late.Add(1)
	}
	if l.Cut {
		s.pipes.effects.of(s.path).cut.Add(1)
	}
	if !s.pipes.emulateAll {
		return wait
	}
	wait += world.TailDelay(l.Slowness, rand.Uint64())
	if l.Delay > 0 {
		s.pipes.effects.of(s.path).delayed.Add(1)
		wait += rand.N(l.ConnectionDelay(s.id))
	}
	if withProbability(l.Loss) {
		s.pipes.effects.of(s.path).lost.Add(1)
		wait += retransmitDelay
	}
	return wait
}

// drain delivers the queued chunks, and returns when there are none. At most one goroutine runs it.
func (s *stream) drain() {
	for {
		s.mu.Lock()
		if len(s.queue) == 0 {
			s.draining = false
			s.mu.Unlock()
			return
		}
		c := s.queue[0]
		s.mu.Unlock()
		s.await(c)
		s.deliver(c)
		s.mu.Lock()
		s.queue = s.queue[1:]
		s.buffered -= len(c.data)
		s.notFull.Broadcast()
		s.mu.Unlock()
	}
}

// await blocks until a chunk may be delivered. Healing the link releases all chunks immediately.
func (s *stream) await(c chunk) {
	resetAt := time.Now().Add(s.pipes.cutTimeout)
	for {
		l, changed := s.pipes.links.get(s.path)
		if s.pipes.links.isInterrupted(s.path, s.id) && !l.Interruption.Reset && !s.pipes.closed.Load() {
			<-changed
			continue
		}
		until := c.due
		if l.Cut {
			until = resetAt
		}
		wait := time.Until(until)
		healthy := l == world.Link{}
		due := !l.Cut && wait <= 0
		if healthy || due || s.pipes.closed.Load() {
			return
		}
		if l.Cut && wait <= 0 {
			abort(s.from)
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
func (s *stream) deliver(c chunk) {
	switch {
	case c.end == nil:
		s.write(c.data)
		return
	case errors.Is(c.end, io.EOF):
		s.to.CloseWrite()
	default:
		abort(s.to)
	}
	close(s.ended)
}

// withProbability returns true with a probability of p percent.
func withProbability(p uint64) bool { return p > 0 && rand.Uint64N(100) < p }
