package real

import (
	"bufio"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"ordeal/internal/framing"
	"ordeal/internal/socket"
	"ordeal/world"
	"ordeal/world/pacing"
)

const (
	// dialTimeout bounds the TCP connect, but not the handshake.
	dialTimeout = 2 * time.Second
	// backoffMin is the backoff after the first failed dial. It doubles with each further failure.
	// During the backoff, messages are dropped and calls are refused immediately.
	backoffMin = 5 * time.Millisecond
	// backoffMax is the longest backoff.
	backoffMax = 250 * time.Millisecond
	// linkFramesMax bounds the number of frames in the send queue of one connection.
	linkFramesMax = 4096
	// linkBytesMax bounds their total size.
	linkBytesMax = 64 << 20
)

// linkSet holds one node's outgoing connections. They send messages and requests, and receive
// replies.
type linkSet struct {
	w    *World
	from world.NodeID
	// ctx is canceled by close, which ends all dials and connections of the set.
	ctx    context.Context
	cancel context.CancelFunc
	// wg counts the writers and readers of the links.
	wg sync.WaitGroup

	// mu guards links. A link is never removed.
	mu    sync.Mutex
	links map[world.NodeID]*link
}

func newLinkSet(w *World, from world.NodeID) *linkSet {
	s := &linkSet{w: w, from: from, links: make(map[world.NodeID]*link)}
	s.ctx, s.cancel = context.WithCancel(context.Background())
	return s
}

// linkTo returns the link to a node. The link dials when it first has something to send.
func (s *linkSet) linkTo(id world.NodeID) *link {
	s.mu.Lock()
	defer s.mu.Unlock()
	l, ok := s.links[id]
	if !ok {
		l = &link{
			set:     s,
			to:      id,
			pending: make(map[uint32]*call),
			q:       newQueue[outgoing](linkFramesMax, linkBytesMax),
		}
		s.links[id] = l
		if s.ctx.Err() == nil {
			s.wg.Go(l.run)
		}
	}
	return l
}

// existing returns the link to a node, or nil if nothing was ever sent to it.
func (s *linkSet) existing(id world.NodeID) *link {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.links[id]
}

// close closes all links and waits for their goroutines.
func (s *linkSet) close() {
	// Cancel under the lock, so that no link starts between the cancellation and the wait.
	s.mu.Lock()
	s.cancel()
	s.mu.Unlock()
	s.wg.Wait()
}

// link connects one node to another, over one connection at a time.
//
// When the connection fails, the error of each call depends on the call's state. A call that is
// still in the send queue has not left this process, and fails with ErrRefused. A call in the
// pending map may have been written, and fails with ErrReset. Any other call has completed or was
// abandoned by its caller.
type link struct {
	set *linkSet
	to  world.NodeID
	// q holds the frames that run has yet to write.
	q      *queue[outgoing]
	pacing pacing.Link
	// isGreeted is set when the peer has opened a connection to this node, which ends a backoff. A
	// restarted node would otherwise miss messages that it receives in a simulated world.
	isGreeted atomic.Bool

	// writing is held while frames are taken from q and written. It guards the next four fields.
	writing sync.Mutex
	// batch is the buffer for those frames.
	batch []outgoing
	// backoff is the current backoff, or 0 if the last dial succeeded.
	backoff time.Duration
	// retryAt is the earliest time of the next dial.
	retryAt time.Time
	// handshakeCloses counts consecutive handshakes that the peer has closed.
	handshakeCloses int

	// mu guards the following fields. It is never held during I/O.
	mu sync.Mutex
	// conn is the current connection, or nil.
	conn *linkConn
	// pending holds the calls that may have been written to conn, by ID. The goroutine that removes
	// a call is the only one that may complete it.
	pending    map[uint32]*call
	lastCallID uint32
}

// linkConn is an established connection of a link.
type linkConn struct {
	// c is socket, or encrypts it.
	c      net.Conn
	socket *socket.Conn
	r      *bufio.Reader
	w      *bufio.Writer
	// addr is the address that was dialed.
	addr string
	// cluster is the cluster ID that was sent in the hello.
	cluster uint64
}

// outgoing is a queued frame and the call that waits for its reply, if any.
type outgoing struct {
	frame frame
	call  *call
}

func (o outgoing) size() int { return o.frame.size() }

// call is an outstanding request and the destination of its result.
type call struct {
	// done has capacity 1, so that completing a call never blocks.
	done chan callResult
	// callback, if not nil, receives the result instead of done. Only local calls use it.
	callback func(reply any, err error)
	// id is 0 while the call is queued. Like abandoned, it is guarded by the mutex of the link or
	// of localCalls.
	id uint32
	// abandoned is set once the caller has stopped waiting.
	abandoned bool
	// deadline is the deadline of a local call.
	deadline world.Time
}

