package engine

import (
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/stretchr/testify/require"

	"ordeal/world"
)

// TestInspect checks that an observer can read everything on an unreadable disk, and does not
// populate the cache.
func TestInspect(t *testing.T) {
	t.Parallel()
	d := NewSimDisk()
	writeNumbered(open(t, d), 0, 100, 1000)
	d.Crash(d.Position(), false)
	e := open(t, d)
	pairs := 0
	d.InjectFault(world.DiskFault{Unreadable: true})
	cached := e.db.(*pebble.DB).Metrics().BlockCache.Count
	require.NoError(t, d.Inspect(func(g *DiskReader) error {
		return g.Scan([]byte("000000"), []byte("1"), func(_, _ []byte) bool {
			pairs++
			return true
		})
	}))
	require.Equal(t, 100, pairs)
	require.Equal(t, cached, e.db.(*pebble.DB).Metrics().BlockCache.Count)
	require.Panics(t, func() { e.Hash([]byte("000000"), []byte("1")) }, "the fault is restored")
	d.ClearFaults()
	require.NoError(t, d.Close())
}
