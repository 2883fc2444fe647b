package live_test

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/cluster"
	"ordeal/cluster/live"
	"ordeal/internal/kv/proto/kvrpcpb"
	"ordeal/system/kvclient"
	"ordeal/world"
)

const (
	// waitTimeout bounds every wait for a healthy or recovering cluster. Only a failing test waits
	// that long.
	waitTimeout = 20 * time.Second
	// pollPause is the polling interval.
	pollPause = 5 * time.Millisecond
	// ackedMin is the number of writes that must be acknowledged to each writer in each phase of
	// the test.
	ackedMin = 50
)

// TestRealSmoke runs the simulation's actors, three stores and PD, in the real world. The cluster
// serves requests and splits a region. The leader is then killed while clients write, and later
// restarts, catches up and becomes leader again. No acknowledged write may be lost. TestMain checks
// for leaked goroutines.
func TestRealSmoke(t *testing.T) {
	t.Parallel()
	c := startRealCluster(t)
	runProc(t, c, "basics", func(p world.Proc) error { return runBasicOps(c.Client(p)) })
	runProc(t, c, "split", func(p world.Proc) error { return splitAt(p, c, "m") })

	writers := startWriters(t, c, "a", "z")
	writers.awaitMore(t)
	victim := awaitLeaders(t, c, 0)[0]
	_, err := c.Crash(victim)
	require.NoError(t, err)
	require.False(t, c.Up(victim))
	writers.awaitMore(t)
	awaitLeaders(t, c, victim)
	require.NoError(t, c.Restart(victim))
	writers.awaitMore(t)
	acked := writers.stop(t)

	require.NoError(t, c.WaitQuiescent(waitTimeout))
	runProc(t, c, "read", func(p world.Proc) error { return readAll(c.Client(p), acked) })
	// The restarted store has caught up if it can become leader and serve all data.
	runProc(t, c, "transfer", func(p world.Proc) error { return transferAllLeaders(p, c, victim) })
	runProc(t, c, "read again", func(p world.Proc) error { return readAll(c.Client(p), acked) })
	require.NoError(t, c.Close())
}

func startRealCluster(t *testing.T) *live.Real {
	cfg := cluster.DefaultRealConfig()
	cfg.Clients = 2
	// Only the test transfers leadership.
	cfg.PD.Schedulers = nil
	c, err := live.NewReal(cfg, t.TempDir())
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, c.Close()) })
	require.NoError(t, c.Start())
	return c
}

func runProc(t *testing.T, c *live.Real, name string, f func(world.Proc) error) {
	t.Helper()
	require.NoError(t, c.Do(cluster.SetupNode, name, f), name)
}

// runBasicOps runs each basic client operation once.
func runBasicOps(cl *kvclient.Client) error {
	key := []byte("basic")
	value := []byte("one")
	if _, err := cl.Put(key, value); err != nil {
		return err
	}
	got, found, _, err := cl.Get(key)
	if err != nil || !found || string(got) != "one" {
		return fmt.Errorf("get: %q, %v, %v", got, found, err)
	}
	swapped, seen, _, _, err := cl.CompareAndSwap(key, []byte("two"), false, []byte("three"))
	if err != nil || swapped || string(seen) != "one" {
		return fmt.Errorf("compare-and-swap should fail: swapped %v, saw %q, %v", swapped, seen, err)
	}
	swapped, _, _, _, err = cl.CompareAndSwap(key, value, false, []byte("two"))
	if err != nil || !swapped {
		return fmt.Errorf("compare-and-swap should succeed: swapped %v, %v", swapped, err)
	}
	swapped, _, _, _, err = cl.CompareAndDelete(key, []byte("two"))
	if err != nil || !swapped {
		return fmt.Errorf("compare and delete: %v, %v", swapped, err)
	}
	if _, found, _, err = cl.Get(key); err != nil || found {
		return fmt.Errorf("get of a deleted key: %v, %v", found, err)
	}
	return nil
}

// splitAt writes keys on both sides of border, splits the only region there, and scans across the
// split.
func splitAt(p world.Proc, c *live.Real, border string) error {
	cl := c.Client(p)
	keys := []string{"b", "l", border, "n"}
	for _, k := range keys {
		if _, err := cl.Put([]byte(k), []byte("v"+k)); err != nil {
			return err
		}
	}
	halves, err := cl.Split([]byte(border))
	if err != nil {
		return err
	}
	if len(halves) != 2 || string(halves[0].GetEndKey()) != border || string(halves[1].GetStartKey()) != border {
		return fmt.Errorf("split into %v", halves)
	}
	pairs, witnesses, err := cl.Scan([]byte("b"), []byte("z"), 100)
	if err != nil {
		return err
	}
	want := func(k string, kv *kvrpcpb.KvPair) bool {
		return string(kv.GetKey()) == k && string(kv.GetValue()) == "v"+k
	}
	if len(witnesses) != 2 || !slices.EqualFunc(keys, pairs, want) {
		return fmt.Errorf("scan across the split: got %v in %d parts", pairs, len(witnesses))
	}
	return nil
}

