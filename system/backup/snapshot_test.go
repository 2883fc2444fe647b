package backup_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/cluster"
	clustersim "ordeal/cluster/sim"
	"ordeal/internal/proto/kvrpcpb"
	"ordeal/system/backup"
	"ordeal/system/kvclient"
	"ordeal/system/mvcc"
	"ordeal/world/sim"
)

// fileLimit is a context that counts as canceled once the backup in dir has a file.
type fileLimit struct {
	context.Context
	dir string
}

func (c fileLimit) Err() error {
	if m, _ := backup.Read(c.dir); len(m.Files) > 0 {
		return context.Canceled
	}
	return nil
}

// afterInterruption backs up the first of two keys of a transactional cluster, changes both from
// "old" to "new" in one transaction, and calls f.
func afterInterruption(t *testing.T, f func(*backup.Job, *kvclient.Client)) {
	w := sim.New(sim.Config{Seed: 1, Net: sim.DefaultNet()})
	t.Cleanup(func() { require.NoError(t, w.Close()) })
	cfg := cluster.DefaultConfig()
	cfg.Store.Txn = true
	cfg.SplitKeys = [][]byte{mvcc.Encode(key(1))}
	c, err := clustersim.New(w, cfg)
	require.NoError(t, err)
	require.NoError(t, c.Start())
	runJob(t, c, func(j *backup.Job) {
		client := c.Client(j.Proc)
		j.Client = client.Txn()
		j.FileBytesMax = 1
		setBoth := func(value []byte) {
			_, err := j.Client.BatchPutPart([]*kvrpcpb.KvPair{{Key: key(0), Value: value}, {Key: key(1), Value: value}})
			require.NoError(t, err)
		}
		setBoth([]byte("old"))
		_, err := j.Backup(fileLimit{Context: t.Context(), dir: j.Dir}, nil, nil)
		require.ErrorIs(t, err, context.Canceled)
		setBoth([]byte("new"))
		f(j, client)
	})
}

func TestResumedBackupIsOneSnapshot(t *testing.T) {
	t.Parallel()
	afterInterruption(t, func(j *backup.Job, client *kvclient.Client) {
		for range 2 {
			j.Proc.Sleep(time.Second)
			require.NoError(t, client.CollectGarbage(time.Millisecond))
		}
		_, err := j.Backup(t.Context(), nil, nil)
		require.NoError(t, err)
		require.Equal(t, "old", string(backup.ValueIn(t, j.Dir, key(0))))
		require.Equal(t, "old", string(backup.ValueIn(t, j.Dir, key(1))))
		points, err := client.SafePoints(nil, nil)
		require.NoError(t, err)
		require.Empty(t, points.GetGcBarriers())

		m, err := backup.Verify(j.Dir)
		require.NoError(t, err)
		require.False(t, m.MayBreakTransactions())
		backup.DowngradeManifest(t, j.Dir)
		m, err = backup.Verify(j.Dir)
		require.NoError(t, err)
		require.True(t, m.MayBreakTransactions())
	})
}

func TestCollectedBackupIsNotResumed(t *testing.T) {
	t.Parallel()
	afterInterruption(t, func(j *backup.Job, client *kvclient.Client) {
		j.Proc.Sleep(11 * time.Minute) // the barrier expires
		require.NoError(t, client.CollectGarbage(time.Millisecond))
		_, err := j.Backup(t.Context(), nil, nil)
		require.ErrorContains(t, err, "garbage collection has passed")
	})
}

func TestBackupWithoutTimestampIsNotResumed(t *testing.T) {
	t.Parallel()
	afterInterruption(t, func(j *backup.Job, _ *kvclient.Client) {
		backup.DowngradeManifest(t, j.Dir)
		_, err := j.Backup(t.Context(), nil, nil)
		require.ErrorContains(t, err, "has no timestamp")
	})
}
