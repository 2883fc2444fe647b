package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"time"

	"ordeal/internal/load"
)

// sample is the result of one measurement.
type sample struct {
	// rate is the number of calls per second.
	rate float64
	// cpuMicros is the CPU time of the servers and the clients per call.
	cpuMicros float64
}

// rateResult holds the samples of one row.
type rateResult struct {
	row     row
	samples pair[[]sample]
}

// compareRates measures rows. After an error, it returns the results so far.
func compareRates(ctx context.Context, o options, systems pair[system], rows []row) (results []rateResult, err error) {
	for len(rows) > 0 && err == nil {
		end := slices.IndexFunc(rows, func(r row) bool { return r.data != rows[0].data })
		if end < 0 {
			end = len(rows)
		}
		var more []rateResult
		more, err = compareOnData(ctx, o, systems, rows[:end])
		results, rows = append(results, more...), rows[end:]
	}
	return results, err
}

// longWindow is the duration of the single measurement of a growing data set.
const longWindow = time.Minute

// compareOnData measures rows that share a data set. Both clusters keep running, so that the
// measurements of a pair are seconds apart.
func compareOnData(ctx context.Context, o options, systems pair[system], rows []row) (results []rateResult, _ error) {
	data := rows[0].data
	var clusters pair[cluster]
	for i := range systems {
		progress("%s: preparing %s", systems[i].name, data.name)
		dir := filepath.Join(o.dir, systems[i].name+"-data")
		defer os.RemoveAll(dir)
		clusters[i] = systems[i].newCluster(dir, data)
		defer clusters[i].kill()
		if err := startFilled(ctx, clusters[i], data); err != nil {
			return nil, fmt.Errorf("%s: %w", systems[i].name, err)
		}
	}
	for _, r := range rows {
		result := rateResult{row: r}
		o := o
		if r.data == growing {
			o.pairs, o.window = 1, longWindow
		}
		for n := range o.pairs {
			for i, c := range clusters {
				if err := awaitIdle(slices.Concat(clusters[0].pids(), clusters[1].pids())); err != nil {
					return results, err
				}
				s, err := measure(ctx, o, c, r, uint64(n))
				if err == nil {
					err = c.checkRegions(ctx)
				}
				if err != nil {
					return results, fmt.Errorf("%s: %v: %w", systems[i].name, r, err)
				}
				result.samples[i] = append(result.samples[i], s)
			}
		}
		progress("%v: %.2f", r, result.ratio())
		results = append(results, result)
	}
	return results, nil
}

// startFilled starts a new cluster, and writes a data set to it.
func startFilled(ctx context.Context, c cluster, data *dataSet) error {
	cl, err := startServing(ctx, c, data)
	if err != nil {
		return err
	}
	if err := c.prepare(ctx); err != nil || data.regions == 0 {
		return err
	}
	return data.fill(ctx, cl, data.indexes())
}

const (
	// Processes are idle if they use less than idleCores during idleSpan.
	idleCores = 0.25
	idleSpan  = 200 * time.Millisecond
	// idleWaitMax bounds the wait for that.
	idleWaitMax = 20 * time.Second
)

// awaitIdle waits until processes have finished the background work of earlier loads.
func awaitIdle(pids []int) error {
	before, err := sumOver(pids, cpuSeconds)
	for began := time.Now(); err == nil && time.Since(began) < idleWaitMax; {
		time.Sleep(idleSpan)
		var after float64
		if after, err = sumOver(pids, cpuSeconds); after-before < idleCores*idleSpan.Seconds() {
			break
		}
		before = after
	}
	return err
}

// measurement is the state that the workers of one load share.
type measurement struct {
	data   *dataSet
	client client
	// ended is set when no more calls may start.
	ended atomic.Bool
	// completed counts the successful calls.
	completed atomic.Int64
	// deletionOrder holds the indexes of all keys in a random order, and deleted counts its used elements.
	deletionOrder []int
	deleted       atomic.Int64
	// increments counts the committed increments of the counter.
	increments atomic.Int64
}

func (m *measurement) isRunning() bool { return !m.ended.Load() }

// reading is a reading of the clock, of the completed calls, and of the CPU time in seconds.
type reading struct {
	at         time.Time
	calls, cpu float64
}

func (m *measurement) read(c cluster) (reading, error) {
	r := reading{at: time.Now(), calls: float64(m.completed.Load())}
	var err error
	r.cpu, err = sumOver(append(c.pids(), os.Getpid()), cpuSeconds)
	return r, err
}

// measure runs the load of a row. Any failed call is an error. Both systems get the same keys for the
// same number of a pair.
func measure(ctx context.Context, o options, c cluster, r row, number uint64) (s sample, err error) {
	m := &measurement{data: r.data}
	if m.client, err = c.connect(ctx, r.library); err != nil {
		return s, err
	}
	workers := make([]*worker, r.clients)
	for i := range workers {
		workers[i] = &worker{measurement: m, client: m.client, rand: rand.New(rand.NewPCG(o.seed, number<<32|uint64(i)))}
		if r.library == ownConnections {
			own, closer, err := c.connectAnew(ctx)
			if err != nil {
				return s, err
			}
			defer closer.Close()
			workers[i].client = own
			if err := performGet(ctx, workers[i]); err != nil {
				return s, err
			}
		}
	}
	if r.call == deletion {
		m.deletionOrder = rand.New(rand.NewPCG(o.seed, number)).Perm(r.data.keys)
	}
	if r.call == counter {
		if err := m.client.put(ctx, counterKey, []byte("0")); err != nil {
			return s, err
		}
	}

	loading, stop := context.WithCancel(ctx)
	defer stop()
	ended := make(chan error, 1)
	go func() {
		ended <- load.Parallel(ctx, r.clients, func(ctx context.Context, i int) error {
			defer stop() // a load that runs out of keys has a shorter window
			return workers[i].work(ctx, r.call)
		})
	}()
	sleep(loading, o.warmUp)
	first, firstErr := m.read(c)
	sleep(loading, o.window)
	last, lastErr := m.read(c)
	m.ended.Store(true)
	if err := errors.Join(<-ended, firstErr, lastErr); err != nil {
		return s, err
	}

	calls := last.calls - first.calls
	if calls == 0 {
		return s, errors.New("no call completed during the measurement; change -warm or -window")
	}
	s = sample{rate: calls / last.at.Sub(first.at).Seconds(), cpuMicros: 1e6 * (last.cpu - first.cpu) / calls}
	return s, m.finish(ctx)
}

// work performs calls until the load ends.
func (w *worker) work(ctx context.Context, c *call) error {
	for w.isRunning() {
		switch err := c.perform(ctx, w); {
		case errors.Is(err, errExhausted), errors.Is(err, errConflict):
			return nil
		case err != nil:
			return err
		}
		w.completed.Add(1)
	}
	return nil
}

// finish verifies the counter, and writes the deleted keys again.
func (m *measurement) finish(ctx context.Context) error {
	if want := m.increments.Load(); want > 0 {
		value, err := m.client.get(ctx, counterKey)
		if err != nil {
			return err
		}
		if got := parseCounter(value); got != want {
			return fmt.Errorf("the counter is %d after %d increments", got, want)
		}
	}
	deleted := m.deletionOrder[:min(int(m.deleted.Load()), len(m.deletionOrder))]
	slices.Sort(deleted)
	return m.data.fill(ctx, m.client, deleted)
}

// sleep waits for a time, or until ctx is done.
func sleep(ctx context.Context, d time.Duration) {
	select {
	case <-time.After(d):
	case <-ctx.Done():
	}
}
