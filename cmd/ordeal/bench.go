package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"maps"
	"math/bits"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"ordeal/cluster/daemon"
	"ordeal/harness/runs"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/region"
	"ordeal/internal/load"
	"ordeal/internal/secure"
	"ordeal/internal/xslices"
	"ordeal/system/client"
	"ordeal/system/kvclient"
)

const (
	// benchPrefix starts every key that the benchmark writes.
	benchPrefix = "ordeal-bench/"
	// benchEnd is the first key above all keys with benchPrefix.
	benchEnd = "ordeal-bench0"
)

// benchOptions configure the benchmark's load.
type benchOptions struct {
	// duration is the time after which no request starts.
	duration time.Duration
	// clients is the number of goroutines, each with one request in flight.
	clients int
	// keys is the number of keys, which are chosen uniformly.
	keys int
	// bytes is the size of each value.
	bytes int
	// reads is the fraction of requests that are gets; the others are puts.
	reads float64
}

// benchFlags names the flags that register defines.
var benchFlags = []string{"for", "clients", "read-fraction", "keys", "bytes"}

// register adds the flags to those of `ordeal ctl`.
func (o *benchOptions) register(fs *flag.FlagSet) {
	fs.DurationVar(&o.duration, "for", 10*time.Second, "duration of the benchmark")
	fs.IntVar(&o.clients, "clients", 32,
		"`number` of concurrent clients; to measure write latency, use -clients=1 -read-fraction=0")
	fs.Float64Var(&o.reads, "read-fraction", 0.5, "`fraction` of operations that are reads, 0 to 1")
	fs.IntVar(&o.keys, "keys", 100_000,
		"`number` of keys; they have the prefix "+benchPrefix+" and are deleted afterwards")
	fs.IntVar(&o.bytes, "bytes", 100, "`size` of the random values in bytes")
}

// validate returns a usage error for the first flag that is out of range.
func (o benchOptions) validate() error {
	switch {
	case o.duration <= 0:
		return runs.Usagef("-for=%v: want a positive duration", o.duration)
	case o.clients < 1 || o.clients > client.CallsMaxDefault:
		return runs.Usagef("-clients=%d: want 1 to %d", o.clients, client.CallsMaxDefault)
	case o.keys < 1:
		return runs.Usagef("-keys=%d: want at least 1", o.keys)
	case o.bytes < 0 || o.bytes > region.MaxValueSize:
		return runs.Usagef("-bytes=%d: want 0 to %d", o.bytes, region.MaxValueSize)
	case o.reads < 0 || o.reads > 1:
		return runs.Usagef("-read-fraction=%v: want 0 to 1", o.reads)
	}
	return nil
}

// run benchmarks a cluster. The options must be valid.
func (o benchOptions) run(ctx context.Context, topology daemon.Topology, id *secure.Identity, out io.Writer) error {
	options := client.Options{ClusterID: topology.Cluster}
	if id != nil {
		options.TLS = id.Client()
	}
	pdAddrs := xslices.Map(topology.PD, func(p daemon.NodeAddrs) string { return p.Clients })
	c, err := client.New(pdAddrs, options)
	if err != nil {
		return err
	}
	benchErr := bench(ctx, c, o, out)
	closeErr := c.Close()
	return errors.Join(benchErr, closeErr)
}

// histogram is a latency histogram in microseconds. Its buckets have a relative error of at most
// 3%, so memory use does not grow with the duration of the benchmark.
type histogram map[uint64]int

// significantBits is the number of leading bits of a latency that select its bucket.
const significantBits = 6

// add counts a latency in the bucket whose lower bound has the same significant bits.
func (h histogram) add(d time.Duration) {
	us := uint64(max(d.Microseconds(), 1))
	droppedBits := max(bits.Len64(us)-significantBits, 0)
	bucket := us >> droppedBits << droppedBits
	h[bucket]++
}

// count returns the number of latencies.
func (h histogram) count() (n int) {
	for _, inBucket := range h {
		n += inBucket
	}
	return n
}

