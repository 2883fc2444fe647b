package backup_test

import (
	"encoding/binary"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/cluster"
	"ordeal/cluster/live"
	"ordeal/internal/kv/proto/kvrpcpb"
	"ordeal/system/backup"
	"ordeal/system/kvclient"
	"ordeal/world"
)

// TestRealCluster runs backups during concurrent writes, splits and merges. Unmodified keys must be
// intact, and a counter must lie between its values at the start and the end of the backup.
func TestRealCluster(t *testing.T) {
	t.Parallel()
	const (
		still, backups = 20_000, 3
		value          = 200
	)
	c, err := live.NewReal(cluster.DefaultRealConfig(), t.TempDir())
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, c.Close()) })
	require.NoError(t, c.Start())
	at := func(i int) []byte { return fmt.Appendf(nil, "%05d", i) }
	job := func(p world.Proc, dir string) *backup.Job {
		return &backup.Job{Proc: p, Client: c.Client(p), Dir: dir, Now: time.Now, FileBytesMax: 1 << 20}
	}
	counter := []byte("10000+")
	put := func(cl *kvclient.Client, n uint64) error {
		_, err := cl.Put(counter, binary.BigEndian.AppendUint64(nil, n))
		return err
	}
	require.NoError(t, c.Do(cluster.SetupNode, "fill", func(p world.Proc) error {
		cl := c.Client(p)
		for i := 0; i < still; {
			var pairs []*kvrpcpb.KvPair
			for j := i; j < min(i+1000, still); j++ {
				pairs = append(pairs, &kvrpcpb.KvPair{Key: at(j), Value: append(make([]byte, value), at(j)...)})
			}
			n, err := cl.BatchPutPart(pairs)
			if err != nil {
				return err
			}
			i += n
		}
		return put(cl, 0)
	}))

	var done atomic.Bool
	var written atomic.Uint64
	ended := make(chan error, 2)
	go func() {
		ended <- c.Do(cluster.FirstClient, "count", func(p world.Proc) error {
			cl := c.Client(p)
			for n := uint64(1); !done.Load(); n++ {
				if put(cl, n) == nil {
					written.Store(n)
				}
			}
			return nil
		})
	}()
	var changes atomic.Int64
	go func() {
		ended <- c.Do(cluster.NemesisNode, "move", func(p world.Proc) error {
			for i := 0; !done.Load(); i++ {
				var err error
				if all := c.Regions(); len(all) < 2 || i%3 > 0 {
					err = c.Split(p, at(p.Rand().IntN(still)))
				} else {
					err = c.Merge(p, all[0].ID, all[1].ID)
				}
				if err == nil {
					changes.Add(1)
				}
			}
			return nil
		})
	}()
	for range backups {
		dir := t.TempDir()
		before := written.Load()
		changed := changes.Load()
		require.Eventually(t, func() bool { return changes.Load() > changed+3 }, time.Minute, time.Millisecond)
		var m backup.Manifest
		require.NoError(t, c.Do(cluster.FirstClient, "backup", func(p world.Proc) (err error) {
			m, err = job(p, dir).Backup(t.Context(), nil, nil)
			return err
		}))
		after := written.Load() + 1 // one write may be in flight
		require.EqualValues(t, still+1, m.Pairs)
		require.EqualValues(t, still*(5+value+5)+len(counter)+8, m.Bytes)
		_, err := backup.Verify(dir)
		require.NoError(t, err)
		got := binary.BigEndian.Uint64(backup.ValueIn(t, dir, counter))
		require.GreaterOrEqual(t, got, before)
		require.LessOrEqual(t, got, after)
	}
	done.Store(true)
	require.NoError(t, <-ended)
	require.NoError(t, <-ended)
	t.Logf("%d regions, %d changes, %d writes", len(c.Regions()), changes.Load(), written.Load())
}
