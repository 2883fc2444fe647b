package backup_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/cluster"
	"ordeal/cluster/clustertest"
	"ordeal/internal/kv/proto/kvrpcpb"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/region"
	"ordeal/internal/kv/proto/wire"
	"ordeal/internal/testutil"
	"ordeal/internal/xslices"
	"ordeal/nemesis"
	"ordeal/nemesis/fault"
	"ordeal/nemesis/generate"
	"ordeal/system/backup"
	"ordeal/system/kvclient"
	"ordeal/system/mvcc"
	"ordeal/world"
	"ordeal/world/sim"
)

const keys = 2500

func key(i int) []byte { return fmt.Appendf(nil, "k%04d", i) }

// newCluster starts a simulated cluster that is split at the given keys and loses no messages.
func newCluster(t *testing.T, seed uint64, stores int, splitKeys ...[]byte) *clustertest.Simulated {
	t.Helper()
	return newClusterOf(t, false /* txn */, seed, stores, splitKeys...)
}

// newClusterOf is like newCluster for either API.
func newClusterOf(t *testing.T, txn bool, seed uint64, stores int, splitKeys ...[]byte) *clustertest.Simulated {
	t.Helper()
	net := sim.DefaultNet()
	net.Loss = 0
	w := sim.New(sim.Config{Seed: seed, Net: net})
	t.Cleanup(func() { require.NoError(t, w.Close()) })
	cfg := cluster.DefaultConfig()
	cfg.Stores = stores
	cfg.SplitKeys = splitKeys
	if cfg.Store.Txn = txn; txn {
		cfg.SplitKeys = xslices.Map(splitKeys, mvcc.Encode)
	}
	cfg.Store.ScanBytesMax = 4 << 10 // a backup needs several pages
	c, err := clustertest.Simulate(w, cfg)
	require.NoError(t, err)
	require.NoError(t, c.Start())
	return c
}

// runJob runs f as the only client of c.
func runJob(t *testing.T, c *clustertest.Simulated, f func(*backup.Job)) {
	t.Helper()
	done := false
	c.World.Go(cluster.FirstClient, "client", func(p world.Proc) {
		f(&backup.Job{
			Proc:         p,
			Client:       c.Client(p),
			Dir:          t.TempDir(),
			Journal:      filepath.Join(t.TempDir(), "journal"),
			FileBytesMax: 3000,
			Now:          func() time.Time { return time.Unix(0, int64(p.Now())) },
		})
		done = true
	})
	require.True(t, c.World.RunWhile(func() bool { return !done }, c.World.Now().Add(time.Hour)),
		"the client did not finish")
}

// withFaults calls f while a nemesis runs and the client's links are slow and lossy. It returns
// when all faults have healed.
func withFaults(t *testing.T, c *clustertest.Simulated, p world.Proc, f func()) {
	families, err := nemesis.ParseSelection("split/single,merge,transfer-leader/store,conf-change/replace,kill/store,pause/node")
	require.NoError(t, err)
	const duration = 5 * time.Second
	stop := false
	healed := false
	c.World.Go(cluster.NemesisNode, "nemesis", func(p world.Proc) {
		for !stop {
			nemesis.Run(p, c, generate.Schedule(p.Rand(), families, duration, len(c.Stores()), fault.Options{}),
				duration, nil)
			p.Sleep(100 * time.Millisecond)
		}
		healed = true
	})
	lossy := world.LinkFault{Loss: 10, Reorder: 50, Delay: 100 * time.Millisecond}
	require.NoError(t, c.World.DegradeLinks("test", cluster.FirstClient, lossy))
	f()
	c.World.RestoreLinks("test")
	for stop = true; !healed; {
		p.Sleep(time.Second)
	}
}

// busyCaller rejects 90% of the requests to stores with ServerIsBusy.
type busyCaller struct{ kvclient.Caller }

func (c busyCaller) CallStore(to world.Addr, call wire.Call, timeout time.Duration) (*ordealpb.Response, error) {
	if c.Rand().IntN(10) > 0 {
		return wire.RejectRequest(wire.Wrap(&ordealpb.Request{}, call), region.ServerIsBusy("injected"), ""), nil
	}
	return c.Caller.CallStore(to, call, timeout)
}

