package server

import "sync"

// messageBuffers holds the buffers of large messages that gRPC has written. Allocating one would cost more
// than its transfer.
var messageBuffers sync.Pool

// pooledBytesMin is the size from which buffers are reused.
const pooledBytesMin = 16 << 10

// newMessageBuffer returns an empty buffer for stream.send. It has at most twice the given capacity, since
// the budget covers only the message.
func newMessageBuffer(capacity int) []byte {
	if capacity >= pooledBytesMin {
		if b, _ := messageBuffers.Get().(*[]byte); b != nil && capacity <= cap(*b) && cap(*b) <= 2*capacity {
			return (*b)[:0]
		}
	}
	return make([]byte, 0, capacity)
}

// freeMessageBuffer makes a buffer available to newMessageBuffer.
func freeMessageBuffer(b *[]byte) {
	if cap(*b) >= pooledBytesMin {
		messageBuffers.Put(b)
	}
}
