package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"ordeal/system/client"
)

const (
	// loadClientsMax is the number of concurrent puts of a load.
	loadClientsMax = 128
	// loadBytesMax limits the total size of their values, so that large values have fewer clients.
	loadBytesMax = 4 << 20
	// steadyClients bounds the concurrent puts of the continuous writes.
	steadyClients = 64
	// steadyValueBytes is the size of their values.
	steadyValueBytes = 1 << 10
	// putTimeout is the longest time for which a put may fail before the scenario does.
	putTimeout = 2 * time.Minute
)

// parallel runs n calls of f at once. The first error ends the context of the others, and is
// returned.
func parallel(ctx context.Context, n int, f func(ctx context.Context, i int) error) error {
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

// keysPerPut returns the number of keys that put writes.
func (e *experiment) keysPerPut() int {
	if e.txn {
		return txnKeys
	}
	return 1
}

// put writes a new key, or a transaction of new keys, and repeats that until it is acknowledged.
func (e *experiment) put(ctx context.Context, valueBytes int) error {
	var writes []client.Write
	for range e.keysPerPut() {
		key := e.ledger.begin(valueBytes)
		writes = append(writes, client.Write{Key: key, Value: valueOf(key)})
	}
	for begin := time.Now(); ; time.Sleep(pollInterval) {
		err := e.write(ctx, writes)
		switch {
		case err == nil:
			for _, w := range writes {
				e.ledger.acknowledge(w.Key)
			}
			return nil
		case ctx.Err() != nil:
			return context.Cause(ctx)
		case time.Since(begin) > putTimeout:
			return fmt.Errorf("a put has failed for %v: %w", putTimeout, err)
		}
		e.failedPuts.Add(1)
	}
}

// putWhile writes as fast as the cluster allows, for as long as more returns true.
func (e *experiment) putWhile(ctx context.Context, valueBytes int, more func() bool) error {
	return parallel(ctx, min(loadClientsMax, loadBytesMax/valueBytes), func(ctx context.Context, _ int) error {
		for more() {
			if err := e.put(ctx, valueBytes); err != nil {
				return err
			}
		}
		return nil
	})
}

// load writes the given number of bytes, and prints its progress.
func (e *experiment) load(ctx context.Context, size byteSize) error {
	late := fmt.Errorf("load: %w after %v", errNotFinished, e.deadline)
	ctx, cancel := context.WithTimeoutCause(ctx, e.deadline, late)
	defer cancel()
	var begun atomic.Int64
	begin := time.Now()
	report := func() {
		done := float64(min(begun.Load(), int64(size))) / mib
		progress("load: %.0f of %d MiB at %.1f MiB/s, %d failed puts",
			done, size/mib, done/time.Since(begin).Seconds(), e.failedPuts.Load())
	}
	go func() {
		for sleep(ctx, progressInterval) == nil {
			report()
		}
	}()
	defer report()
	putBytes := int64(keyBytes+e.valueBytes) * int64(e.keysPerPut())
	return e.putWhile(ctx, int(e.valueBytes), func() bool { return begun.Add(putBytes)-putBytes < int64(size) })
}

// steadyWriter writes at a constant rate. A put's latency counts from the time at which it was due,
// so a stall shows in all the puts that it delays.
type steadyWriter struct {
	// stop ends the writes, and waits for those in progress.
	stop func()

	mu sync.Mutex
	// puts holds the acknowledged puts.
	puts []timedPut
}

// timedPut is an acknowledged put.
type timedPut struct {
	due     time.Time
	latency time.Duration
}

// writeSteadily starts continuous writes. If one fails permanently, so does the scenario.
func (e *experiment) writeSteadily(ctx context.Context) *steadyWriter {
	var stopped atomic.Bool
	var slots atomic.Int64
	done := make(chan struct{})
	w := &steadyWriter{stop: func() {
		stopped.Store(true)
		<-done
	}}
	begin := time.Now()
	write := func(ctx context.Context, _ int) error {
		for {
			due := begin.Add(time.Duration(slots.Add(1)) * time.Second / time.Duration(e.writeRate))
			if err := sleep(ctx, time.Until(due)); err != nil || stopped.Load() {
				return err
			}
			if err := e.put(ctx, steadyValueBytes); err != nil {
				return err
			}
			w.mu.Lock()
			w.puts = append(w.puts, timedPut{due: due, latency: time.Since(due)})
			w.mu.Unlock()
		}
	}
	go func() {
		defer close(done)
		if err := parallel(ctx, steadyClients, write); err != nil {
			e.fail(fmt.Errorf("continuous writes: %w", err))
		}
	}()
	return w
}

// latencies returns the 99th percentile and the maximum for the puts that were due in [from, to).
func (w *steadyWriter) latencies(from, to time.Time) (p99, longest time.Duration, err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	var all []time.Duration
	for _, p := range w.puts {
		if !p.due.Before(from) && p.due.Before(to) {
			all = append(all, p.latency)
		}
	}
	if len(all) == 0 {
		return 0, 0, errors.New("no put was acknowledged")
	}
	slices.Sort(all)
	return all[len(all)*99/100], all[len(all)-1], nil
}
