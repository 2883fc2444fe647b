package main

import (
	"context"
	"errors"
	"time"
)

// scenario measures one build on a new cluster.
type scenario struct {
	name        string
	description string
	// run records figures in the experiment. It records those that it can even if it does not
	// finish.
	run func(*experiment, context.Context) error
	// txn gives the cluster the transactional API.
	txn bool
	// optional excludes the scenario unless -scenarios names it.
	optional bool
	// upgrades marks a scenario that starts on the baseline, which therefore has no run of its own.
	upgrades bool
	// resumes marks a scenario that can start from the data of an earlier run.
	resumes bool
}

var scenarios = []scenario{
	{name: "fill", description: "add a fourth store behind a slow link", run: (*experiment).fill},
	{name: "grow", description: "load data, then grow from 3 to 5 stores under light writes", run: (*experiment).grow},
	{name: "puts", description: "write new keys as fast as possible", run: (*experiment).largePuts},
	{name: "small-puts", description: "the same with small values", run: (*experiment).smallPuts},
	{name: "small-txns", description: "the same in transactions", run: (*experiment).smallPuts, txn: true},
	{name: "small-gets", description: "read such values as fast as possible", run: (*experiment).smallGets},
	{name: "unread", description: "get many large values, and read none", run: (*experiment).unread, txn: true},
	{name: "writers", description: "commit many large values at once", run: (*experiment).largeWriters, txn: true},
	{name: "batch-gets", description: "read many large batches at once", run: (*experiment).largeBatchGets, txn: true},
	{name: "space", description: "delete a few large values under continuing writes", run: (*experiment).space},
	{name: "txn-space", description: "the same with transactions", run: (*experiment).space, txn: true},
	{name: "txn-load", description: "load transactions of large values", run: (*experiment).txnLoad, txn: true},
	{name: "txn-queue", description: "scan over many deleted keys", run: (*experiment).queue, txn: true},
	{
		name:        "txn-upgrade",
		description: "upgrade from the baseline and kill all nodes under transactions, and verify all writes",
		run:         (*experiment).txnUpgrade,
		txn:         true,
		optional:    true,
		upgrades:    true,
	},
	{
		name:        "lifecycle",
		description: "load, grow, restart, lose a zone and shrink, and verify all writes",
		run:         (*experiment).lifecycle,
		optional:    true,
		upgrades:    true,
	},
	{
		name:        "regions",
		description: "split into many regions, kill a store and restart it, under a checked workload",
		run:         (*experiment).manyRegions,
		optional:    true,
		resumes:     true,
	},
	{
		name:        "regions-upgrade",
		description: "upgrade such a cluster from the baseline, under that workload",
		run:         (*experiment).regionsUpgrade,
		optional:    true,
		upgrades:    true,
		resumes:     true,
	},
}

// The figures that have limits. The others explain them.
var (
	fillTime     = metric{name: "time / link's minimum", atMost: 1.5}
	bytesSent    = metric{name: "bytes sent / minimum", atMost: 1.25}
	peakMemory   = metric{name: "peak memory of a new store, MiB", atMost: 240}
	movesLatency = metric{name: "p99 with moves / without", atMost: 3}
	diskWrites   = metric{name: "disk writes / bytes loaded", atMost: costRatioMax, relative: true}
	putRate      = metric{name: "puts/s", atLeast: rateRatioMin, relative: true}
	getRate      = metric{name: "gets/s", atLeast: rateRatioMin, relative: true}
	txnRate      = metric{name: "transactions/s", atLeast: rateRatioMin, relative: true}
)

const (
	// fillDeadlineFactor is the deadline of fill, as a multiple of the link's time for a fair
	// share.
	fillDeadlineFactor = 10
	// smallValueBytes is the size of the values of small-puts.
	smallValueBytes = 128
	// warmUp is the time for which operations run before they are measured.
	warmUp = 3 * time.Second
)