// keyValues holds the writes that the clients of both APIs have.
type keyValues interface {
	Put(key, value []byte) (*ordealpb.ServedAt, error)
	Delete(key []byte) (*ordealpb.ServedAt, error)
	BatchPutPart(pairs []*kvrpcpb.KvPair) (int, error)
	DeleteRange(start, end []byte) ([]byte, []*ordealpb.ServedAt, error)
}

func kv(j *backup.Job) keyValues { return j.Client.(keyValues) }

// fill writes every key and returns the written data.
func fill(t *testing.T, j *backup.Job) map[string]string {
	all := map[string]string{}
	var rest []*kvrpcpb.KvPair
	for i := range keys {
		p := &kvrpcpb.KvPair{Key: key(i), Value: fmt.Append(nil, "v", i)}
		rest = append(rest, p)
		all[string(p.Key)] = string(p.Value)
	}
	for len(rest) > 0 {
		n, err := kv(j).BatchPutPart(rest[:min(len(rest), region.BatchKeysMax)])
		require.NoError(t, err)
		rest = rest[n:]
	}
	return all
}

// contents returns the cluster's contents.
func contents(t *testing.T, j *backup.Job) map[string]string {
	found, _, err := j.Client.Scan(nil, nil, 10*keys)
	require.NoError(t, err)
	all := map[string]string{}
	for _, p := range found {
		all[string(p.GetKey())] = string(p.GetValue())
	}
	return all
}

// TestBackupAndRestoreUnderFaults checks backup and restore while regions split, merge and move, stores crash, and
// messages are lost or delayed.
func TestBackupAndRestoreUnderFaults(t *testing.T) {
	t.Parallel()
	for seed := range testutil.Seeds[uint64](3, 12) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			c := newCluster(t, seed, 4, key(300), key(600))
			runJob(t, c, func(j *backup.Job) {
				want := fill(t, j)
				j.ImportBytesMax = importBytes
				withFaults(t, c, j.Proc, func() {
					m, err := j.Backup(t.Context(), nil, nil)
					require.NoError(t, err)
					require.EqualValues(t, keys, m.Pairs)
					require.Greater(t, len(m.Files), 1)
				})
				_, err := backup.Verify(j.Dir)
				require.NoError(t, err)

				_, err = j.Client.(*kvclient.Client).Put(key(7), []byte("other"))
				require.NoError(t, err)
				_, err = j.Restore(t.Context(), false)
				require.ErrorContains(t, err, "the cluster contains other data")
				require.Equal(t, "other", contents(t, j)[string(key(7))])
				// A short timeout makes more requests late, and gives the nemesis less time to add regions.
				impatient := kvclient.Options{CallTimeout: 300 * time.Millisecond}
				j.Client = kvclient.New(j.Proc, []world.Addr{{Node: cluster.PDNode}}, impatient)
				withFaults(t, c, j.Proc, func() {
					replace := true // until the range has been deleted
					j.OnPhase = func(phase backup.Phase, _ backup.Total) { replace = replace && phase != backup.PhaseCompare }
					_, err = j.Restore(t.Context(), replace)
					// A split, a merge or a restart can erase the evidence that a lost write had no effect.
					for tries := 1; tries < 5 && errors.Is(err, backup.ErrUnsettled); tries++ {
						_, err = j.Restore(t.Context(), replace)
					}
					require.NoError(t, err)
				})
				require.Equal(t, want, contents(t, j))
			})
		})
	}
}