// callResult is the outcome of a call: a reply or an error.
type callResult struct {
	reply []byte
	// message replaces reply in a call by World.Start.
	message any
	err     error
}

// run dials, and performs the writes that may block, until the link set is closed.
func (l *link) run() {
	defer l.closeConn(nil)
	for {
		select {
		case <-l.set.ctx.Done():
			return
		case <-l.q.notify:
		}
		l.writing.Lock()
		if c := l.currentConn(); c != nil {
			if _, err := c.socket.Write(nil); err != nil { // the backlog
				l.closeConn(c)
			}
		}
		if !l.q.isEmpty() {
			l.writeQueued(l.connect())
		}
		l.writing.Unlock()
	}
}

// writeQueued writes the queued frames to c. It refuses them instead if err is not nil. The caller must
// hold l.writing.
func (l *link) writeQueued(c *linkConn, err error) {
	l.batch = l.q.takeAll(l.batch)
	sent := 0
	if err == nil {
		sent, err = l.write(c, l.batch)
	}
	if err != nil {
		l.refuse(l.batch[sent:], err)
	}
}

// write sends a batch and returns the number of frames handed to the connection. The rest were
// definitely not sent.
func (l *link) write(c *linkConn, batch []outgoing) (sent int, err error) {
	for i := range batch {
		o := &batch[i]
		if o.call != nil {
			skip, err := l.markPending(c, o)
			if err != nil {
				return i, err
			}
			if skip {
				continue
			}
		}
		if err := writeFrame(c.w, &o.frame); err != nil {
			l.closeConn(c)
			return i + 1, err
		}
	}
	if err := c.w.Flush(); err != nil {
		// The frames may have been sent, so their calls are reset rather than refused.
		l.closeConn(c)
	}
	return len(batch), nil
}

// markPending adds a call to l.pending, because the call may be delivered from now on. skip is true
// if the caller has abandoned the call.
func (l *link) markPending(c *linkConn, o *outgoing) (skip bool, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.conn != c {
		return false, fmt.Errorf("the connection to node %d broke before the request was sent", l.to)
	}
	if o.call.abandoned {
		return true, nil
	}
	l.lastCallID = nextFreeID(l.lastCallID, l.pending)
	o.call.id = l.lastCallID
	o.frame.call = uint64(l.lastCallID)
	l.pending[l.lastCallID] = o.call
	return false, nil
}

// abandon removes a call that its caller has abandoned.
func (l *link) abandon(c *call) {
	l.mu.Lock()
	defer l.mu.Unlock()
	c.abandoned = true
	if l.pending[c.id] == c {
		delete(l.pending, c.id)
	}
}

// refuse fails the calls and drops the messages in a batch of unsent frames.
func (l *link) refuse(batch []outgoing, err error) {
	for i := range batch {
		if c := batch[i].call; c != nil {
			l.set.w.refused.Add(1)
			c.done <- callResult{err: fmt.Errorf("%w: %w", world.ErrRefused, err)}
		} else {
			l.set.w.dropped.Add(1)
		}
	}
}

// closeConn closes connection c, or the current connection if c is nil, and resets the calls sent
// on it. It does nothing if c was replaced already, so the reader and the writer may both call it.
func (l *link) closeConn(c *linkConn) {
	l.mu.Lock()
	if l.conn == nil || (c != nil && l.conn != c) {
		l.mu.Unlock()
		return
	}
	c = l.conn
	l.conn = nil
	calls := l.pending
	l.pending = make(map[uint32]*call)
	l.mu.Unlock()
	c.c.Close()
	for _, p := range calls {
		p.done <- callResult{err: world.ErrReset}
	}
}

// currentConn returns the connection, or nil if there is none or it is outdated. A link redials to
// announce this node's new cluster ID, or to follow the peer's move.
func (l *link) currentConn() *linkConn {
	l.mu.Lock()
	c := l.conn
	l.mu.Unlock()
	if c != nil && c.cluster == l.set.w.clusterID.Load() && c.addr == l.set.w.Addr(l.to) {
		return c
	}
	return nil
}