// awaitLeaders waits until both regions have a leader that is not on the excluded store, and
// returns the leaders' stores.
func awaitLeaders(t *testing.T, c *live.Real, not world.NodeID) []world.NodeID {
	t.Helper()
	var stores []world.NodeID
	runProc(t, c, "leaders", func(p world.Proc) error {
		return poll(p, "leaders of both halves", func() error {
			stores = nil
			for _, r := range c.Regions() {
				if r.Leader != 0 && r.Leader != not {
					stores = append(stores, r.Leader)
				}
			}
			if len(stores) != 2 {
				return fmt.Errorf("leaders only on stores %v", stores)
			}
			return nil
		})
	})
	return stores
}

// transferAllLeaders transfers the leadership of every region to the given store.
func transferAllLeaders(p world.Proc, c *live.Real, store world.NodeID) error {
	return poll(p, "transfer", func() error {
		var waiting error
		for _, r := range c.Regions() {
			if r.Leader != store {
				err := c.TransferLeader(p, r.ID, store)
				waiting = errors.Join(waiting, fmt.Errorf("region %d is led by %d: %v", r.ID, r.Leader, err))
			}
		}
		return waiting
	})
}

func readAll(cl *kvclient.Client, acked map[string]string) error {
	for _, key := range slices.Sorted(maps.Keys(acked)) {
		got, found, _, err := cl.Get([]byte(key))
		if err != nil || !found || string(got) != acked[key] {
			return fmt.Errorf("%s: wrote %s, read %q (found: %v, error: %v)", key, acked[key], got, found, err)
		}
	}
	return nil
}

// poll calls the given function until it returns nil.
func poll(p world.Proc, what string, cond func() error) error {
	for end := p.Now().Add(waitTimeout); ; p.Sleep(pollPause) {
		err := cond()
		if err == nil {
			return nil
		}
		if p.Now() >= end {
			return fmt.Errorf("%s: timed out after %v: %w", what, waitTimeout, err)
		}
	}
}

// writers is a set of clients that write disjoint keys until they are stopped.
type writers struct {
	c       *live.Real
	stopped atomic.Bool
	// acked counts each writer's acknowledged writes, and results receives them when the writer
	// stops.
	acked   []atomic.Int64
	results []chan writerResult
}

type writerResult struct {
	acked map[string]string
	err   error
}

// startWriters starts one writer for each key prefix.
func startWriters(t *testing.T, c *live.Real, prefixes ...string) *writers {
	t.Helper()
	w := &writers{c: c, acked: make([]atomic.Int64, len(prefixes))}
	for i, prefix := range prefixes {
		done := make(chan writerResult, 1)
		w.results = append(w.results, done)
		c.World.Go(cluster.FirstClient+world.NodeID(i), "writer "+prefix, func(p world.Proc) {
			r := writerResult{err: errors.New("writer was terminated")}
			defer func() { done <- r }()
			r.acked, r.err = w.write(c.Client(p), prefix, &w.acked[i])
		})
	}
	return w
}

// write writes until it is stopped. It returns only errors that no fault can explain.
func (w *writers) write(cl *kvclient.Client, prefix string, count *atomic.Int64) (map[string]string, error) {
	acked := map[string]string{}
	for i := 0; !w.stopped.Load(); i++ {
		key := fmt.Sprintf("%s%06d", prefix, i)
		value := fmt.Sprint("value ", i)
		_, err := cl.Put([]byte(key), []byte(value))
		switch {
		case err == nil:
			acked[key] = value
			count.Add(1)
		case errors.Is(err, kvclient.ErrOutcomeUnknown), errors.Is(err, kvclient.ErrNotExecuted):
		default:
			return acked, err
		}
	}
	return acked, nil
}

// awaitMore waits until every writer has ackedMin more acknowledged writes.
func (w *writers) awaitMore(t *testing.T) {
	t.Helper()
	var target []int64
	for i := range w.acked {
		target = append(target, w.acked[i].Load()+ackedMin)
	}
	runProc(t, w.c, "await writes", func(p world.Proc) error {
		return poll(p, "writes", func() error {
			for i := range w.acked {
				if n := w.acked[i].Load(); n < target[i] {
					return fmt.Errorf("writer %d has had %d writes acknowledged, want %d", i, n, target[i])
				}
			}
			return nil
		})
	})
}

// stop stops the writers and returns all acknowledged writes.
func (w *writers) stop(t *testing.T) map[string]string {
	t.Helper()
	w.stopped.Store(true)
	all := map[string]string{}
	for _, done := range w.results {
		r := <-done
		require.NoError(t, r.err)
		maps.Copy(all, r.acked)
	}
	return all
}
