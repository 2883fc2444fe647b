package engine

import (
	"bytes"
	"sync" //tidy:sync commits and reads run concurrently on a real disk

	"github.com/cespare/xxhash/v2"
	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/batchrepr"
)

// readCache holds the committed values of the keys that ReadCached has read. The hash of a key selects a
// bucket, which evicts its oldest pairs first. A Go map would need three times the memory for small pairs, and
// the garbage collector would have to follow its pointers.
type readCache struct {
	mu sync.Mutex
	// indexes and contents hold the two parts of each bucket. They are nil until the first read. Most lookups
	// miss, and need only the index. Together, the indexes are small enough for the processor's caches.
	indexes  []bucketIndex
	contents []bucketContent
	// bytesMax is the size of all buckets. It must be at least bucketBytes.
	bytesMax int
}

const (
	// bucketBytes is the size of a bucket.
	bucketBytes = 2 << 10
	// bucketPairsMax and bucketDataBytes bound its pairs, and the total size of their keys and values.
	bucketPairsMax  = 31
	bucketDataBytes = 1824
)

// bucket holds some pairs, oldest first.
type bucket struct {
	*bucketIndex
	*bucketContent
}

// bucketIndex shows which keys a bucket may hold.
type bucketIndex struct {
	count uint8
	// tags holds a byte of the hash of each key.
	tags [bucketPairsMax]byte
}

// bucketContent holds the pairs of a bucket.
type bucketContent struct {
	pairs [bucketPairsMax]cachedPair
	// data holds the key and then the value of each pair, without holes.
	data [bucketDataBytes]byte
}

// cachedPair locates a pair in the data of its bucket. It starts where its predecessor ends.
type cachedPair struct {
	keyBytes, end uint16
	// exists is false if the cache knows that the key is absent.
	exists bool
}

// ReadCached is like Read, but keeps the key in a cache that later commits update. It suits small pairs
// that are read before each write, since a cached read avoids a search of every memtable and table.
// It does not find Raft entries. Two goroutines must not commit writes of the key concurrently.
func (e *Engine) ReadCached(key []byte) (value []byte, ok bool, err error) {
	c := e.cache
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.indexes == nil {
		c.indexes = make([]bucketIndex, c.bytesMax/bucketBytes)
		c.contents = make([]bucketContent, len(c.indexes))
	}
	b, tag := c.locate(key)
	if i := b.find(tag, key); i >= 0 {
		if _, value = b.pair(i); b.pairs[i].exists {
			return bytes.Clone(value), true, nil
		}
		return nil, false, nil
	}

	// The lock is held during the read, so a concurrent commit updates the cache only afterward.
	value, ok, err = get(e.db, key)
	if err == nil {
		b.add(tag, key, value, ok)
	}
	return value, ok, err
}

// locate returns the bucket and the tag of a key. The caller must hold the lock.
func (c *readCache) locate(key []byte) (b bucket, tag byte) {
	hash := xxhash.Sum64(key)
	return c.bucket(int((hash >> 8) % uint64(len(c.indexes)))), byte(hash)
}

// bucket returns bucket i. The caller must hold the lock.
func (c *readCache) bucket(i int) bucket { return bucket{&c.indexes[i], &c.contents[i]} }

// update applies a committed batch to the cached keys.
func (c *readCache) update(batch []byte) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for r := batchrepr.Read(batch); len(r) > 0 && c.indexes != nil; {
		kind, key, value := nextPebbleOp(&r)
		if kind == pebble.InternalKeyKindRangeDelete {
			// A range deletion is rare, so empty the cache instead of searching it.
			clear(c.indexes)
			return
		}
		b, tag := c.locate(key)
		if i := b.find(tag, key); i >= 0 {
			b.remove(i, i+1)
			b.add(tag, key, value, kind == pebble.InternalKeyKindSet)
		}
	}
}

// clear empties the cache, and frees its memory.
func (c *readCache) clear() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.indexes = nil
	c.contents = nil
}

// start returns the offset of pair i in the data. For i == count, that is the size of all pairs.
func (b bucket) start(i int) int {
	if i == 0 {
		return 0
	}
	return int(b.pairs[i-1].end)
}

// pair returns pair i, which aliases the bucket.
func (b bucket) pair(i int) (key, value []byte) {
	p := b.pairs[i]
	data := b.data[b.start(i):p.end]
	return data[:p.keyBytes], data[p.keyBytes:]
}

// find returns the index of a key's pair, or -1.
func (b bucket) find(tag byte, key []byte) int {
	for i, t := range b.tags[:b.count] {
		if t != tag {
			continue
		}
		if cached, _ := b.pair(i); bytes.Equal(cached, key) {
			return i
		}
	}
	return -1
}

// remove removes the pairs with indexes in [from, to).
func (b bucket) remove(from, to int) {
	freed := b.start(to) - b.start(from)
	copy(b.data[b.start(from):], b.data[b.start(to):b.start(int(b.count))])
	copy(b.tags[from:], b.tags[to:b.count])
	copy(b.pairs[from:], b.pairs[to:b.count])
	b.count -= uint8(to - from)
	for i := from; i < int(b.count); i++ {
		b.pairs[i].end -= uint16(freed)
	}
}

// add adds the pair of a key that the bucket lacks, unless it is larger than the bucket.
func (b bucket) add(tag byte, key, value []byte, exists bool) {
	size := len(key) + len(value)
	if size > bucketDataBytes {
		return
	}
	count, evicted := int(b.count), 0
	for count-evicted == bucketPairsMax || b.start(count)-b.start(evicted)+size > bucketDataBytes {
		evicted++
	}
	if evicted > 0 {
		b.remove(0, evicted)
	}

	start := b.start(int(b.count))
	copy(b.data[start:], key)
	copy(b.data[start+len(key):], value)
	b.tags[b.count] = tag
	b.pairs[b.count] = cachedPair{keyBytes: uint16(len(key)), end: uint16(start + size), exists: exists}
	b.count++
}
