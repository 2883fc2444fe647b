package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"syscall"
	"time"

	"ordeal/internal/load"
	"ordeal/system/client"
	"ordeal/system/kvclient"
)

// The figures of transactions that have limits.
var (
	firstScan     = metric{name: "first scan, ms", atMost: costRatioMax, relative: true}
	laterScan     = metric{name: "median of later scans, ms", atMost: costRatioMax, relative: true}
	readsBeside   = metric{name: "p99 of reads with scans / without", atMost: 5}
	txnDiskWrites = metric{name: "disk writes / bytes loaded", atMost: 4}
)

const (
	// txnKeys is the number of keys in each transaction of the ledger.
	txnKeys = 2
	// txnValueBytes and txnLoadBytes are the sizes of the values and of the data in txn-load.
	txnValueBytes = 64 << 10
	txnLoadBytes  = 768 * mib
	// A queue has queueDeleted deleted keys, then queueLive others, and queueConsumers scanning clients.
	queueDeleted   = 50_000
	queueLive      = 10
	queueConsumers = 16
	// laterScans is the number of scans that are timed after the first one.
	laterScans = 9
	// readPause is the pause between two point reads, and queueWindow the time for which they are measured.
	readPause   = 2 * time.Millisecond
	queueWindow = 5 * time.Second
	// batchKeysMax and batchBytesMax bound one write of writeRange.
	batchKeysMax  = 100
	batchBytesMax = mib
)

// write performs writes in one transaction, or else one after another.
func (c *cluster) write(ctx context.Context, writes []client.Write) (err error) {
	if c.txn {
		return c.client.Transact(ctx, nil, func([]client.Value) ([]client.Write, error) { return writes, nil })
	}
	for _, w := range writes {
		if w.Delete {
			err = c.client.Delete(ctx, w.Key)
		} else {
			err = c.client.Put(ctx, w.Key, w.Value)
		}
		if err != nil {
			break
		}
	}
	return err
}

// scanTxn is a scanFunc for a transactional cluster.
func (c *cluster) scanTxn(ctx context.Context, start, end []byte, limit int) (pairs []client.Pair, err error) {
	err = c.client.Do(ctx, func(kv *kvclient.Client) error {
		found, _, err := kv.Txn().Scan(start, end, limit)
		for _, p := range found {
			pairs = append(pairs, client.Pair{Key: p.GetKey(), Value: p.GetValue()})
		}
		return err
	})
	return pairs, err
}

// numberedKey returns a key that sorts by n.
func numberedKey(prefix string, n int) []byte { return fmt.Appendf(nil, "%s%08d", prefix, n) }

// writeRange writes values of valueBytes bytes to key(0) through key(count-1), or deletes those keys
// if valueBytes is 0. The ledger does not record the writes.
func (e *experiment) writeRange(ctx context.Context, key func(int) []byte, count, valueBytes int) error {
	batch := min(batchKeysMax, batchBytesMax/max(valueBytes, 1))
	l := load.Load{Clients: clientsFor(batch * valueBytes), Operations: int64((count + batch - 1) / batch)}
	_, err := l.Repeat(ctx, func(ctx context.Context, c *load.Client) error {
		var writes []client.Write
		first := int(c.Operation) * batch
		for n := first; n < min(first+batch, count); n++ {
			value := valueOf(e.ledger.key(uint32(n), uint32(valueBytes)))
			writes = append(writes, client.Write{Key: key(n), Value: value, Delete: valueBytes == 0})
		}
		return poll(ctx, putTimeout, "write", func() error { return e.write(ctx, writes) })
	})
	return err
}

// txnLoad measures the disk writes of transactions of large values.
func (e *experiment) txnLoad(ctx context.Context) error {
	e.valueBytes = txnValueBytes
	if err := e.bootstrap(ctx, storeOptions{}); err != nil {
		return err
	}
	if err := errors.Join(e.load(ctx, txnLoadBytes), sleep(ctx, settleTime)); err != nil {
		return err
	}
	loaded, err := usageOf(e.stores)
	e.record(txnDiskWrites, loaded.writtenBytes/replicas/e.ledger.sizes().total())
	e.note("CPU of the load, s", loaded.cpuSeconds)
	e.note("peak memory in the load, MiB", loaded.peakBytes/mib)
	return err
}

