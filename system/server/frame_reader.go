package server

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"sync"
	"time"

	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/peer"
	"google.golang.org/protobuf/proto"

	"ordeal/internal/framing"
	"ordeal/internal/kv/multiplex"
	"ordeal/internal/kv/proto/pdpb"
	"ordeal/internal/secure"
)

// Through gRPC, a call passes five goroutines of the server. On a connection of frames, the goroutine that
// reads a request runs the actor's turn, and the turn that produces a small response writes it. Package
// multiplex describes the protocol.

const (
	// frameBufferBytes is the size of a connection's read buffer.
	frameBufferBytes = 16 << 10
	// lingerTime is how long a stopping store waits for a client to close its connection. Closing it first
	// could discard responses that the client has yet to read.
	lingerTime = time.Second
)

// frameServer serves the connections of frames.
type frameServer struct {
	cfg Config
	// handlerFor returns the handler for the calls of a client.
	handlerFor func(client context.Context) handler
	// stopping is closed when no further call may start, and stopped ends when all connections must.
	stopping <-chan struct{}
	stopped  context.Context
	// open is held for reading by each connection, so that locking it waits for them.
	open sync.RWMutex
}

// serve serves a connection until it ends. It closes the connection without a welcome if the client may not
// even read. That client then learns the reason through gRPC.
func (s *frameServer) serve(c *conn) {
	defer c.Close()
	if !s.open.TryRLock() {
		return
	}
	defer s.open.RUnlock()
	ctx, cancel := context.WithCancel(s.stopped)
	defer cancel()
	context.AfterFunc(ctx, func() { c.socket.Close() })
	if c.state != nil {
		ctx = peer.NewContext(ctx, &peer.Peer{AuthInfo: credentials.TLSInfo{State: *c.state}})
	}
	_ = c.SetDeadline(time.Now().Add(protocolDetectTimeout)) // after an error, the read fails too
	hello, err := readBytes(c, len(multiplex.Hello))
	_ = c.SetDeadline(time.Time{})
	if err != nil || string(hello) != multiplex.Hello || authorize(ctx, secure.Read) != nil {
		return
	}
	if !c.budget.tryHold(frameBufferBytes + streamBytes) {
		return
	}
	defer c.budget.unhold(frameBufferBytes + streamBytes)
	c.protect()

	w := newFrameWriter(c)
	defer w.responses.close()
	r := &frameReader{
		dispatcher: newDispatcher(s.cfg, &w.responses, s.handlerFor(ctx)),
		in:         bufio.NewReaderSize(c, frameBufferBytes),
		conn:       c.budget,
		isStore:    s.cfg.IsStore,
	}
	w.batch = r.batch
	go func() {
		w.run(ctx)
		cancel()
	}()
	go func() {
		_ = r.run(ctx) // the client cannot be told the reason
		cancel()
	}()

	select {
	case <-ctx.Done():
	case <-s.stopping:
		if w.responses.drain(ctx) && s.cfg.IsStore {
			w.announce(framing.Refuse)
			make(signal).Wait(ctx, lingerTime)
		}
	}
}

// wait returns once no connection is open.
func (s *frameServer) wait() {
	s.open.Lock()
	defer s.open.Unlock()
}

// frameReader starts the calls of one connection.
type frameReader struct {
	*dispatcher
	in      *bufio.Reader
	conn    *connBudget
	isStore bool
}

// run starts calls until the connection fails, or violates the protocol.
func (r *frameReader) run(ctx context.Context) error {
	defer r.batch.End()
	for {
		h, req, err := r.next()
		if err != nil {
			return err
		}
		var payload io.Reader = r.in
		if h.Bytes > streamWindowBytes {
			payload = &watchedReader{Reader: r.in, transfers: &r.conn.transfers}
		}
		memory, encoded, err := r.conn.readCall(ctx, payload, h.Bytes, r.pause())
		if err != nil {
			return err
		}
		if err := r.start(&batchedCall{memory: memory, id: h.Call, hasID: true}, encoded, req); err != nil {
			return err
		}
	}
}

// next reads the header of the next request, and returns an empty message for its payload. It ends the batch
// unless all of the request has arrived.
func (r *frameReader) next() (h framing.Header, req proto.Message, err error) {
	if r.in.Buffered() < framing.HeaderBytes {
		r.batch.End()
	}
	sizeMax := pdMessageBytesMax
	if r.isStore {
		sizeMax = messageBytesMax
	}
	if h, err = framing.ReadHeader(r.in, sizeMax); err != nil {
		return h, nil, err
	}
	if r.in.Buffered() < h.Bytes {
		r.batch.End()
	}
	req, err = multiplex.NewContent(h)
	if _, isForPD := req.(*pdpb.TsoRequest); err == nil && (h.Kind != framing.Request || isForPD == r.isStore) {
		err = fmt.Errorf("%w: this node does not serve %T", framing.ErrMalformed, req)
	}
	return h, req, err
}

// watchedReader reads a large request as a transfer.
type watchedReader struct {
	io.Reader
	transfers *transfers
	transfer  transfer
}

// Read implements io.Reader.
func (r *watchedReader) Read(b []byte) (int, error) {
	r.transfers.begin(&r.transfer)
	defer r.transfers.end(&r.transfer)
	return io.ReadFull(r.Reader, b)
}
