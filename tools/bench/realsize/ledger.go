package main

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"ordeal/internal/load"
	"ordeal/internal/xslices"
	"ordeal/system/client"
)

const (
	// keyBytes is the size of a key: its position, its write's number, and the size of its value.
	keyBytes = 8 + 4 + 4
	// valueBytesMax is the largest value that a store accepts.
	valueBytesMax = 1 << 20
	// poolBytes is the size of the random data from which values are cut. It is far larger than any
	// unit that the store compresses.
	poolBytes = 64 << 20
	// bucketBits is the number of leading key bits by which a histogram counts.
	bucketBits = 16
	// sequentialShift spaces sequential keys so that a bucket holds 64 of them. Their order wraps
	// around after 4 million writes.
	sequentialShift = 64 - bucketBits - 6
	// scanBytes is the approximate size of the response to one scan.
	scanBytes = 2 << 20
	// readTimeout limits one read, including retries.
	readTimeout = time.Minute
)

// pool returns the random data from which values are cut.
var pool = sync.OnceValue(func() []byte {
	data := make([]byte, poolBytes+valueBytesMax)
	_, _ = rand.NewChaCha8([32]byte{}).Read(data) // never fails
	return data
})

// ledger numbers the writes to a cluster, and records those that were acknowledged. Each write has
// a key of its own, which determines its value. It is safe for concurrent use.
type ledger struct {
	// sequential makes the keys ascend. Otherwise they are spread evenly.
	sequential bool

	mu sync.Mutex
	// valueSizes holds the value size of each write that has begun, or 0 until it is acknowledged.
	valueSizes []uint32
	// bytes holds the sizes of the acknowledged pairs.
	bytes histogram
}

// histogram holds the size of keys and values in bytes, by the first bucketBits bits of the key.
type histogram [1 << bucketBits]float64

// scramble is a bijection that spreads consecutive numbers evenly: a multiplication by 2^64 divided
// by the golden ratio.
func scramble(n uint32) uint64 { return uint64(n) * 0x9e3779b97f4a7c15 }

// key returns the key of write n.
func (l *ledger) key(n, valueBytes uint32) []byte {
	position := scramble(n)
	if l.sequential {
		position = uint64(n) << sequentialShift
	}
	key := binary.BigEndian.AppendUint64(make([]byte, 0, keyBytes), position)
	key = binary.BigEndian.AppendUint32(key, n)
	return binary.BigEndian.AppendUint32(key, valueBytes)
}

// parseKey returns the arguments with which ledger.key has made a key.
func parseKey(key []byte) (n, valueBytes uint32) {
	return binary.BigEndian.Uint32(key[8:]), binary.BigEndian.Uint32(key[12:])
}

// valueOf returns the value of a key. The caller must not modify it.
func valueOf(key []byte) []byte {
	n, valueBytes := parseKey(key)
	// Neighboring keys must get unrelated offsets, or their values would overlap and compress.
	offset := rand.New(rand.NewPCG(uint64(n), 0)).IntN(poolBytes)
	return pool()[offset:][:valueBytes]
}

// begin returns the key of a new write.
func (l *ledger) begin(valueBytes int) []byte {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.valueSizes = append(l.valueSizes, 0)
	return l.key(uint32(len(l.valueSizes)-1), uint32(valueBytes))
}

// acknowledge records that the write of key has succeeded.
func (l *ledger) acknowledge(key []byte) {
	n, valueBytes := parseKey(key)
	l.mu.Lock()
	defer l.mu.Unlock()
	l.valueSizes[n] = valueBytes
	l.bytes[bucketOf(key)] += float64(keyBytes + valueBytes)
}

// sizes returns a copy of the sizes of the acknowledged pairs.
func (l *ledger) sizes() *histogram {
	l.mu.Lock()
	defer l.mu.Unlock()
	return new(l.bytes)
}

// copyValueSizes returns a copy of l.valueSizes.
func (l *ledger) copyValueSizes() []uint32 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return append([]uint32(nil), l.valueSizes...)
}