// queue measures scans for the first live key after many deleted ones, and their effect on point reads.
func (e *experiment) queue(ctx context.Context) error {
	key := func(n int) []byte { return numberedKey("queue", n) }
	if err := e.bootstrap(ctx, storeOptions{}); err != nil {
		return err
	}
	if err := e.writeRange(ctx, key, queueDeleted+queueLive, keyBytes); err != nil {
		return err
	}
	if err := errors.Join(e.writeRange(ctx, key, queueDeleted, 0 /* valueBytes */), sleep(ctx, warmUp)); err != nil {
		return err
	}
	scan := func(ctx context.Context) error {
		pairs, err := e.scanTxn(ctx, key(0), nil, 1 /* limit */)
		if err == nil && (len(pairs) != 1 || string(pairs[0].Key) != string(key(queueDeleted))) {
			e.fail(fmt.Errorf("a scan returned %q", pairs))
		}
		return err
	}
	without, err := e.readLatency(ctx, key(queueDeleted))
	if err != nil {
		return err
	}

	var took []float64
	for range 1 + laterScans {
		begin := time.Now()
		if err := scan(ctx); err != nil {
			return err
		}
		took = append(took, time.Since(begin).Seconds()*1e3)
	}
	slices.Sort(took[1:])
	e.record(firstScan, took[0])
	e.record(laterScan, took[1+laterScans/2])

	scanning, stop := context.WithCancel(ctx)
	defer stop()
	var scans atomic.Int64
	for range queueConsumers {
		go func() {
			for scanning.Err() == nil {
				if scan(scanning) == nil {
					scans.Add(1)
				}
			}
		}()
	}
	begin := time.Now()
	with, err := e.readLatency(ctx, key(queueDeleted))
	if err != nil {
		return err
	}
	e.record(readsBeside, float64(with)/float64(without))
	e.note("p99 of reads without scans, ms", without.Seconds()*1e3)
	e.note("p99 of reads with scans, ms", with.Seconds()*1e3)
	e.note("scans/s", float64(scans.Load())/time.Since(begin).Seconds())
	return nil
}

// readLatency reads a key for queueWindow, and returns the 99th percentile of the latencies.
func (e *experiment) readLatency(ctx context.Context, key []byte) (time.Duration, error) {
	var all []time.Duration
	for end := time.Now().Add(queueWindow); time.Now().Before(end); time.Sleep(readPause) {
		begin := time.Now()
		err := e.client.Transact(ctx, [][]byte{key}, func([]client.Value) ([]client.Write, error) { return nil, nil })
		if err != nil {
			return 0, fmt.Errorf("point read: %w", err)
		}
		all = append(all, time.Since(begin))
	}
	slices.Sort(all)
	return load.Percentile(all, 99), nil
}

// txnUpgrade upgrades a cluster from the baseline under transactions, and then kills all its nodes. It fails
// if an acknowledged transaction is lost.
func (e *experiment) txnUpgrade(ctx context.Context) error {
	if e.baseline == "" {
		return errors.New("this scenario needs -baseline")
	}
	build := e.program
	e.program = e.baseline
	if err := e.bootstrap(ctx, storeOptions{}); err != nil {
		return err
	}
	writer := e.writeSteadily(ctx)
	defer writer.stop()
	if err := errors.Join(e.upgrade(ctx, build), sleep(ctx, settleTime)); err != nil {
		return err
	}

	nodes := slices.Concat(e.pds, e.stores)
	err := load.Parallel(ctx, len(nodes), func(_ context.Context, i int) error {
		return nodes[i].Stop(syscall.SIGKILL, stopTimeout)
	})
	for _, n := range nodes {
		err = errors.Join(err, n.Start(e.program))
	}
	if err := errors.Join(err, sleep(ctx, settleTime)); err != nil {
		return err
	}
	writer.stop()
	writes, err := e.ledger.verify(ctx, e.scanTxn, int(e.valueBytes))
	e.note("acknowledged writes verified", float64(writes))
	version, versionErr := e.storedVersion(e.stores[0])
	e.note("cluster version at the end", float64(version))
	return errors.Join(err, versionErr)
}
