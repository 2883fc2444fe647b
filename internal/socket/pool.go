package socket

import "sync"

// Pool holds the buffers of large messages, whose allocation would cost more than their transfer. It
// implements gRPC's mem.BufferPool, but unlike gRPC's pools it does not clear them. The zero value is ready
// to use.
type Pool struct{ free sync.Pool }

// pooledBytesMin is the size from which buffers are reused.
const pooledBytesMin = 16 << 10

// Get returns a buffer with arbitrary contents, and with at most twice the length as its capacity.
func (p *Pool) Get(length int) *[]byte {
	if length >= pooledBytesMin {
		if b, _ := p.free.Get().(*[]byte); b != nil && length <= cap(*b) && cap(*b) <= 2*length {
			*b = (*b)[:length]
			return b
		}
	}
	return new(make([]byte, length))
}

// Put makes a buffer available to Get.
func (p *Pool) Put(b *[]byte) {
	if cap(*b) >= pooledBytesMin {
		p.free.Put(b)
	}
}
