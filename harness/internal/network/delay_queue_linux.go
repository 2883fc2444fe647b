package network

import (
	"bytes"
	"sync"
	"time"

	"ordeal/world/heap"
)

// delayQueue holds packets until they are due.
type delayQueue struct {
	send func([]byte)
	// start is the origin of all due times.
	start time.Time

	mu     sync.Mutex
	queue  heap.Heap[time.Duration, packet]
	last   map[path]time.Duration // due time of the last in-order packet of each link
	seq    uint64
	timer  *time.Timer
	closed bool
}

type packet struct {
	path path
	data []byte
}

func newDelayQueue(send func([]byte)) *delayQueue {
	w := &delayQueue{send: send, start: time.Now(), last: make(map[path]time.Duration)}
	w.timer = time.AfterFunc(time.Hour, w.wake)
	return w
}

// add sends a packet after the delay, in order with earlier packets. If reorder is set, some later
// packets overtake it. add returns false if the queue is full.
func (w *delayQueue) add(p path, data []byte, delay time.Duration, overtaken bool) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	now := time.Since(w.start)
	due := max(now+delay, w.last[p])
	if overtaken {
		due += overtakeBy
	} else {
		w.last[p] = due
	}
	if due <= now {
		w.send(data)
		return true
	}
	if len(w.queue) >= inFlightMax || w.closed {
		return false
	}
	w.seq++
	w.queue.Push(due, w.seq, packet{p, bytes.Clone(data)})
	w.timer.Reset(w.queue[0].Key - now)
	return true
}

// flush sends a link's queued packets. It is called when the link changes, because later packets
// may take another route.
func (w *delayQueue) flush(p path) {
	w.mu.Lock()
	defer w.mu.Unlock()
	all := w.queue
	w.queue = nil
	for len(all) > 0 {
		next := all[0]
		if all.Pop().path == p {
			w.send(next.Value.data)
		} else {
			w.queue = append(w.queue, next) // a sorted slice is a valid heap
		}
	}
	delete(w.last, p)
}

func (w *delayQueue) wake() {
	w.mu.Lock()
	defer w.mu.Unlock()
	now := time.Since(w.start)
	for len(w.queue) > 0 && w.queue[0].Key <= now {
		w.send(w.queue.Pop().data)
	}
	if len(w.queue) > 0 && !w.closed {
		w.timer.Reset(w.queue[0].Key - now)
	}
}

func (w *delayQueue) close() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.closed = true
	w.timer.Stop()
}