// TestInterrupted checks that an interrupted backup or restore resumes where it stopped.
func TestInterrupted(t *testing.T) {
	t.Parallel()
	runJob(t, newCluster(t, 1, 3, key(100), key(500)), func(j *backup.Job) {
		want := fill(t, j)
		reports := 0
		interrupted := func() context.Context {
			ctx, cancel := context.WithCancel(t.Context())
			j.Proc.Sleep(5 * time.Second) // makes the first progress report immediate
			j.Progress = func(backup.Total, []byte) {
				reports++
				cancel()
			}
			return ctx
		}
		_, err := j.Backup(interrupted(), key(10), key(2400))
		require.ErrorIs(t, err, context.Canceled)
		_, err = backup.Verify(j.Dir)
		require.ErrorContains(t, err, "is unfinished")
		_, err = j.Backup(t.Context(), nil, nil)
		require.ErrorContains(t, err, "unfinished backup of another range, k0010 to k2400")
		m, err := j.Backup(t.Context(), key(10), key(2400))
		require.NoError(t, err)
		require.EqualValues(t, 2390, m.Pairs)
		_, err = j.Backup(t.Context(), key(10), key(2400))
		require.ErrorContains(t, err, "use another directory")

		_, _, err = kv(j).DeleteRange(nil, nil)
		require.NoError(t, err)
		_, err = j.Restore(interrupted(), false)
		require.ErrorIs(t, err, context.Canceled)
		require.Equal(t, 2, reports)
		restored := len(contents(t, j))
		require.Greater(t, restored, 0)
		require.Less(t, restored, 2390)
		_, err = j.Restore(t.Context(), false)
		require.NoError(t, err)
		maps.DeleteFunc(want, func(k, _ string) bool { return k < string(key(10)) || k >= string(key(2400)) })
		require.Equal(t, want, contents(t, j))
	})
}

// TestCrashBeforeFirstManifest checks that the half-written manifest does not block the next attempt.
func TestCrashBeforeFirstManifest(t *testing.T) {
	t.Parallel()
	runJob(t, newCluster(t, 1, 3), func(j *backup.Job) {
		j.Dir = t.TempDir()
		require.NoError(t, os.WriteFile(filepath.Join(j.Dir, "manifest.json.new"), []byte("{"), 0o644))
		_, err := j.Backup(t.Context(), nil, nil)
		require.NoError(t, err)
	})
}

// TestSlowDeletion checks that deleting the existing data does not time out as long as a slow
// cluster makes progress.
func TestSlowDeletion(t *testing.T) {
	t.Parallel()
	var splitKeys [][]byte
	for i := 10; i < keys; i += 10 {
		splitKeys = append(splitKeys, key(i))
	}
	c := newCluster(t, 1, 3, splitKeys...)
	runJob(t, c, func(j *backup.Job) {
		fill(t, j)
		busy := *j
		busy.Client = kvclient.NewCaller(busyCaller{kvclient.ProcCaller(j.Proc)}, []world.Addr{{Node: cluster.PDNode}},
			kvclient.Options{})
		began := j.Proc.Now()
		require.NoError(t, busy.Empty(t.Context()))
		require.Greater(t, j.Proc.Now().Sub(began), 2*time.Minute)
		require.Empty(t, contents(t, j))
	})
}

// TestOtherCluster checks that a backup cannot be resumed on another cluster, and that a restore
// replaces another cluster's data only if the user names that cluster.
func TestOtherCluster(t *testing.T) {
	t.Parallel()
	runJob(t, newCluster(t, 1, 3), func(j *backup.Job) {
		all := fill(t, j)
		ended, cancel := context.WithCancel(t.Context())
		cancel()
		j.Cluster = 1
		_, err := j.Backup(ended, nil, nil)
		require.ErrorIs(t, err, context.Canceled)
		j.Cluster = 2
		_, err = j.Backup(t.Context(), nil, nil)
		require.ErrorContains(t, err, "unfinished backup of cluster 1")
		j.Cluster = 1
		_, err = j.Backup(t.Context(), nil, nil)
		require.NoError(t, err)

		j.Cluster = 2
		_, err = kv(j).BatchPutPart([]*kvrpcpb.KvPair{{Key: []byte("theirs"), Value: []byte("1")}})
		require.NoError(t, err)
		_, err = j.Restore(t.Context(), true)
		require.ErrorContains(t, err, "add -cluster=2")
		require.Contains(t, contents(t, j), "theirs")
		j.ClusterNamed = true
		_, err = j.Restore(t.Context(), true)
		require.NoError(t, err)
		require.Equal(t, all, contents(t, j))
	})
}

