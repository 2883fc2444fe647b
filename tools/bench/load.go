package main

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// conn is a client's connection to a cluster. A client is one goroutine with one operation in
// flight.
type conn interface {
	// Put writes a key in the given region. After an error, the outcome is unknown.
	Put(region int, key, value []byte) error
	// Get performs a linearizable read.
	Get(region int, key []byte) ([]byte, error)
}

// transactor is a conn that supports transactions.
type transactor interface {
	// Transact writes value to all keys atomically.
	Transact(keys [][]byte, value []byte) error
}

// Phases of a load.
const (
	// phaseWarm runs operations without measuring them.
	phaseWarm = iota
	// phaseMeasure records the latency of each successful operation.
	phaseMeasure
	// phaseEnd makes each client stop after its current operation.
	phaseEnd
)

// errorsMax is the number of failed operations after which a load is aborted.
const errorsMax = 1000

// latenciesPrealloc is the number of latencies for which a client allocates memory in advance.
const latenciesPrealloc = 4096

// load is a set of closed-loop clients that run until phaseEnd.
type load struct {
	// sc determines the mix of operations, the keys and the size of the values.
	sc scenario
	// phase is the current phase. An operation is measured only if it starts and ends in
	// phaseMeasure.
	phase atomic.Int32
	// failed counts the failed operations of all phases.
	failed atomic.Int64
	// firstErr is set by the client that counts the first failure.
	firstErr error

	// mu guards latencies.
	mu sync.Mutex
	// latencies holds the measured operations. Each client adds its own when it ends, so clients
	// do not contend for mu during the measurement.
	latencies []time.Duration
}

// client runs one client's loop. Its number determines its keys. Failed operations are only
// counted. It returns an error if the scenario needs transactions and c does not support them.
func (l *load) client(number int, c conn) error {
	txnConn, canTransact := c.(transactor)
	if l.sc.TxnKeys > 0 && !canTransact {
		return errors.New("this side does not support transactions")
	}

	// The seed depends only on the client, so both sides get the same sequence of operations.
	rnd := rand.New(rand.NewPCG(uint64(number), 1))
	value := make([]byte, l.sc.valueSize())
	took := make([]time.Duration, 0, latenciesPrealloc)
	for {
		phase := l.phase.Load()
		if phase == phaseEnd || l.failed.Load() > errorsMax {
			break
		}
		region := rnd.IntN(l.sc.Regions)
		key := regionKey(region, rnd.IntN(keysTotal/l.sc.Regions))
		read := rnd.IntN(100) < l.sc.ReadPercent

		begin := time.Now()
		binary.LittleEndian.PutUint64(value, rnd.Uint64()) // each write has a new value
		var err error
		switch {
		case read:
			err = l.get(c, region, key)
		case l.sc.TxnKeys > 0:
			keys := l.txnKeys(rnd, number)
			err = txnConn.Transact(keys, value)
		default:
			err = c.Put(region, key, value)
		}

		switch {
		case err != nil:
			failures := l.failed.Add(1)
			if failures == 1 {
				l.firstErr = err
			}
		case phase == phaseMeasure && l.phase.Load() == phaseMeasure:
			took = append(took, time.Since(begin))
		}
	}

	l.mu.Lock()
	defer l.mu.Unlock()
	l.latencies = append(l.latencies, took...)
	return nil
}

// txnKeys returns distinct random keys from any regions. Clients share no keys, because etcd's
// writes never conflict either.
func (l *load) txnKeys(rnd *rand.Rand, client int) (keys [][]byte) {
	// In each region, a client owns the keys whose index modulo Clients is its number. The keys of
	// a transaction are evenly spaced among those, so they differ even within one region.
	owned := keysTotal / l.sc.Regions / l.sc.Clients
	first := rnd.IntN(owned)
	for i := range l.sc.TxnKeys {
		region := rnd.IntN(l.sc.Regions)
		nth := (first + i*owned/l.sc.TxnKeys) % owned
		keys = append(keys, regionKey(region, nth*l.sc.Clients+client))
	}
	return keys
}

// get reads a key and checks the value's size, so that a side cannot be fast by returning nothing.
func (l *load) get(c conn, region int, key []byte) error {
	v, err := c.Get(region, key)
	if err != nil {
		return err
	}
	if len(v) != l.sc.valueSize() {
		return fmt.Errorf("read %d bytes, want %d", len(v), l.sc.valueSize())
	}
	return nil
}

