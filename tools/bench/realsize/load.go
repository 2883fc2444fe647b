package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"ordeal/internal/load"
	"ordeal/system/client"
)

const (
	// loadClientsMax is the number of concurrent puts of a load.
	loadClientsMax = 128
	// loadBytesMax limits the total size of the values of those puts, so that large values have fewer clients.
	loadBytesMax = 4 << 20
	// steadyClients bounds the concurrent puts of the continuous writes.
	steadyClients = 64
	// steadyValueBytes is the size of the values of the continuous writes.
	steadyValueBytes = 1 << 10
	// putTimeout is the longest time for which a put may fail before the scenario does.
	putTimeout = 2 * time.Minute
)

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

// clientsFor returns the number of clients for requests whose values have the given total size.
func clientsFor(valueBytes int) int { return min(loadClientsMax, loadBytesMax/max(valueBytes, 1)) }

// load writes the given number of bytes, and prints its progress.
func (e *experiment) load(ctx context.Context, size byteSize) error {
	if size == 0 {
		return nil
	}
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
	l := load.Load{Clients: clientsFor(int(e.valueBytes)), Operations: (int64(size) + putBytes - 1) / putBytes}
	_, err := l.Repeat(ctx, func(ctx context.Context, _ *load.Client) error {
		begun.Add(putBytes)
		return e.put(ctx, int(e.valueBytes))
	})
	return err
}

// steadyWriter writes at a constant rate.
type steadyWriter struct {
	// stop ends the writes, and waits for those in progress.
	stop func()

	mu sync.Mutex
	// puts holds the acknowledged puts.
	puts []timedPut
}

// timedPut is a put that has ended.
type timedPut struct {
	due     time.Time
	latency time.Duration
}

// writeSteadily starts continuous writes. If one fails permanently, so does the scenario.
func (e *experiment) writeSteadily(ctx context.Context) *steadyWriter {
	l := load.Load{Clients: steadyClients, Rate: e.writeRate}
	done := make(chan struct{})
	w := &steadyWriter{stop: func() {
		l.Stop()
		<-done
	}}
	write := func(ctx context.Context, c *load.Client) error {
		err := e.put(ctx, steadyValueBytes)
		if latency, ok := c.Done(err); ok {
			w.mu.Lock()
			defer w.mu.Unlock()
			w.puts = append(w.puts, timedPut{due: c.Due, latency: latency})
		}
		return err
	}
	go func() {
		defer close(done)
		if _, err := l.Repeat(ctx, write); err != nil {
			e.fail(fmt.Errorf("continuous writes: %w", err))
		}
	}()
	return w
}

// latencies returns the 99th percentile and the maximum for the puts that were due in [from, to).
func (w *steadyWriter) latencies(from, to time.Time) (p99, longest time.Duration, err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	all := sortedLatencies(w.puts, from, to)
	if len(all) == 0 {
		return 0, 0, errors.New("no put was acknowledged")
	}
	return load.Percentile(all, 99), all[len(all)-1], nil
}

// sortedLatencies returns the latencies of the puts that were due in [from, to), lowest first.
func sortedLatencies(puts []timedPut, from, to time.Time) (all []time.Duration) {
	for _, p := range puts {
		if !p.due.Before(from) && p.due.Before(to) {
			all = append(all, p.latency)
		}
	}
	slices.Sort(all)
	return all
}

const (
	// getKeys is the number of keys that small-gets reads.
	getKeys = 10_000
	// rateRatioMin is the lowest acceptable ratio of a rate to that of the baseline.
	rateRatioMin = 0.95
)

func (e *experiment) largePuts(ctx context.Context) error {
	return e.measurePuts(ctx, int(e.valueBytes))
}

func (e *experiment) smallPuts(ctx context.Context) error { return e.measurePuts(ctx, smallValueBytes) }

// measurePuts measures the rate and the cost of puts or transactions in a new cluster.
func (e *experiment) measurePuts(ctx context.Context, valueBytes int) error {
	if err := e.bootstrap(ctx, storeOptions{}); err != nil {
		return err
	}
	rate := putRate
	if e.txn {
		rate = txnRate
	}
	written, err := e.measureRate(ctx, rate, clientsFor(valueBytes), func(ctx context.Context, _ *load.Client) error {
		return e.put(ctx, valueBytes)
	})
	if err != nil {
		return err
	}
	e.note("disk writes / bytes put", written/float64(e.keysPerPut()*(keyBytes+valueBytes)))
	return nil
}

// smallGets measures the rate and the cost of gets in a new cluster.
func (e *experiment) smallGets(ctx context.Context) error {
	key := func(n int) []byte { return numberedKey("small", n) }
	if err := e.bootstrap(ctx, storeOptions{}); err != nil {
		return err
	}
	if err := e.writeRange(ctx, key, getKeys, smallValueBytes); err != nil {
		return err
	}
	_, err := e.measureRate(ctx, getRate, loadClientsMax, func(ctx context.Context, _ *load.Client) error {
		_, _, err := e.client.Get(ctx, key(rand.IntN(getKeys)))
		return err
	})
	return err
}

// measureRate records the rate and the cost of an operation. It returns the bytes that a store has
// written to disk per operation.
func (e *experiment) measureRate(
	ctx context.Context, rate metric, clients int, op func(context.Context, *load.Client) error,
) (float64, error) {
	warming := load.Load{Clients: clients, Duration: warmUp}
	if _, err := warming.Repeat(ctx, op); err != nil {
		return 0, err
	}
	measured := load.Load{Clients: clients, Duration: e.window}
	before, beforeErr := usageOf(e.stores)
	outcome, loadErr := measured.Repeat(ctx, op)
	after, afterErr := usageOf(e.stores)
	if err := errors.Join(loadErr, beforeErr, afterErr); err != nil {
		return 0, err
	}
	count := float64(outcome.Operations)
	e.record(rate, count/outcome.Elapsed.Seconds())
	e.note("CPU of the stores, µs/operation", (after.cpuSeconds-before.cpuSeconds)*1e6/count)
	e.note("peak memory of a store, MiB", after.peakBytes/mib)
	return (after.writtenBytes - before.writtenBytes) / replicas / count, nil
}