// fill measures how long a new store takes to receive its share through a limited link.
func (e *experiment) fill(ctx context.Context) error {
	if err := e.bootstrap(ctx, storeOptions{}); err != nil {
		return err
	}
	if err := e.load(ctx, e.fillBytes); err != nil {
		return err
	}
	if err := e.awaitSplits(ctx); err != nil {
		return err
	}

	bytesPerSecond := e.linkMbits * 1e6 / 8
	sizes := e.ledger.sizes()
	share := sizes.total() * replicas / (replicas + 1)
	deadline := time.Duration(fillDeadlineFactor * share / bytesPerSecond * float64(time.Second))
	begin := time.Now()
	added, err := e.addStores(1, storeOptions{relayed: true, bytesPerSecond: bytesPerSecond})
	if err != nil {
		return err
	}
	v, end, balanceErr := e.awaitBalance(ctx, e.stores, deadline)
	held := v.heldBytes(sizes, added...)
	if balanceErr == nil {
		e.record(fillTime, end.Sub(begin).Seconds()/(held/bytesPerSecond))
		e.note("time, s", end.Sub(begin).Seconds())
	}
	e.note("data on the new store, MiB", held/mib)
	e.note("bytes through the link, MiB", relayedBytes(added)/mib)
	return balanceErr
}

// grow measures the disk writes of a load, and then the cost of adding two stores.
func (e *experiment) grow(ctx context.Context) error {
	if err := e.bootstrap(ctx, storeOptions{relayed: true}); err != nil {
		return err
	}
	deviceBefore, _ := deviceWrittenBytes(e.dir) // without a device, the figure is omitted below
	if err := e.load(ctx, e.growBytes); err != nil {
		return err
	}
	// The wait for the splits includes the compactions that the load has caused.
	splitErr := e.awaitSplits(ctx)
	loaded, err := usageOf(e.stores)
	if err != nil {
		return err
	}
	e.record(diskWrites, loaded.writtenBytes/replicas/e.ledger.sizes().total())
	if device, known := deviceWrittenBytes(e.dir); known {
		e.note("the same for the whole device", (device-deviceBefore)/replicas/e.ledger.sizes().total())
	}
	e.note("CPU of the load, s", loaded.cpuSeconds)
	e.note("peak memory in the load, MiB", loaded.peakBytes/mib)
	if splitErr != nil {
		return splitErr
	}

	writer := e.writeSteadily(ctx)
	defer writer.stop()
	quiet := time.Now()
	if err := sleep(ctx, e.window); err != nil {
		return err
	}
	begin := time.Now()
	before := e.ledger.sizes()
	relayedBefore := relayedBytes(e.stores)
	added, err := e.addStores(2, storeOptions{relayed: true})
	if err != nil {
		return err
	}
	v, end, balanceErr := e.awaitBalance(ctx, e.stores, e.deadline)
	writer.stop()

	// Unfinished moves are compared with the fair share, so their figure is a lower bound.
	moved := before.total() * replicas * float64(len(added)) / float64(len(e.stores))
	if balanceErr == nil {
		moved = v.heldBytes(before, added...)
		e.note("time of the moves, s", end.Sub(begin).Seconds())
	} else {
		end = time.Now()
	}
	replicated := (e.ledger.sizes().total() - before.total()) * (replicas - 1)
	e.record(bytesSent, (relayedBytes(e.stores)-relayedBefore)/(moved+replicated))
	e.note("data on the new stores, MiB", v.heldBytes(before, added...)/mib)

	receivers, usageErr := usageOf(added)
	without, _, quietErr := writer.latencies(quiet, begin)
	with, _, movesErr := writer.latencies(begin, end)
	if err := errors.Join(usageErr, quietErr, movesErr); err != nil {
		return errors.Join(balanceErr, err)
	}
	e.record(peakMemory, receivers.peakBytes/mib)
	e.record(movesLatency, float64(with)/float64(without))
	e.note("p99 without moves, ms", without.Seconds()*1e3)
	e.note("p99 with moves, ms", with.Seconds()*1e3)
	return balanceErr
}