// runLoad runs a scenario's clients through the warm-up and the measurement, and stores the figures
// in r.
//
// Failed operations count toward neither throughput nor latency, and are noted in r.Note. It
// returns an error if no operation succeeded within the measurement.
func runLoad(o options, sc scenario, s side, r *result) error {
	l := &load{sc: sc}
	if sc.ReadPercent > 0 {
		if err := preloadKeys(s, sc); err != nil {
			return fmt.Errorf("preload keys: %w", err)
		}
	}

	ended := make(chan error, 1)
	go func() { ended <- runClients(s, sc.Clients, l.client) }()
	time.Sleep(o.warmUp)
	used, err := r.measureWindow(o, s.Servers(), func() {
		l.phase.Store(phaseMeasure)
		time.Sleep(o.window)
		l.phase.Store(phaseEnd)
	})
	if err != nil {
		return err
	}
	if err := <-ended; err != nil {
		return err
	}

	n := float64(len(l.latencies))
	if n == 0 && l.firstErr == nil {
		return errors.New("no operation completed within the measurement; increase -window")
	}
	if n == 0 {
		return fmt.Errorf("all %d operations failed; first error: %w", l.failed.Load(), l.firstErr)
	}
	slices.Sort(l.latencies)
	r.set("ops/s", n/used.elapsed)
	r.set("p50 ms", ms(percentile(l.latencies, 50)))
	r.set("p99 ms", ms(percentile(l.latencies, 99)))
	r.set("CPU us/op", used.own*microsPerSecond/n)
	if servers := s.Servers(); servers != nil {
		rss, pss, err := memoryMiB(servers...)
		if err != nil {
			return err
		}
		r.set("of it servers", used.servers*microsPerSecond/n)
		r.set("RSS MiB", rss)
		r.set("PSS MiB", pss)
	}
	r.set("cores", used.cores())
	if failed := l.failed.Load(); failed > 0 {
		r.Note = fmt.Sprintf("%d operations failed; first error: %v", failed, l.firstErr)
	}
	return nil
}

const (
	// preloadClients is the number of clients that preload the keys.
	preloadClients = 1024
	// preloadTxnsMax bounds their concurrent transactions.
	preloadTxnsMax = 8
)

// preloadKeys writes every key once. Reads then always find a value of the size that load.get
// expects.
func preloadKeys(s side, sc scenario) error {
	total := keysTotal / sc.Regions * sc.Regions // all regions have the same number of keys
	txnSlots := make(chan struct{}, preloadTxnsMax)
	return runClients(s, preloadClients, func(n int, c conn) error {
		value := make([]byte, sc.valueSize())
		toEtcd, isEtcd := c.(etcdConn)
		var keys [][]byte
		for i := n; i < total; i += preloadClients {
			region := i % sc.Regions
			key := regionKey(region, i/sc.Regions)
			if isEtcd {
				keys = append(keys, key) // one transaction for all keys is much faster
				continue
			}
			if err := retry(func() error { return c.Put(region, key, value) }); err != nil {
				return err
			}
		}
		if keys == nil {
			return nil
		}

		txnSlots <- struct{}{}
		defer func() { <-txnSlots }()
		return retry(func() error { return toEtcd.Transact(keys, value) })
	})
}

const (
	// retryMax bounds the retries of an operation that must eventually succeed.
	retryMax = 60 * time.Second
	// retryStep is the delay between attempts.
	retryStep = 2 * time.Millisecond
)

// retry retries f until it succeeds or retryMax has passed. It returns the last error. f may run
// more than once, so it must be safe to repeat.
func retry(f func() error) error {
	for begin := time.Now(); ; time.Sleep(retryStep) {
		err := f()
		if err == nil || time.Since(begin) > retryMax {
			return err
		}
	}
}

// regionKey returns the i-th key of a region. It has keyBytes bytes: the region's number, four zero
// bytes and i, all big-endian.
func regionKey(region, i int) []byte {
	k := make([]byte, keyBytes)
	binary.BigEndian.PutUint32(k, uint32(region))
	binary.BigEndian.PutUint64(k[8:], uint64(i))
	return k
}

// regionStartKey returns the start key of a region. It is a prefix of all the region's keys.
func regionStartKey(region int) []byte { return binary.BigEndian.AppendUint32(nil, uint32(region)) }

// percentile returns the p-th percentile of a list that is sorted and not empty, without
// interpolation.
func percentile(sorted []time.Duration, p int) time.Duration {
	return sorted[min(len(sorted)-1, len(sorted)*p/100)]
}

// ms keeps fractions of a millisecond, unlike time.Duration.Milliseconds.
func ms(d time.Duration) float64 { return float64(d) / float64(time.Millisecond) }
