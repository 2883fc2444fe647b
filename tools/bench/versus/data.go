package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"

	"ordeal/internal/load"
)

// regions is the number of parts of a data set that the calls distinguish.
const regions = 3

// dataSet describes the contents of a cluster. All calls write the value that a key already has, so
// every read can be verified. Neither system notices that.
type dataSet struct {
	name       string
	keys       int
	valueBytes int
	// isTransactional selects the store's API.
	isTransactional bool
	// regions is the number of equal regions into which the keys are split at first. A measurement fails
	// if it has changed. It is 0 for a data set that starts empty, and splits as it grows.
	regions int
}

var (
	small         = &dataSet{name: "256 B", keys: 96_000, valueBytes: 256, regions: 1}
	transactional = &dataSet{name: "256 B", keys: 96_000, valueBytes: 256, isTransactional: true, regions: regions}
	manyRegions   = &dataSet{name: "256 B in 48 regions", keys: 24_000, valueBytes: 256, regions: 48}
	medium        = &dataSet{name: "4 KiB", keys: 6_000, valueBytes: 4 << 10, regions: 1}
	large         = &dataSet{name: "500 KB", keys: 60, valueBytes: 500_000, regions: 1}
	// uncached has ten times the 32 MiB of a store's block cache.
	uncached = &dataSet{name: "320 MiB of 256 B", keys: 10 * 32 << 20 / 256, valueBytes: 256, regions: 4}
	// growing has so many keys that a random one is almost always new.
	growing = &dataSet{name: "256 B at new keys", keys: 1 << 36, valueBytes: 256}
)

// regionKeys returns the number of keys in each region.
func (d *dataSet) regionKeys() int { return d.keys / regions }

// keyPrefix precedes the index of a key.
const keyPrefix = "key-"

// key returns the key with an index. Keys sort as their indexes do.
func key(i int) []byte { return fmt.Appendf(make([]byte, 0, 16), keyPrefix+"%012d", i) }

// randomBytes holds all values. It is much longer than a block, so the values cannot be compressed.
var randomBytes = sync.OnceValue(func() []byte {
	b := make([]byte, 16<<20)
	_, _ = rand.NewChaCha8([32]byte{}).Read(b) // never fails
	return b
})

// value returns the value of the key with an index, which the caller must not modify.
func (d *dataSet) value(i int) []byte {
	all := randomBytes()
	offset := i * d.valueBytes % (len(all) - d.valueBytes)
	return all[offset : offset+d.valueBytes : offset+d.valueBytes]
}

// putAll writes the keys with the given indexes in one call.
func (d *dataSet) putAll(ctx context.Context, c client, indexes []int) error {
	keys, values := make([][]byte, len(indexes)), make([][]byte, len(indexes))
	for n, i := range indexes {
		keys[n], values[n] = key(i), d.value(i)
	}
	return c.putAll(ctx, keys, values)
}

const (
	// fillClients is the number of clients that fill a cluster.
	fillClients = 16
	// fillKeysMax and fillBytesMax are within etcd's limits on a transaction.
	fillKeysMax  = 128
	fillBytesMax = 1 << 20
)

// fill writes the keys with the given indexes, in batches.
func (d *dataSet) fill(ctx context.Context, c client, indexes []int) error {
	if len(indexes) == 0 {
		return nil
	}
	batch := min(fillKeysMax, fillBytesMax/d.valueBytes)
	l := load.Load{Clients: fillClients, Operations: int64((len(indexes) + batch - 1) / batch)}
	_, err := l.Repeat(ctx, func(ctx context.Context, sender *load.Client) error {
		first := int(sender.Operation) * batch
		return d.putAll(ctx, c, indexes[first:min(first+batch, len(indexes))])
	})
	return err
}

// indexes returns the indexes of all keys, in order.
func (d *dataSet) indexes() []int {
	all := make([]int, d.keys)
	for i := range all {
		all[i] = i
	}
	return all
}
