package main

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/anishathalye/porcupine"

	"ordeal/checker"
	"ordeal/checker/lincheck"
	"ordeal/internal/load"
	"ordeal/system/client"
)

const (
	// checkedKeys is the number of keys of the checked workload, and so bounds the regions that the
	// workload keeps awake.
	checkedKeys = 20
	// checkTimeout limits the search for a linearization of one key.
	checkTimeout = time.Minute
	// printedFailuresMax is the number of failed operations of a workload whose errors are printed.
	printedFailuresMax = 5
)

// access is the input of an operation in a history. The output of a get is the value, or "" if the
// key does not exist.
type access struct {
	key string
	// value is the value of a put, or "" for a get.
	value string
}

// registers is the model of a history: each key is a register.
var registers = porcupine.Model{
	Partition: func(operations []porcupine.Operation) (partitions [][]porcupine.Operation) {
		byKey := map[string][]porcupine.Operation{}
		for _, o := range operations {
			key := o.Input.(access).key
			byKey[key] = append(byKey[key], o)
		}
		return slices.Collect(maps.Values(byKey))
	},
	Init: func() any { return "" },
	Step: func(state, input, output any) (bool, any) {
		if value := input.(access).value; value != "" {
			return true, value
		}
		return output == state, state
	},
}

// history records puts of unique values and gets on a few keys. It is safe for concurrent use.
type history struct {
	keys []string
	// lastValue is the number that the latest put writes.
	lastValue atomic.Int64

	// mu guards operations.
	mu         sync.Mutex
	operations []porcupine.Operation
}

// newHistory returns an empty history whose keys are spread over the given number of regions. The
// keys are new, even in a cluster that an earlier run has used.
func newHistory(regions int) *history {
	h := &history{}
	for i := range checkedKeys {
		key := fmt.Sprintf("%s-%d-%d", regionKey(i*regions/checkedKeys), time.Now().UnixNano(), i)
		h.keys = append(h.keys, key)
	}
	return h
}

// perform sends an operation, and records it unless it certainly had no effect.
func (h *history) perform(ctx context.Context, c *client.Client, clientID int, a access) (err error) {
	o := porcupine.Operation{ClientId: clientID, Input: a, Call: int64(time.Since(started))}
	if a.value == "" {
		var value []byte
		value, _, err = c.Get(ctx, []byte(a.key))
		o.Output = string(value)
	} else {
		err = c.Put(ctx, []byte(a.key), []byte(a.value))
	}
	o.Return = int64(time.Since(started))
	if err != nil {
		if a.value == "" || errors.Is(err, client.ErrNotDone) {
			return err
		}
		o.Return = math.MaxInt64 // the put may take effect at any later time
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	h.operations = append(h.operations, o)
	return err
}

// verify reads all keys, so that the loss of a last write shows, and then calls check.
func (h *history) verify(ctx context.Context, c *client.Client) (operations int, err error) {
	for _, key := range h.keys {
		read := func() error { return h.perform(ctx, c, 0 /* clientID */, access{key: key}) }
		if err := poll(ctx, readTimeout, "read "+key, read); err != nil {
			return 0, err
		}
	}
	return h.check()
}

// check returns the number of operations, or an error unless they are linearizable and include an
// acknowledged put.
func (h *history) check() (operations int, err error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	isAcknowledgedPut := func(o porcupine.Operation) bool {
		return o.Input.(access).value != "" && o.Return != math.MaxInt64
	}
	if !slices.ContainsFunc(h.operations, isAcknowledgedPut) {
		return 0, errors.New("no put was acknowledged")
	}
	result := lincheck.Check(registers, h.operations, checker.Options{KeyTimeout: checkTimeout})
	if result.Verdict != checker.OK {
		return 0, fmt.Errorf("check linearizability: %v", result)
	}
	return len(h.operations), nil
}

// workload adds operations to a history at a constant rate.
type workload struct {
	// stop ends the operations, and waits for those in progress.
	stop func()

	// mu guards the fields below until stop has returned.
	mu sync.Mutex
	// puts holds all puts. The latency of a failed one is the time until its failure.
	puts []timedPut
	// failures counts the operations that have returned an error.
	failures int
}

// start starts a workload with the given number of operations per second, of which half are puts.
func (h *history) start(ctx context.Context, c *client.Client, rate int) *workload {
	l := load.Load{Clients: steadyClients, Rate: rate}
	done := make(chan struct{})
	w := &workload{stop: func() {
		l.Stop()
		<-done
	}}
	operate := func(ctx context.Context, caller *load.Client) error {
		a := access{key: h.keys[caller.Operation/2%checkedKeys]}
		if caller.Operation%2 == 0 {
			a.value = strconv.FormatInt(h.lastValue.Add(1), 10)
		}
		err := h.perform(ctx, c, caller.ID, a)
		latency := time.Since(caller.Due)
		w.mu.Lock()
		defer w.mu.Unlock()
		if err != nil {
			w.failures++
			if w.failures <= printedFailuresMax {
				progress("an operation has failed after %v: %v", latency.Round(time.Millisecond), err)
			}
		}
		if a.value != "" {
			w.puts = append(w.puts, timedPut{due: caller.Due, latency: latency})
		}
		return nil
	}
	go func() {
		defer close(done)
		_, _ = l.Repeat(ctx, operate) // fails only if ctx ends, which the scenario notices too
	}()
	return w
}

// putLatencies returns the sorted latencies of the puts that were due in [from, to). The workload
// must have stopped.
func (w *workload) putLatencies(from, to time.Time) []time.Duration {
	return sortedLatencies(w.puts, from, to)
}
