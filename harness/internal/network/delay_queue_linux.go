package network

import (
	"bytes"
	"container/heap"
	"sync"
	"time"
)

// delayQueue holds packets until they are due.
type delayQueue struct {
	send func([]byte)

	mu     sync.Mutex
	queue  packets
	last   map[path]time.Time // when the last packet of a link is due that keeps the order
	seq    uint64
	timer  *time.Timer
	closed bool
}

type packet struct {
	path path
	due  time.Time
	seq  uint64
	data []byte
}

func newWaiting(send func([]byte)) *delayQueue {
	w := &delayQueue{send: send, last: make(map[path]time.Time)}
	w.timer = time.AfterFunc(time.Hour, w.wake)
	return w
}

// add sends a packet after the delay and behind those before it, or, if it is to be overtaken, behind some later ones. It
// returns false if too many wait.
func (w *delayQueue) add(p path, data []byte, delay time.Duration, overtaken bool) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	now := time.Now()
	due := now.Add(delay)
	if last := w.last[p]; due.Before(last) {
		due = last
	}
	if overtaken {
		due = due.Add(overtakeBy)
	} else {
		w.last[p] = due
	}
	if !due.After(now) {
		w.send(data)
		return true
	}
	if len(w.queue) >= underWayMax || w.closed {
		return false
	}
	w.seq++
	heap.Push(&w.queue, packet{p, due, w.seq, bytes.Clone(data)})
	w.timer.Reset(w.queue[0].due.Sub(now))
	return true
}

// flush sends what waits for a link, before the link changes and later packets take another way.
func (w *delayQueue) flush(p path) {
	w.mu.Lock()
	defer w.mu.Unlock()
	var rest packets
	for len(w.queue) > 0 {
		if next := heap.Pop(&w.queue).(packet); next.path == p {
			w.send(next.data)
		} else {
			rest = append(rest, next) // sorted, and so a heap
		}
	}
	w.queue = rest
	delete(w.last, p)
}

func (w *delayQueue) wake() {
	w.mu.Lock()
	defer w.mu.Unlock()
	now := time.Now()
	for len(w.queue) > 0 && !w.queue[0].due.After(now) {
		w.send(heap.Pop(&w.queue).(packet).data)
	}
	if len(w.queue) > 0 && !w.closed {
		w.timer.Reset(w.queue[0].due.Sub(now))
	}
}

func (w *delayQueue) close() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.closed = true
	w.timer.Stop()
}

// packets is a heap: what is due first is at its top, and of two at the same time the one that came first.
type packets []packet

func (q packets) Len() int { return len(q) }
func (q packets) Less(i, j int) bool {
	return q[i].due.Before(q[j].due) || q[i].due.Equal(q[j].due) && q[i].seq < q[j].seq
}
func (q packets) Swap(i, j int) { q[i], q[j] = q[j], q[i] }
func (q *packets) Push(p any)   { *q = append(*q, p.(packet)) }
func (q *packets) Pop() any {
	old := *q
	last := old[len(old)-1]
	*q = old[:len(old)-1]
	return last
}