// connect returns the current connection, or dials a new one unless the link is backing off.
func (l *link) connect() (*linkConn, error) {
	if c := l.currentConn(); c != nil {
		return c, nil
	}
	l.closeConn(nil)
	now := time.Now()
	if !l.isGreeted.Swap(false) && now.Before(l.retryAt) {
		return nil, fmt.Errorf("node %d is unreachable; backing off", l.to)
	}
	c, err := l.dial()
	if err != nil {
		l.backoff = min(max(2*l.backoff, backoffMin), backoffMax)
		// Jitter keeps all links from dialing a restarted node at the same time.
		l.retryAt = time.Now().Add(l.backoff/2 + rand.N(l.backoff/2))
		return nil, err
	}
	l.backoff = 0
	l.handshakeCloses = 0
	l.mu.Lock()
	l.conn = c
	l.mu.Unlock()
	l.set.wg.Go(func() { l.read(c) })
	return c, nil
}

// dial connects and performs the handshake. If it fails, no message or request has been sent.
func (l *link) dial() (*linkConn, error) {
	addr := l.set.w.Addr(l.to)
	if addr == "" {
		return nil, fmt.Errorf("node %d has no address", l.to)
	}
	conn, err := l.openConn(addr)
	if err != nil {
		return nil, err
	}
	if err := l.handshake(conn, false /* probe */); err != nil {
		conn.c.Close()
		return nil, fmt.Errorf("handshake with node %d at %s: %w", l.to, addr, l.explainHandshakeError(addr, err))
	}
	return conn, nil
}

// acceptsOldProtocol reports whether the node at addr responds to a hello of the old protocol. Such
// a node closes the connection without an explanation at any other hello.
func (l *link) acceptsOldProtocol(addr string) bool {
	conn, err := l.openConn(addr)
	if err != nil {
		return false
	}
	defer conn.c.Close()
	err = l.handshake(conn, true /* probe */)
	return err == nil || errors.As(err, new(otherClusterError))
}

// openConn connects to addr and sends nothing.
func (l *link) openConn(addr string) (*linkConn, error) {
	d := net.Dialer{Timeout: dialTimeout}
	c, err := d.DialContext(l.set.ctx, "tcp", addr)
	if err != nil {
		return nil, fmt.Errorf("dial node %d: %w", l.to, err)
	}
	s := newSocket(c)
	c = s
	if dial := l.set.w.cfg.Dial; dial != nil {
		config := dial()
		config.ServerName, _, _ = net.SplitHostPort(addr) // cannot fail, since the dial succeeded
		c = tls.Client(c, config)
	}
	return &linkConn{
		c:      c,
		socket: s,
		r:      bufio.NewReaderSize(c, replyBuffer),
		w:      bufio.NewWriterSize(c, socketBuffer),
		addr:   addr,
	}, nil
}

// handshake sends a hello, of the old protocol if probe is set, and waits for the welcome.
func (l *link) handshake(conn *linkConn, probe bool) error {
	stop := context.AfterFunc(l.set.ctx, func() { conn.c.Close() })
	defer stop()

	conn.cluster = l.set.w.clusterID.Load()
	first := hello{from: l.set.from, to: l.to, cluster: conn.cluster, old: probe, probe: probe}.frame()
	deadline := time.Now().Add(handshakeTimeout)
	if err := conn.c.SetDeadline(deadline); err != nil {
		return err
	}
	if err := writeFrame(conn.w, first); err != nil {
		return err
	}
	if err := conn.w.Flush(); err != nil {
		return err
	}

	f, err := readFrame(conn.r, framing.HeaderBytes)
	if err != nil {
		return err
	}
	if f.kind == framing.OtherCluster {
		return otherClusterError(f.call)
	}
	if f.kind != framing.Welcome {
		return fmt.Errorf("%w: got frame kind %d, want a welcome frame", framing.ErrMalformed, f.kind)
	}
	return conn.c.SetDeadline(time.Time{})
}

// read completes calls with their replies until the connection fails.
func (l *link) read(c *linkConn) {
	defer l.closeConn(c)
	stop := context.AfterFunc(l.set.ctx, func() { c.c.Close() })
	defer stop()
	for {
		f, err := readFrame(c.r, l.set.w.cfg.FrameBytesMax)
		if err != nil || (f.kind != framing.Reply && f.kind != framing.Refuse) {
			return
		}
		if l.set.w.isCut(l.to, l.set.from) {
			continue
		}
		l.mu.Lock()
		p := l.pending[uint32(f.call)]
		delete(l.pending, uint32(f.call))
		l.mu.Unlock()
		switch {
		case p == nil:
			// The caller has abandoned the call.
		case f.kind == framing.Refuse:
			p.done <- callResult{err: world.ErrRefused}
		default:
			p.done <- callResult{reply: f.payload}
		}
	}
}
