package real

import "sync"

// sized is an item of a queue. size returns the number of bytes that count against the queue's
// bound.
type sized interface{ size() int }

// queue is a bounded queue between many senders and the goroutine that writes to a socket or syncs
// a disk. Senders never block, and items that do not fit are rejected: a network may lose messages
// but must not stall the sending actor.
type queue[T sized] struct {
	itemsMax int
	bytesMax int
	// notify holds one token while the queue may be non-empty.
	notify chan struct{}

	// mu guards items and bytes.
	mu    sync.Mutex
	items []T
	// bytes is the total size of items.
	bytes int
}

func newQueue[T sized](itemsMax, bytesMax int) *queue[T] {
	return &queue[T]{itemsMax: itemsMax, bytesMax: bytesMax, notify: make(chan struct{}, 1)}
}

// put appends an item, wakes the consumer, and reports whether the item fit.
func (q *queue[T]) put(item T) bool {
	_, fits := q.add(item)
	if fits {
		wake(q.notify)
	}
	return fits
}

// add is like put, but does not wake the consumer, and also returns the size of all items. An empty
// queue accepts an item of any size, which could otherwise never be sent.
func (q *queue[T]) add(item T) (bytes int, fits bool) {
	n := item.size()
	q.mu.Lock()
	defer q.mu.Unlock()
	fits = len(q.items) == 0 || (len(q.items) < q.itemsMax && q.bytes+n <= q.bytesMax)
	if fits {
		q.items = append(q.items, item)
		q.bytes += n
	}
	return q.bytes, fits
}

func (q *queue[T]) isEmpty() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return len(q.items) == 0
}

// takeAll removes and returns all items. The queue reuses the memory of buf.
func (q *queue[T]) takeAll(buf []T) []T {
	clear(buf)
	q.mu.Lock()
	defer q.mu.Unlock()
	out := q.items
	q.items = buf[:0]
	q.bytes = 0
	return out
}

// drain passes the queued items to handle, in non-empty batches, until done is closed. handle must
// not retain a batch.
func (q *queue[T]) drain(done <-chan struct{}, handle func(batch []T)) {
	var batch []T
	for {
		select {
		case <-done:
			return
		case <-q.notify:
		}
		batch = q.takeAll(batch)
		if len(batch) > 0 {
			handle(batch)
		}
	}
}

// wake sends a token on a channel of capacity 1, unless it already holds one.
func wake(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