func bucketOf(key []byte) int {
	var prefix [8]byte
	copy(prefix[:], key)
	return int(binary.BigEndian.Uint64(prefix[:]) >> (64 - bucketBits))
}

// bytesIn returns the size of the pairs in [start, end), which is exact to within one bucket. An
// empty end means no bound.
func (h *histogram) bytesIn(start, end []byte) (total float64) {
	buckets := h[:]
	if len(end) > 0 {
		buckets = h[:bucketOf(end)]
	}
	for _, n := range buckets[bucketOf(start):] {
		total += n
	}
	return total
}

func (h *histogram) total() float64 { return h.bytesIn(nil, nil) }

// scanFunc is the signature of client.Client.Scan.
type scanFunc func(ctx context.Context, start, end []byte, limit int) ([]client.Pair, error)

// verify reads all pairs. It returns an error if one has a wrong value, or if a write is missing
// that was acknowledged before the call. Otherwise it returns the number of those writes.
func (l *ledger) verify(ctx context.Context, scan scanFunc, valueBytes int) (int, error) {
	missing := l.copyValueSizes()
	acknowledged, _ := countNonzero(missing)
	// Each reader scans the keys with some first bytes, so they clear different elements of
	// missing.
	const readers = 4
	err := load.Parallel(ctx, readers, func(ctx context.Context, i int) error {
		start, end := []byte{byte(i * 256 / readers)}, []byte{byte((i + 1) * 256 / readers)}
		if i == readers-1 {
			end = nil
		}
		for {
			var pairs []client.Pair
			err := poll(ctx, readTimeout, "scan", func() (err error) {
				pairs, err = scan(ctx, start, end, max(scanBytes/valueBytes, 1))
				return err
			})
			if err != nil || len(pairs) == 0 {
				return err
			}
			for _, p := range pairs {
				if err := l.checkPair(p.Key, p.Value); err != nil {
					return err
				}
				if n, _ := parseKey(p.Key); int(n) < len(missing) {
					missing[n] = 0
				}
			}
			start = append(bytes.Clone(pairs[len(pairs)-1].Key), 0)
		}
	})
	if err != nil {
		return 0, err
	}
	if lost, first := countNonzero(missing); lost > 0 {
		return 0, fmt.Errorf("%d of %d acknowledged writes are lost, such as key %x",
			lost, acknowledged, l.key(uint32(first), missing[first]))
	}
	return acknowledged, nil
}

// checkPair returns an error unless the ledger could have made the pair.
func (l *ledger) checkPair(key, value []byte) error {
	if len(key) != keyBytes || !bytes.Equal(key, l.key(parseKey(key))) {
		return fmt.Errorf("key %x was never written", key)
	}
	if _, size := parseKey(key); size > valueBytesMax || !bytes.Equal(value, valueOf(key)) {
		return fmt.Errorf("key %x has a wrong value of %d bytes", key, len(value))
	}
	return nil
}

// countNonzero returns the number of nonzero elements, and the index of the first.
func countNonzero(sizes []uint32) (count, first int) {
	isNonzero := func(size uint32) bool { return size != 0 }
	return xslices.Count(sizes, isNonzero), max(0, slices.IndexFunc(sizes, isNonzero))
}

// verifySample reads the latest count writes and as many random ones, if they were acknowledged.
func (l *ledger) verifySample(ctx context.Context, c *client.Client, count int) error {
	sizes := l.copyValueSizes()
	for i := range min(count, len(sizes)) {
		for _, n := range []int{len(sizes) - 1 - i, rand.IntN(len(sizes))} {
			if sizes[n] == 0 {
				continue
			}
			key := l.key(uint32(n), sizes[n])
			var value []byte
			var found bool
			err := poll(ctx, readTimeout, "get", func() (err error) {
				value, found, err = c.Get(ctx, key)
				return err
			})
			if err != nil {
				return err
			}
			if !found {
				return fmt.Errorf("the acknowledged write of key %x is lost", key)
			}
			if err := l.checkPair(key, value); err != nil {
				return err
			}
		}
	}
	return nil
}
