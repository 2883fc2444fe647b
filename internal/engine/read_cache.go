package engine

import (
	"sync" //tidy:sync commits and reads run concurrently on a real disk

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/batchrepr"
)

// readCache holds the committed values of the keys that ReadCached has read. It is emptied when it
// is full, which keeps it deterministic.
type readCache struct {
	mu sync.Mutex
	// values holds nil for a key that does not exist.
	values map[string][]byte
	// bytes is the approximate memory use. It is meaningless while values is nil.
	bytes int
	// bytesMax is the size beyond which the cache is emptied.
	bytesMax int
}

// cacheEntryBytes is the memory that a cached key needs in addition to its key and value.
const cacheEntryBytes = 64

// ReadCached is like Read, but keeps the key in a cache that later commits update. It suits keys
// that are read before each write, since a cached read avoids a search of every memtable and table.
// It does not find Raft entries. The caller must not modify the value, and two goroutines must not
// commit writes of the key concurrently.
func (e *Engine) ReadCached(key []byte) (value []byte, ok bool, err error) {
	c := e.cache
	c.mu.Lock()
	defer c.mu.Unlock()
	if value, cached := c.values[string(key)]; cached {
		return value, value != nil, nil
	}

	// The lock is held during the read, so a concurrent commit updates the cache only afterward.
	value, ok, err = get(e.db, key)
	if err != nil {
		return nil, false, err
	}
	if c.values == nil {
		c.values = map[string][]byte{}
		c.bytes = 0
	}
	c.bytes += len(key) + cacheEntryBytes
	c.set(key, value)
	return value, ok, nil
}

// set stores a value, and empties the cache if that overfills it. The caller must hold the lock.
func (c *readCache) set(key, value []byte) {
	c.bytes += len(value) - len(c.values[string(key)])
	c.values[string(key)] = value
	if c.bytes > c.bytesMax {
		c.values = nil
	}
}

// update applies a committed batch to the cached keys.
func (c *readCache) update(batch []byte) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for r := batchrepr.Read(batch); len(r) > 0 && c.values != nil; {
		kind, key, value, _, _ := r.Next() // Pebble has just applied the batch, so it is valid
		_, cached := c.values[string(key)]
		switch {
		case kind == pebble.InternalKeyKindRangeDelete:
			// A range deletion is rare, so empty the cache instead of searching it.
			c.values = nil
		case cached && kind == pebble.InternalKeyKindSet:
			c.set(key, append([]byte{}, value...))
		case cached:
			c.set(key, nil)
		}
	}
}

// clear empties the cache.
func (c *readCache) clear() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.values = nil
}
