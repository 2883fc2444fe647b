package sim

import (
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/cluster"
	"ordeal/world"
	worldsim "ordeal/world/sim"
)

// TestCrashDuringFirstStart checks that a failpoint can crash a new store before its first start
// has completed.
func TestCrashDuringFirstStart(t *testing.T) {
	t.Parallel()
	w := worldsim.New(worldsim.Config{Seed: 1})
	c, err := New(w, cluster.DefaultConfig())
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, w.Close()) })
	s := &simStore{id: c.allocStoreID()}
	c.stores = append(c.stores, s)
	require.NotPanics(t, func() { c.onCrash(s.id, &world.Crash{Node: s.id, Point: "crashAfterCommit"}) })
	require.Empty(t, c.peersOf(s))
}
