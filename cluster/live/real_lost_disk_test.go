package live_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/cluster"
	"ordeal/cluster/live"
	"ordeal/internal/kv/event"
)

// TestRealStoreWithEmptyDataDir checks that a store that lost its data directory is rejected under
// its old ID.
func TestRealStoreWithEmptyDataDir(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	refused := make(chan string, 1)
	cfg := cluster.DefaultRealConfig()
	cfg.Store.Events = &event.Bus{}
	event.On(&cfg.Store.Events.RegistrationRefused, func(e event.RegistrationRefused) {
		if e.Store != 2 {
			panic("a store with intact data was rejected")
		}
		select {
		case refused <- e.Reason:
		default:
		}
	})
	c, err := live.NewReal(cfg, dir)
	require.NoError(t, err)
	require.NoError(t, c.Start())
	require.NoError(t, c.Close())
	require.NoError(t, os.RemoveAll(filepath.Join(dir, "s2")))

	c, err = live.NewReal(cfg, dir)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, c.Close()) })
	require.Contains(t, <-refused, "store 2 is registered with disk")
}