// quantile returns the latency at the given quantile, from 0 to 1, in milliseconds. It is the lower
// bound of a bucket, or 0 if h is empty.
func (h histogram) quantile(share float64) (ms float64) {
	left := int(share * float64(h.count())) // latencies below the quantile that remain to be passed
	var last uint64
	for _, us := range slices.Sorted(maps.Keys(h)) {
		last = us
		if left < h[us] {
			break
		}
		left -= h[us]
	}
	return float64(last) / 1000
}

// bench generates load until the duration elapses or ctx is canceled, prints the results, and
// deletes its keys.
func bench(ctx context.Context, c *client.Client, o benchOptions, out io.Writer) error {
	target, err := connectBench(ctx, c)
	if err != nil {
		return err
	}

	var mu sync.Mutex // guards the histograms
	took := map[string]histogram{"get": {}, "put": {}}
	l := load.Load{Clients: o.clients, Duration: o.duration}
	// The only error is an interrupt, after which the results so far are printed.
	result, _ := l.Repeat(ctx, func(ctx context.Context, sender *load.Client) error {
		kind, err := o.request(ctx, target)
		if latency, ok := sender.Done(err); ok {
			mu.Lock()
			defer mu.Unlock()
			took[kind].add(latency)
		}
		return nil
	})
	lasted := result.Elapsed

	rate := func(n int) float64 { return float64(n) / lasted.Seconds() }
	total := took["get"].count() + took["put"].count()
	fmt.Fprintf(out, "%.0f requests/s with %d clients in %v\n", rate(total), o.clients, lasted.Round(time.Millisecond))
	for _, kind := range []string{"get", "put"} {
		if h := took[kind]; len(h) > 0 {
			fmt.Fprintf(out, "  %s %8.0f/s   p50 %.1f ms   p99 %.1f ms   max %.1f ms\n", kind, rate(h.count()),
				h.quantile(0.5), h.quantile(0.99), h.quantile(1))
		}
	}
	if result.Failures > 0 {
		fmt.Fprintf(out, "  %d failed; last error: %v\n", result.Failures, result.LastErr)
	}

	// The keys are deleted even after an interrupt.
	return target.do(context.WithoutCancel(ctx), func(kv benchAPI) error {
		_, _, err := kv.DeleteRange([]byte(benchPrefix), []byte(benchEnd))
		return err
	})
}

// benchAPI has the calls of the benchmark, which exist in the raw and in the transactional API.
type benchAPI interface {
	Get(key []byte) (value []byte, found bool, _ *ordealpb.ServedAt, _ error)
	Put(key, value []byte) (*ordealpb.ServedAt, error)
	DeleteRange(start, end []byte) (done []byte, _ []*ordealpb.ServedAt, _ error)
}

// benchTarget is a cluster that serves either API.
type benchTarget struct {
	client *client.Client
	// isTransactional makes each call a transaction.
	isTransactional bool
}

// connectBench establishes the connection, and determines the API.
func connectBench(ctx context.Context, c *client.Client) (benchTarget, error) {
	_, _, err := c.Get(ctx, []byte(benchPrefix))
	if errors.Is(err, client.ErrInvalid) { // the key is valid, so the API is not
		t := benchTarget{client: c, isTransactional: true}
		return t, t.get(ctx, []byte(benchPrefix))
	}
	return benchTarget{client: c}, err
}

func (t benchTarget) do(ctx context.Context, f func(benchAPI) error) error {
	return t.client.Do(ctx, func(kv *kvclient.Client) error {
		if t.isTransactional {
			return f(kv.Txn())
		}
		return f(kv)
	})
}

func (t benchTarget) get(ctx context.Context, key []byte) error {
	return t.do(ctx, func(kv benchAPI) error {
		_, _, _, err := kv.Get(key)
		return err
	})
}

// request sends one random request, and returns its kind.
func (o benchOptions) request(ctx context.Context, t benchTarget) (kind string, err error) {
	key := fmt.Appendf(nil, "%s%08d", benchPrefix, rand.IntN(o.keys))
	if rand.Float64() < o.reads {
		return "get", t.get(ctx, key)
	}
	return "put", t.do(ctx, func(kv benchAPI) error {
		_, err := kv.Put(key, load.RandomValue(o.bytes))
		return err
	})
}
