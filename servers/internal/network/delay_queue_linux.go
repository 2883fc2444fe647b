package network

import (
	"bytes"
	"encoding/binary"
	"maps"
	"sync"
	"syscall"
	"time"

	"ordeal/internal/heap"
)

const (
	// reorderDelay is the extra delay of a reordered packet.
	reorderDelay = 3 * time.Millisecond
	// inFlightMax bounds the number of queued packets. Further packets are dropped, as in a router.
	inFlightMax = 1 << 14
)

// delayQueue holds packets until they are due.
type delayQueue struct {
	// send delivers a packet. It is called with mu held, which keeps packets in order.
	send func([]byte)
	// start is the origin of all due times.
	start time.Time

	// mu guards the fields below.
	mu sync.Mutex
	// queue is ordered by due time, and then by seq.
	queue heap.Heap[time.Duration, packet]
	// last holds the due time of the last in-order packet of each flow, until its link changes.
	last map[flow]time.Duration
	// seq counts the packets that have been queued.
	seq uint64
	// timer calls wake when the first packet is due.
	timer *time.Timer
	// closed makes add reject packets that are not yet due.
	closed bool
}

// flow identifies one direction of a connection.
type flow struct {
	path path
	// ports is the result of portsOf.
	ports uint64
}

// portsOf returns the source and destination ports of a frame with TCP over IPv4, as one number. It
// returns 0 for other protocols, which have no connections.
func portsOf(frame []byte) uint64 {
	if len(frame) < tcpOffset+4 || frame[ipOffset+ipProtocol] != syscall.IPPROTO_TCP {
		return 0
	}
	return uint64(binary.BigEndian.Uint32(frame[tcpOffset:]))
}

// packet is a queued frame. It owns data.
type packet struct {
	path path
	data []byte
}

// newDelayQueue returns an empty queue. The caller must close it.
func newDelayQueue(send func([]byte)) *delayQueue {
	q := &delayQueue{send: send, start: time.Now(), last: make(map[flow]time.Duration)}
	q.timer = time.AfterFunc(time.Hour, q.wake) // any delay will do, because add resets the timer
	return q
}

// add sends a packet after the delay, in order with those of its flow. If reorder is set, some
// later packets overtake it. add returns false if the queue is full.
func (q *delayQueue) add(p path, data []byte, delay time.Duration, reorder bool) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	now := time.Since(q.start)
	f := flow{path: p, ports: portsOf(data)}
	due := max(now+delay, q.last[f])
	if reorder {
		// last stays unchanged, so later packets do not wait for this one.
		due += reorderDelay
	} else {
		q.last[f] = due
	}
	if due <= now {
		q.send(data)
		return true
	}
	if len(q.queue) >= inFlightMax || q.closed {
		return false
	}
	q.seq++
	q.queue.Push(due, q.seq, packet{path: p, data: bytes.Clone(data)})
	q.timer.Reset(q.queue[0].Key - now)
	return true
}

// flush sends a link's queued packets. It is called when the link changes, because later packets
// may take another route. The connections for whose ports isHeld returns true keep their packets.
func (q *delayQueue) flush(p path, isHeld func(ports uint64) bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	all := q.queue
	q.queue = nil
	for len(all) > 0 {
		next := all[0]
		all.Pop()
		if next.Value.path == p && !isHeld(portsOf(next.Value.data)) {
			q.send(next.Value.data)
		} else {
			q.queue = append(q.queue, next) // a sorted slice is a valid heap
		}
	}
	maps.DeleteFunc(q.last, func(f flow, _ time.Duration) bool { return f.path == p })
}

// wake sends the packets that are due, and sets the timer for the next one.
func (q *delayQueue) wake() {
	q.mu.Lock()
	defer q.mu.Unlock()
	now := time.Since(q.start)
	for len(q.queue) > 0 && q.queue[0].Key <= now {
		next := q.queue.Pop()
		q.send(next.data)
	}
	if len(q.queue) > 0 && !q.closed {
		q.timer.Reset(q.queue[0].Key - now)
	}
}

// close stops the timer. Queued packets are lost.
func (q *delayQueue) close() {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.closed = true
	q.timer.Stop()
}
