package main

import (
	"context"
	"errors"
	"sync/atomic"
	"time"
)

// scenario measures one build on a new cluster.
type scenario struct {
	name        string
	description string
	// run records figures in the trial. It records those that it can even if it does not finish.
	run func(*trial, context.Context) error
	// optional excludes the scenario unless -scenarios names it. The baseline does not run it.
	optional bool
}

var scenarios = []scenario{
	{name: "fill", description: "add a fourth store behind a slow link", run: (*trial).fill},
	{name: "grow", description: "load data, then grow from 3 to 5 stores under light writes", run: (*trial).grow},
	{name: "puts", description: "write new keys as fast as possible", run: (*trial).largePuts},
	{name: "small-puts", description: "the same with values of 128 B", run: (*trial).smallPuts},
	{
		name:        "lifecycle",
		description: "load, grow, restart, lose a zone and shrink, and verify all writes",
		run:         (*trial).lifecycle,
		optional:    true,
	},
}

// The figures that have limits. The others explain them.
var (
	fillTime     = metric{name: "time / link's minimum", atMost: 1.5}
	bytesSent    = metric{name: "bytes sent / minimum", atMost: 1.25}
	peakMemory   = metric{name: "peak memory of a new store, MiB", atMost: 240}
	movesLatency = metric{name: "p99 with moves / without", atMost: 3}
	diskWrites   = metric{name: "disk writes / bytes loaded", atMost: 0.6, relative: true}
	putRate      = metric{name: "puts/s", atLeast: 0.95, relative: true}
)

const (
	// fillDeadlineFactor is the deadline of fill, as a multiple of the link's time for a fair share.
	fillDeadlineFactor = 10
	// smallValueBytes is the size of the values of small-puts.
	smallValueBytes = 128
	// warmUp is the time for which puts run before they are measured.
	warmUp = 3 * time.Second
)

// fill measures how long a new store takes to receive its share through a limited link.
func (t *trial) fill(ctx context.Context) error {
	if err := t.bootstrap(ctx, storeOptions{}); err != nil {
		return err
	}
	if err := t.load(ctx, t.fillBytes); err != nil {
		return err
	}
	if err := t.awaitSplits(ctx); err != nil {
		return err
	}

	bytesPerSecond := t.linkMbits * 1e6 / 8
	sizes := t.ledger.sizes()
	share := sizes.total() * replicas / (replicas + 1)
	deadline := time.Duration(fillDeadlineFactor * share / bytesPerSecond * float64(time.Second))
	begin := time.Now()
	added, err := t.addStores(1, storeOptions{relayed: true, bytesPerSecond: bytesPerSecond})
	if err != nil {
		return err
	}
	v, end, err := t.awaitBalance(ctx, t.stores, deadline)
	held := v.heldBytes(sizes, added...)
	if err == nil {
		t.record(fillTime, end.Sub(begin).Seconds()/(held/bytesPerSecond))
		t.note("time, s", end.Sub(begin).Seconds())
	}
	t.note("data on the new store, MiB", held/mib)
	t.note("bytes through the link, MiB", relayedBytes(added)/mib)
	return err
}

// grow measures the disk writes of a load, and then the cost of adding two stores.
func (t *trial) grow(ctx context.Context) error {
	if err := t.bootstrap(ctx, storeOptions{relayed: true}); err != nil {
		return err
	}
	deviceBefore, _ := deviceWrittenBytes(t.cluster.dir)
	if err := t.load(ctx, t.growBytes); err != nil {
		return err
	}
	// The wait for the splits includes the compactions that the load has caused.
	splitErr := t.awaitSplits(ctx)
	loaded, err := usageOf(t.stores)
	if err != nil {
		return err
	}
	t.record(diskWrites, loaded.writtenBytes/replicas/t.ledger.sizes().total())
	if device, known := deviceWrittenBytes(t.cluster.dir); known {
		t.note("the same for the whole device", (device-deviceBefore)/replicas/t.ledger.sizes().total())
	}
	t.note("CPU of the load, s", loaded.cpuSeconds)
	t.note("peak memory in the load, MiB", loaded.peakBytes/mib)
	if splitErr != nil {
		return splitErr
	}

	writer := t.writeSteadily(ctx)
	defer writer.stop()
	quiet := time.Now()
	if err := sleep(ctx, t.window); err != nil {
		return err
	}
	begin, before, relayed := time.Now(), t.ledger.sizes(), relayedBytes(t.stores)
	added, err := t.addStores(2, storeOptions{relayed: true})
	if err != nil {
		return err
	}
	v, end, balanceErr := t.awaitBalance(ctx, t.stores, t.deadline)
	writer.stop()

	// Unfinished moves are compared with the fair share, so their figure is a lower bound.
	moved := before.total() * replicas * float64(len(added)) / float64(len(t.stores))
	if balanceErr == nil {
		moved = v.heldBytes(before, added...)
		t.note("time of the moves, s", end.Sub(begin).Seconds())
	} else {
		end = time.Now()
	}
	replicated := (t.ledger.sizes().total() - before.total()) * (replicas - 1)
	t.record(bytesSent, (relayedBytes(t.stores)-relayed)/(moved+replicated))
	t.note("data on the new stores, MiB", v.heldBytes(before, added...)/mib)

	receivers, usageErr := usageOf(added)
	without, _, quietErr := writer.latencies(quiet, begin)
	with, _, movesErr := writer.latencies(begin, end)
	if err := errors.Join(usageErr, quietErr, movesErr); err != nil {
		return errors.Join(balanceErr, err)
	}
	t.record(peakMemory, receivers.peakBytes/mib)
	t.record(movesLatency, float64(with)/float64(without))
	t.note("p99 without moves, ms", without.Seconds()*1e3)
	t.note("p99 with moves, ms", with.Seconds()*1e3)
	return balanceErr
}

func (t *trial) largePuts(ctx context.Context) error { return t.measurePuts(ctx, int(t.valueBytes)) }

func (t *trial) smallPuts(ctx context.Context) error { return t.measurePuts(ctx, smallValueBytes) }

// measurePuts measures the rate and the cost of puts in a new cluster.
func (t *trial) measurePuts(ctx context.Context, valueBytes int) error {
	if err := t.bootstrap(ctx, storeOptions{}); err != nil {
		return err
	}
	var puts atomic.Int64
	putFor := func(d time.Duration) error {
		puts.Store(0)
		end := time.Now().Add(d)
		return t.putWhile(ctx, valueBytes, func() bool { return time.Now().Before(end) && puts.Add(1) > 0 })
	}
	if err := putFor(warmUp); err != nil {
		return err
	}
	begin := time.Now()
	before, beforeErr := usageOf(t.stores)
	putErr := putFor(t.window)
	after, afterErr := usageOf(t.stores)
	if err := errors.Join(putErr, beforeErr, afterErr); err != nil {
		return err
	}
	count := float64(puts.Load())
	t.record(putRate, count/time.Since(begin).Seconds())
	t.note("CPU of the stores, µs/put", (after.cpuSeconds-before.cpuSeconds)*1e6/count)
	t.note("disk writes / bytes put", (after.writtenBytes-before.writtenBytes)/replicas/count/float64(keyBytes+valueBytes))
	t.note("peak memory of a store, MiB", after.peakBytes/mib)
	return nil
}
