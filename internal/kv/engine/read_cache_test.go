package engine

import (
	"bytes"
	"reflect"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"
)

// TestReadCachedEqualsRead checks that ReadCached agrees with Get after any sequence of writes, and
// that the cache stays within its size limit.
func TestReadCachedEqualsRead(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		disk := NewSimDisk()
		e, err := disk.Open()
		require.NoError(t, err)
		defer disk.Crash(0, false)
		b := e.NewBatch()
		key := func(t *rapid.T) []byte { return DataKey([]byte{rapid.ByteRange(0, 5).Draw(t, "key")}) }
		t.Repeat(map[string]func(*rapid.T){
			"put": func(t *rapid.T) {
				size := rapid.SampledFrom([]int{0, 1, 2, simReadCacheBytes / 4, simReadCacheBytes / 2, SimMemTableBytes / 2}).
					Draw(t, "size")
				b.Put(key(t), bytes.Repeat([]byte{rapid.Byte().Draw(t, "byte")}, size))
			},
			"delete":       func(t *rapid.T) { b.Delete(key(t)) },
			"delete range": func(t *rapid.T) { b.DeleteRange(key(t), key(t)) },
			"commit":       func(*rapid.T) { e.Commit(b) },
			"discard":      func(*rapid.T) { b.Reset() },
			"excise":       func(t *rapid.T) { require.NoError(t, e.Excise(key(t), DataKey([]byte{6}))) },
			// rapid runs the unnamed action after every other action.
			"": func(t *rapid.T) {
				k := key(t)
				want, exists := e.Get(k)
				got, ok, err := e.ReadCached(k)
				require.NoError(t, err)
				require.Equal(t, exists, ok)
				require.Equal(t, want, got)
				size := len(e.cache.indexes) * int(reflect.TypeFor[bucketIndex]().Size()+reflect.TypeFor[bucketContent]().Size())
				require.LessOrEqual(t, size, simReadCacheBytes)
			},
		})
	})
}
