package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"strconv"

	"ordeal/internal/xslices"
)

// library is the way in which the store is called.
type library string

const (
	ownLibrary  library = ""
	tikvLibrary library = " through client-go"
	// ownConnections gives each worker a client of its own, on both sides.
	ownConnections library = " on separate connections"
)

// row is one comparison of rates.
type row struct {
	call    *call
	clients int
	data    *dataSet
	library library
}

// isSeparate reports whether the row is left out of the main table and its mean.
func (r row) isSeparate() bool { return r.library == ownConnections || r.data == growing }

// String returns the name by which -run selects the row.
func (r row) String() string {
	unit := "clients"
	if r.clients == 1 {
		unit = "client"
	}
	return fmt.Sprintf("%s%s, %d %s, %s", r.call.name, r.library, r.clients, unit, r.data.name)
}

// selectRows returns the rows whose names match. Those of one data set are adjacent.
func selectRows(pattern *regexp.Regexp) (rows []row) {
	add := func(data *dataSet, l library, clients []int, calls ...*call) {
		for _, c := range calls {
			for _, n := range clients {
				rows = append(rows, row{call: c, clients: n, data: data, library: l})
			}
		}
	}
	extremes, some := []int{1, 256}, []int{16}
	add(small, ownLibrary, []int{1, 16, 256}, get, put)
	add(small, ownLibrary, extremes, deletion, compareAndSwap, batchPut, shortScan, longScan)
	add(small, tikvLibrary, extremes, get, put)
	add(small, ownConnections, []int{16, 256}, get, put)
	add(transactional, ownLibrary, extremes, localTransaction, wideTransaction, counter)
	add(transactional, tikvLibrary, extremes, localTransaction)
	add(medium, ownLibrary, some, get, put, shortScan)
	add(large, ownLibrary, some, get, put, shortScan)
	add(uncached, ownLibrary, some, get, shortScan)
	add(growing, ownLibrary, []int{256}, put)
	return xslices.Filter(rows, func(r row) bool { return pattern.MatchString(r.String()) })
}

// call is a kind of operation.
type call struct {
	name string
	// perform performs the operation once, and verifies its result.
	perform func(context.Context, *worker) error
}

// worker is one of the concurrent clients of a measurement.
type worker struct {
	*measurement
	// client is that of the measurement, or the worker's own.
	client client
	rand   *rand.Rand
}

var (
	get              = &call{"get", performGet}
	put              = &call{"put", performPut}
	deletion         = &call{"delete", performDelete}
	compareAndSwap   = &call{"compare-and-swap", performCompareAndSwap}
	batchPut         = &call{"batch of 100 puts", performBatchPut}
	shortScan        = &call{"scan of 10 keys", scanOf(10)}
	longScan         = &call{"scan of 1,000 keys", scanOf(1000)}
	localTransaction = &call{"transaction in one region", transactionAcross(1)}
	wideTransaction  = &call{"transaction across three regions", transactionAcross(regions)}
	counter          = &call{"hot counter", performIncrement}
)

var (
	// errConflict indicates that a transaction was given up after a conflict, because the load has ended.
	errConflict = errors.New("conflict")
	// errExhausted indicates that no key is left to delete.
	errExhausted = errors.New("all keys are deleted")
)

// verify returns an error unless the key with an index has the given value.
func (w *worker) verify(i int, value []byte) error {
	if !bytes.Equal(value, w.data.value(i)) {
		return fmt.Errorf("%s has a wrong value of %d bytes", key(i), len(value))
	}
	return nil
}

func performGet(ctx context.Context, w *worker) error {
	i := w.rand.IntN(w.data.keys)
	value, err := w.client.get(ctx, key(i))
	if err != nil {
		return err
	}
	return w.verify(i, value)
}

func performPut(ctx context.Context, w *worker) error {
	i := w.rand.IntN(w.data.keys)
	return w.client.put(ctx, key(i), w.data.value(i))
}

// performDelete deletes a key that exists, since etcd does less for a missing one.
func performDelete(ctx context.Context, w *worker) error {
	n := int(w.deleted.Add(1))
	if n > len(w.deletionOrder) {
		return errExhausted
	}
	return w.client.delete(ctx, key(w.deletionOrder[n-1]))
}

func performCompareAndSwap(ctx context.Context, w *worker) error {
	i := w.rand.IntN(w.data.keys)
	swapped, err := w.client.compareAndSwap(ctx, key(i), w.data.value(i), w.data.value(i))
	if err == nil && !swapped {
		return fmt.Errorf("%s was not swapped", key(i))
	}
	return err
}

// distinctKeys returns the indexes of n random keys, which are spread over the given number of regions.
func (w *worker) distinctKeys(n, across int) (indexes []int) {
	size, first := w.data.regionKeys(), w.rand.IntN(regions)
	for len(indexes) < n {
		region := (first + len(indexes)%across) % regions
		if i := region*size + w.rand.IntN(size); !slices.Contains(indexes, i) {
			indexes = append(indexes, i)
		}
	}
	return indexes
}

func performBatchPut(ctx context.Context, w *worker) error {
	indexes := w.distinctKeys(100, 1)
	slices.Sort(indexes)
	return w.data.putAll(ctx, w.client, indexes)
}

// scanOf returns a scan of n keys. Its range has no more, because etcd would count them all.
func scanOf(n int) func(context.Context, *worker) error {
	return func(ctx context.Context, w *worker) error {
		first := w.rand.IntN(w.data.keys - n + 1)
		values, err := w.client.scan(ctx, key(first), key(first+n), n)
		if err != nil {
			return err
		}
		if len(values) != n {
			return fmt.Errorf("the scan from %s has %d keys, want %d", key(first), len(values), n)
		}
		return w.verify(first+n-1, values[n-1])
	}
}

// transactionAcross returns a transaction that reads and writes three keys in a number of regions.
func transactionAcross(n int) func(context.Context, *worker) error {
	return func(ctx context.Context, w *worker) error {
		indexes := w.distinctKeys(3, n)
		var wrong error
		change := func(values [][]byte) [][]byte {
			for k, i := range indexes {
				wrong = errors.Join(wrong, w.verify(i, values[k]))
			}
			return values
		}
		err := w.client.update(ctx, xslices.Map(indexes, key), change, w.isRunning)
		return errors.Join(err, wrong)
	}
}

// counterKey follows all keys of the data sets.
var counterKey = []byte("total")

// parseCounter returns the value of the counter. A missing one is 0.
func parseCounter(value []byte) int64 {
	n, _ := strconv.ParseInt(string(value), 10, 64)
	return n
}

func performIncrement(ctx context.Context, w *worker) error {
	change := func(values [][]byte) [][]byte { return [][]byte{strconv.AppendInt(nil, parseCounter(values[0])+1, 10)} }
	err := w.client.update(ctx, [][]byte{counterKey}, change, w.isRunning)
	if err == nil {
		w.increments.Add(1)
	}
	return err
}
