package runner

import (
	"fmt"
	"sync"
)

// A crashing Go program prints the cause first and the stacks after it, so both ends of a worker's
// output are kept.
const (
	captureHeadMax = 256 << 10
	captureTailMax = 64 << 10
)

// capture is a writer that keeps the beginning and the end of its input. It is safe for
// concurrent use, because package exec writes to it from another goroutine.
type capture struct {
	// mu guards all other fields.
	mu sync.Mutex
	// head holds the first captureHeadMax bytes.
	head []byte
	// tail holds the latest bytes after head.
	tail []byte
	// skipped counts the bytes that were dropped between head and tail.
	skipped int
}

// Write implements io.Writer. It never fails.
func (c *capture) Write(p []byte) (int, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	n := min(len(p), captureHeadMax-len(c.head))
	c.head = append(c.head, p[:n]...)
	c.tail = append(c.tail, p[n:]...)
	// Let the tail grow to twice its limit, to amortize the copying.
	if len(c.tail) > 2*captureTailMax {
		c.trimTail()
	}
	return len(p), nil
}

// trimTail shortens the tail to captureTailMax bytes. The caller must hold mu.
func (c *capture) trimTail() {
	if over := len(c.tail) - captureTailMax; over > 0 {
		c.skipped += over
		c.tail = append(c.tail[:0], c.tail[over:]...)
	}
}

// reset discards the captured text, so that a crash shows only the output of its own job.
func (c *capture) reset() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.head = nil
	c.tail = nil
	c.skipped = 0
}

// String returns the captured text, with a line that marks any omission.
func (c *capture) String() string {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.trimTail()
	if c.skipped == 0 {
		return string(c.head) + string(c.tail)
	}
	return fmt.Sprintf("%s\n... %d bytes omitted ...\n%s", c.head, c.skipped, c.tail)
}
