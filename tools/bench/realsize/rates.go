package main

import (
	"context"
	"errors"
	"math/rand/v2"
	"sync/atomic"
	"time"
)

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
	written, err := e.measureRate(rate, func(more func() bool) error { return e.putWhile(ctx, valueBytes, more) })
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
	_, err := e.measureRate(getRate, func(more func() bool) error {
		return parallel(ctx, loadClientsMax, func(ctx context.Context, _ int) (err error) {
			for err == nil && more() {
				_, _, err = e.client.Get(ctx, key(rand.IntN(getKeys)))
			}
			return err
		})
	})
	return err
}

// measureRate records the rate and the cost of a load, which must perform one operation each time
// that more returns true. It returns the bytes that a store has written to disk per operation.
func (e *experiment) measureRate(rate metric, load func(more func() bool) error) (float64, error) {
	var operations atomic.Int64
	runFor := func(d time.Duration) error {
		operations.Store(0)
		end := time.Now().Add(d)
		return load(func() bool {
			more := time.Now().Before(end)
			if more {
				operations.Add(1)
			}
			return more
		})
	}
	if err := runFor(warmUp); err != nil {
		return 0, err
	}
	begin := time.Now()
	before, beforeErr := usageOf(e.stores)
	loadErr := runFor(e.window)
	after, afterErr := usageOf(e.stores)
	if err := errors.Join(loadErr, beforeErr, afterErr); err != nil {
		return 0, err
	}
	count := float64(operations.Load())
	e.record(rate, count/time.Since(begin).Seconds())
	e.note("CPU of the stores, µs/operation", (after.cpuSeconds-before.cpuSeconds)*1e6/count)
	e.note("peak memory of a store, MiB", after.peakBytes/mib)
	return (after.writtenBytes - before.writtenBytes) / replicas / count, nil
}
