package real

import "sync"

// outgoing is a queued frame and the call that waits for its reply, if any.
type outgoing struct {
	frame frame
	call  *call
}

// sendQueue is a bounded queue between many senders and the goroutine that writes to a socket.
// Senders never block, and frames that do not fit are rejected: a network may lose messages but
// must not stall the sending actor.
type sendQueue struct {
	framesMax int
	bytesMax  int
	// notify holds one token while the queue may be non-empty.
	notify chan struct{}

	mu     sync.Mutex
	frames []outgoing
	bytes  int
}

func newSendQueue(framesMax, bytesMax int) *sendQueue {
	return &sendQueue{framesMax: framesMax, bytesMax: bytesMax, notify: make(chan struct{}, 1)}
}

// put appends o and reports whether it fit. An empty queue accepts a frame of any size, which could
// otherwise never be sent.
func (q *sendQueue) put(o outgoing) bool {
	n := o.frame.size()
	q.mu.Lock()
	fits := len(q.frames) == 0 || (len(q.frames) < q.framesMax && q.bytes+n <= q.bytesMax)
	if fits {
		q.frames = append(q.frames, o)
		q.bytes += n
	}
	q.mu.Unlock()
	if fits {
		wake(q.notify)
	}
	return fits
}

// takeAll removes and returns all frames. The queue reuses the memory of buf.
func (q *sendQueue) takeAll(buf []outgoing) []outgoing {
	clear(buf)
	q.mu.Lock()
	defer q.mu.Unlock()
	out := q.frames
	q.frames, q.bytes = buf[:0], 0
	return out
}

// wake sends a token on a channel of capacity 1, unless it already holds one.
func wake(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