// TestRestoreKeepsConcurrentChanges lets another client write or delete a key of the backup.
func TestRestoreKeepsConcurrentChanges(t *testing.T) {
	t.Parallel()
	runJob(t, newCluster(t, 1, 3), func(j *backup.Job) {
		all := fill(t, j)
		client := j.Client.(*kvclient.Client)
		_, err := j.Backup(t.Context(), nil, nil)
		require.NoError(t, err)

		j.OnPhase = func(phase backup.Phase, _ backup.Total) {
			if phase == backup.PhaseWrite {
				_, err := client.Put(key(7), []byte("concurrent"))
				require.NoError(t, err)
			}
		}
		_, err = j.Restore(t.Context(), true /* replace */)
		require.ErrorContains(t, err, "contains other data")
		require.Equal(t, "concurrent", contents(t, j)[string(key(7))])

		hasWritten := false
		j.OnPhase = func(phase backup.Phase, _ backup.Total) {
			hasWritten = hasWritten || phase == backup.PhaseWrite
			if phase == backup.PhaseCompare && hasWritten {
				_, err := client.Delete(key(keys - 1))
				require.NoError(t, err)
			}
		}
		_, err = j.Restore(t.Context(), true /* replace */)
		require.ErrorContains(t, err, "another client has deleted restored keys")
		require.NotContains(t, contents(t, j), string(key(keys-1)))

		j.OnPhase = nil
		_, err = j.Restore(t.Context(), false /* replace */)
		require.ErrorContains(t, err, "another client has deleted restored keys")
		_, err = j.Restore(t.Context(), true /* replace */)
		require.NoError(t, err)
		require.Equal(t, all, contents(t, j))
	})
}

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
	c, err := clustertest.Simulate(w, cfg)
	require.NoError(t, err)
	require.NoError(t, c.Start())
	runJob(t, c, func(j *backup.Job) {
		client := c.Client(j.Proc)
		j.Client = client.Txn()
		j.FileBytesMax = 1
		setBoth := func(value []byte) {
			_, err := kv(j).BatchPutPart([]*kvrpcpb.KvPair{{Key: key(0), Value: value}, {Key: key(1), Value: value}})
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

func TestRestoreKeepsConcurrentTransaction(t *testing.T) {
	t.Parallel()
	afterInterruption(t, func(j *backup.Job, client *kvclient.Client) {
		_, err := j.Backup(t.Context(), nil, nil)
		require.NoError(t, err)
		j.OnPhase = func(phase backup.Phase, _ backup.Total) {
			if phase == backup.PhaseWrite {
				_, err := client.Txn().Put(key(1), []byte("concurrent"))
				require.NoError(t, err)
			}
		}
		_, err = j.Restore(t.Context(), true /* replace */)
		require.ErrorContains(t, err, "contains other data")
		value, _, _, err := client.Txn().Get(key(1))
		require.NoError(t, err)
		require.Equal(t, "concurrent", string(value))
	})
}

func TestRestoreChecksKeysBeforeDeleting(t *testing.T) {
	t.Parallel()
	var rawBackup string
	runJob(t, newCluster(t, 1, 3), func(j *backup.Job) {
		_, err := kv(j).BatchPutPart([]*kvrpcpb.KvPair{{Key: make([]byte, mvcc.KeySizeMax+1), Value: []byte("v")}})
		require.NoError(t, err)
		_, err = j.Backup(t.Context(), nil, nil)
		require.NoError(t, err)
		rawBackup = j.Dir
	})
	afterInterruption(t, func(j *backup.Job, client *kvclient.Client) {
		j.Dir = rawBackup
		_, err := j.Restore(t.Context(), true /* replace */)
		require.ErrorContains(t, err, "-api=raw")
		_, found, _, err := client.Txn().Get(key(0))
		require.NoError(t, err)
		require.True(t, found)
	})
}

// intruder is a context that calls a function whenever it is polled.
type intruder struct {
	context.Context
	call func()
}

func (c intruder) Err() error {
	c.call()
	return nil
}

// TestSecondBackupIsRefused starts further backups into a directory while one is writing to it.
func TestSecondBackupIsRefused(t *testing.T) {
	t.Parallel()
	afterInterruption(t, func(j *backup.Job, _ *kvclient.Client) {
		refused := 0
		m, err := j.Backup(intruder{Context: t.Context(), call: func() {
			_, err := new(*j).Backup(t.Context(), nil, nil)
			require.ErrorContains(t, err, "is in use by another command")
			refused++
		}}, nil, nil)
		require.NoError(t, err)
		require.False(t, m.Unfinished)
		require.Positive(t, refused)
		require.Equal(t, []byte("old"), backup.ValueIn(t, j.Dir, key(1)))
	})
}
