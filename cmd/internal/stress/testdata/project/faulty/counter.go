package faulty

import "sync"

// counter loses an increment if another one comes between its read and its write.
type counter struct {
	mu sync.Mutex
	n  int
}

func (c *counter) get() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.n
}

func (c *counter) increment() {
	n := c.get()
	c.mu.Lock()
	defer c.mu.Unlock()
	c.n = n + 1
}
