// Package load generates the load of all benchmarks: `ordeal ctl bench`, versus and realsize.
// They share it so that their figures can be compared.
package load

import (
	"cmp"
	"context"
	"encoding/binary"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"
)

// Load is a set of clients, each with one operation in flight. It ends at the first of its limits,
// at Stop, or with its context. A limit of 0 means none. A Load runs only once.
type Load struct {
	// Clients is the number of clients.
	Clients int
	// Duration is the time after which no operation starts.
	Duration time.Duration
	// Operations limits the operations of all clients together.
	Operations int64
	// FailuresMax limits the failed operations; see [Client.Done].
	FailuresMax int64
	// Rate is the number of operations that are due per second. Latencies count from that time, so
	// a stall shows in all operations that it delays. If Rate is 0, the load is a closed loop: a
	// slow response delays the next request, and the latencies understate what users would see.
	Rate int

	began   time.Time
	stopped atomic.Bool
	// numbered counts the operations that have a number.
	numbered atomic.Int64

	// mu guards result.
	mu     sync.Mutex
	result Result
}

// Result describes a load that has ended.
type Result struct {
	// Operations is the number of operations, including the failed ones.
	Operations int64
	// Failures is the number of errors that [Client.Done] has counted.
	Failures int64
	// FirstErr and LastErr are the first and the last of them.
	FirstErr, LastErr error
	// Elapsed is the time until the last client has returned.
	Elapsed time.Duration
}

// Client is one goroutine of a load.
type Client struct {
	// ID numbers the clients from 0.
	ID int
	// Operation numbers the current operation among those of all clients, from 0. It is set only
	// if the load has Operations or a Rate, because the clients contend for the counter.
	Operation int64
	// Due is the time from which the latency of the current operation counts.
	Due time.Time

	ctx  context.Context
	load *Load
	// count is the number of operations that this client has started.
	count int64
}

// Run calls f for each client, and waits for them. f must perform one operation each time that
// [Client.Next] returns true. The first error of f ends the context of the other clients, and is
// returned.
func (l *Load) Run(ctx context.Context, f func(context.Context, *Client) error) (Result, error) {
	l.began = time.Now()
	err := Parallel(ctx, l.Clients, func(ctx context.Context, i int) error {
		c := &Client{ID: i, ctx: ctx, load: l}
		err := f(ctx, c)
		l.mu.Lock()
		defer l.mu.Unlock()
		l.result.Operations += c.count
		return err
	})
	l.result.Elapsed = time.Since(l.began)
	return l.result, err
}

// Repeat is like Run, for clients without state. It calls op for each operation, and ends at the
// first error.
func (l *Load) Repeat(ctx context.Context, op func(context.Context, *Client) error) (Result, error) {
	return l.Run(ctx, func(ctx context.Context, c *Client) (err error) {
		for err == nil && c.Next() {
			err = op(ctx, c)
		}
		return err
	})
}

// Stop lets no more operations start. It does not wait for those in progress.
func (l *Load) Stop() { l.stopped.Store(true) }

// Next waits until the client's next operation is due. It returns false if the load has ended.
func (c *Client) Next() bool {
	l := c.load
	if l.Operations > 0 || l.Rate > 0 {
		c.Operation = l.numbered.Add(1) - 1
	}
	c.Due = time.Now()
	if l.Rate > 0 {
		c.Due = l.began.Add(time.Duration(c.Operation+1) * time.Second / time.Duration(l.Rate))
		select {
		case <-c.ctx.Done():
		case <-time.After(time.Until(c.Due)):
		}
	}
	isLate := l.Duration > 0 && c.Due.Sub(l.began) >= l.Duration
	isComplete := l.Operations > 0 && c.Operation >= l.Operations
	if isLate || isComplete || l.stopped.Load() || c.ctx.Err() != nil {
		return false
	}
	c.count++
	return true
}

// Done returns the latency of the current operation if err is nil. Otherwise it counts a failure,
// unless the context has ended, and returns false.
func (c *Client) Done(err error) (latency time.Duration, ok bool) {
	if err == nil {
		return time.Since(c.Due), true
	}
	if l := c.load; c.ctx.Err() == nil {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.result.Failures++
		l.result.FirstErr = cmp.Or(l.result.FirstErr, err)
		l.result.LastErr = err
		if l.result.Failures == l.FailuresMax {
			l.Stop()
		}
	}
	return 0, false
}

// Parallel runs n calls of f at once. The first error ends the context of the others, and is
// returned.
func Parallel(ctx context.Context, n int, f func(ctx context.Context, i int) error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	var wg sync.WaitGroup
	for i := range n {
		wg.Go(func() {
			if err := f(ctx, i); err != nil {
				cancel(err)
			}
		})
	}
	wg.Wait()
	return context.Cause(ctx)
}

// Percentile returns the p-th percentile of a list that is sorted and not empty, without
// interpolation.
func Percentile(sorted []time.Duration, p int) time.Duration {
	return sorted[min(len(sorted)-1, len(sorted)*p/100)]
}

// RandomValue returns a new value of the given size in bytes. Values that compress well, or that
// repeat, would leave the disks and the links almost idle.
func RandomValue(size int) []byte {
	value := make([]byte, 0, size+8)
	for len(value) < size {
		value = binary.LittleEndian.AppendUint64(value, rand.Uint64())
	}
	return value[:size]
}
