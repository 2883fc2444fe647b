package main

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"ordeal/internal/load"
)

// conn is a client's connection to a cluster. A client is one goroutine with one operation in
// flight.
type conn interface {
	// Put writes a key in the given region. After an error, the outcome is unknown.
	Put(region int, key, value []byte) error
	// Get performs a linearizable read.
	Get(region int, key []byte) ([]byte, error)
}

// errorsMax is the number of failed operations after which a load is aborted.
const errorsMax = 1000

// latenciesPrealloc is the number of latencies for which a client allocates memory in advance.
const latenciesPrealloc = 4096

// mix holds the operations of a scenario's load, and their latencies.
type mix struct {
	// sc determines the kinds of operations, the keys and the size of the values.
	sc scenario
	// measuring must be set at the start and at the end of an operation for it to be measured.
	measuring atomic.Bool

	// mu guards latencies.
	mu sync.Mutex
	// latencies holds the measured operations. Each client adds its own when it ends, so clients
	// do not contend for mu during the measurement.
	latencies []time.Duration
}

// client runs one client's loop. Its number determines its keys. Failed operations are only
// counted.
func (m *mix) client(sender *load.Client, c conn) error {
	// The seed depends only on the client, so both sides get the same sequence of operations.
	rnd := rand.New(rand.NewPCG(uint64(sender.ID), 1))
	value := make([]byte, m.sc.valueSize())
	took := make([]time.Duration, 0, latenciesPrealloc)
	for sender.Next() {
		measuring := m.measuring.Load()
		region := rnd.IntN(m.sc.Regions)
		key := regionKey(region, rnd.IntN(keysTotal/m.sc.Regions))
		read := rnd.IntN(100) < m.sc.ReadPercent

		binary.LittleEndian.PutUint64(value, rnd.Uint64()) // each write has a new value
		var err error
		if read {
			err = m.get(c, region, key)
		} else {
			err = c.Put(region, key, value)
		}

		if latency, ok := sender.Done(err); ok && measuring && m.measuring.Load() {
			took = append(took, latency)
		}
	}

	m.mu.Lock()
	defer m.mu.Unlock()
	m.latencies = append(m.latencies, took...)
	return nil
}

// get reads a key and checks the value's size, so that a side cannot be fast by returning nothing.
func (m *mix) get(c conn, region int, key []byte) error {
	v, err := c.Get(region, key)
	if err != nil {
		return err
	}
	if len(v) != m.sc.valueSize() {
		return fmt.Errorf("read %d bytes, want %d", len(v), m.sc.valueSize())
	}
	return nil
}

// runLoad runs a scenario's clients through the warm-up and the measurement, and stores the figures
// in r.
//
// Failed operations count toward neither throughput nor latency, and are noted in r.Note. It
// returns an error if no operation succeeded within the measurement.
func runLoad(o options, sc scenario, s side, r *result) error {
	m := &mix{sc: sc}
	if sc.ReadPercent > 0 {
		if err := preloadKeys(s, sc); err != nil {
			return fmt.Errorf("preload keys: %w", err)
		}
	}

	ended := make(chan error, 1)
	clients := load.Load{Clients: sc.Clients, FailuresMax: errorsMax}
	defer clients.Stop() // in case the measurement fails before it starts
	var outcome load.Result
	go func() {
		var err error
		outcome, err = clients.Run(context.Background(), func(_ context.Context, sender *load.Client) error {
			return s.RunClient(sender.ID, func(c conn) error { return m.client(sender, c) })
		})
		ended <- err
	}()
	time.Sleep(o.warmUp)
	used, err := r.measureWindow(o, s.Servers(), func() {
		m.measuring.Store(true)
		time.Sleep(o.window)
		m.measuring.Store(false)
		clients.Stop()
	})
	if err != nil {
		return err
	}
	if err := <-ended; err != nil {
		return err
	}

	n := float64(len(m.latencies))
	if n == 0 && outcome.FirstErr == nil {
		return errors.New("no operation completed within the measurement; increase -window")
	}
	if n == 0 {
		return fmt.Errorf("no operation succeeded within the measurement, and %d failed; first error: %w",
			outcome.Failures, outcome.FirstErr)
	}
	slices.Sort(m.latencies)
	r.set("ops/s", n/used.elapsed)
	r.set("p50 ms", ms(load.Percentile(m.latencies, 50)))
	r.set("p99 ms", ms(load.Percentile(m.latencies, 99)))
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
	if failed := outcome.Failures; failed > 0 {
		r.Note = fmt.Sprintf("%d operations failed; first error: %v", failed, outcome.FirstErr)
	}
	return nil
}

// preloadClients is the number of clients that preload the keys.
const preloadClients = 1024

// preloadKeys writes every key once. Reads then always find a value of the size that mix.get
// expects.
func preloadKeys(s side, sc scenario) error {
	total := keysTotal / sc.Regions * sc.Regions // all regions have the same number of keys
	return runClients(s, preloadClients, func(n int, c conn) error {
		value := make([]byte, sc.valueSize())
		for i := n; i < total; i += preloadClients {
			region := i % sc.Regions
			key := regionKey(region, i/sc.Regions)
			if err := retry(func() error { return c.Put(region, key, value) }); err != nil {
				return err
			}
		}
		return nil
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

// ms keeps fractions of a millisecond, unlike time.Duration.Milliseconds.
func ms(d time.Duration) float64 { return float64(d) / float64(time.Millisecond) }
