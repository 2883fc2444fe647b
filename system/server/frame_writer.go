package server

import (
	"context"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"ordeal/internal/framing"
	"ordeal/internal/kv/multiplex"
	"ordeal/internal/kv/proto/wire"
	"ordeal/system/tikvrpc"
	"ordeal/world/real"
)

const (
	// turnWriteBytesMax is the size of the responses up to which a turn encodes and writes them itself.
	turnWriteBytesMax = 64 << 10
	// welcomeInterval is the interval at which a connection repeats its welcome.
	welcomeInterval = 3 * time.Second
)

// frameBuffers holds the buffers for encoding frames, which an idle connection does not need.
var frameBuffers = sync.Pool{New: func() any { return new([]byte) }}

// frameWriter writes the responses of a connection of frames.
type frameWriter struct {
	conn      *conn
	responses responseQueue
	// batch is that of the connection's reader.
	batch *real.Batch
	// notify wakes run.
	notify signal
	// isFlushDue is set from a response until the flush that follows it.
	isFlushDue atomic.Bool

	// mu is held during a write, and guards the following fields.
	mu sync.Mutex
	// taken holds the responses that have left the queue, but have yet to be encoded.
	taken []tikvrpc.BatchResponse
	// unsent holds their calls, after those whose responses are in the socket's backlog.
	unsent []*call
}

func newFrameWriter(c *conn) *frameWriter {
	w := &frameWriter{conn: c, notify: make(signal, 1)}
	flush := w.flush
	w.responses.onQueued = func() {
		if !w.isFlushDue.Swap(true) {
			w.batch.AfterReplies(flush)
		}
	}
	return w
}

// take moves the queued responses to w.taken, and returns the size of all frames there.
func (w *frameWriter) take() (size int) {
	var calls []*call
	w.taken, calls = w.responses.take(w.taken)
	w.unsent = append(w.unsent, calls...)
	for _, r := range w.taken {
		size += framing.HeaderBytes + wire.Size(r.Response)
	}
	return size
}

// flush writes the queued responses if they are small and that needs no waiting, and otherwise leaves them to run.
func (w *frameWriter) flush(isBusy bool) {
	w.isFlushDue.Store(false)
	if isBusy || !w.mu.TryLock() {
		w.notify.Notify()
		return
	}
	defer w.mu.Unlock()
	if len(w.unsent) > 0 || w.take() > turnWriteBytesMax {
		w.notify.Notify()
		return
	}
	w.conn.socket.MustNotWait.Store(true)
	err := w.writeTaken()
	w.conn.socket.MustNotWait.Store(false)
	if err != nil || w.conn.socket.HasBacklog() {
		w.notify.Notify()
		return
	}
	w.release(len(w.unsent))
}

// release releases the first calls of w.unsent.
func (w *frameWriter) release(n int) {
	for _, c := range w.unsent[:n] {
		c.release()
	}
	clear(w.unsent[:n])
	w.unsent = w.unsent[n:]
	w.responses.end(n)
}

// run performs the writes that are large or may block, until one fails or ctx ends.
func (w *frameWriter) run(ctx context.Context) {
	defer func() {
		w.responses.close()
		w.mu.Lock()
		defer w.mu.Unlock()
		w.release(len(w.unsent))
		w.taken = nil
	}()
	welcome := time.NewTicker(welcomeInterval)
	defer welcome.Stop()
	for err := w.announce(framing.Welcome); err == nil; {
		select {
		case <-w.notify:
			err = w.writeQueued()
		case <-welcome.C:
			err = w.announce(framing.Welcome)
		case <-ctx.Done():
			return
		}
	}
}

// announce writes a frame without a payload.
func (w *frameWriter) announce(kind framing.Kind) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.watch(func() error {
		_, err := w.conn.Write(framing.Header{Kind: kind}.Append(nil))
		return err
	})
}

// watch performs a write that may block as a transfer.
func (w *frameWriter) watch(write func() error) error {
	t := &transfer{direction: sending}
	w.conn.budget.transfers.begin(t)
	defer w.conn.budget.transfers.end(t)
	return write()
}

// writeQueued writes the socket's backlog and the queued responses.
func (w *frameWriter) writeQueued() error {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.take()
	return w.watch(func() error {
		if _, err := w.conn.socket.Write(nil); err != nil {
			return err
		}
		w.release(len(w.unsent) - len(w.taken))
		// The memory of each part returns before the next one is encoded.
		for rest := w.taken; len(rest) > 0; {
			n, _ := tikvrpc.NextBatch(rest)
			w.taken, rest = rest[:n], rest[n:]
			if err := w.writeTaken(); err != nil {
				return err
			}
			w.release(n)
		}
		return nil
	})
}

// writeTaken encodes, writes and removes the responses in w.taken. It writes large values from where they are.
func (w *frameWriter) writeTaken() (err error) {
	var parts net.Buffers
	buffer := frameBuffers.Get().(*[]byte)
	defer frameBuffers.Put(buffer)
	encoded := (*buffer)[:0]
	for _, r := range w.taken {
		encoded = multiplex.Header(framing.Reply, r.ID, r.Response).Append(encoded)
		encoded = wire.AppendAround(encoded, r.Response, func(before, value []byte) []byte {
			parts = append(parts, before, value)
			return before[len(before):]
		})
	}
	clear(w.taken)
	w.taken = w.taken[:0]
	for _, part := range append(parts, encoded) {
		if err == nil && len(part) > 0 {
			_, err = w.conn.Write(part)
		}
	}
	if len(parts) == 0 && cap(encoded) <= mediumResponseBytes {
		*buffer = encoded
	}
	return err
}
