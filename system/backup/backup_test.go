package backup_test

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/internal/proto/kvrpcpb"
	"ordeal/internal/proto/region"
	"ordeal/system/backup"
	"ordeal/system/kvclient"
	"ordeal/system/kvclient/clienttest"
	"ordeal/world"
)

const (
	// eventsMax ends a test whose client runs for ever.
	eventsMax = 5_000_000
	keys      = 2500
)

func key(i int) []byte { return fmt.Appendf(nil, "k%04d", i) }

func anyKey(r *rand.Rand) []byte { return key(r.IntN(keys)) }

// within runs f as the only client of a cluster.
func within(t *testing.T, c *clienttest.Cluster, f func(*backup.Job)) {
	t.Helper()
	done := false
	c.Go(func(p world.Proc) {
		f(&backup.Job{
			Proc: p, Client: kvclient.New(p, []world.Addr{clienttest.PDAddr}, kvclient.Options{}), Dir: t.TempDir(), FileBytesMax: 3000,
			Now: func() time.Time { return time.Unix(0, int64(p.Now())) },
		})
		done = true
	})
	require.True(t, c.Run(eventsMax), "the client is still at it")
	require.True(t, done)
}

// fill writes every key, and returns what is there.
func fill(t *testing.T, j *backup.Job) map[string]string {
	all := map[string]string{}
	var rest []*kvrpcpb.KvPair
	for i := range keys {
		p := &kvrpcpb.KvPair{Key: key(i), Value: fmt.Append(nil, "v", i)}
		rest, all[string(p.Key)] = append(rest, p), string(p.Value)
	}
	for len(rest) > 0 {
		n, err := j.Client.BatchPutPart(rest[:min(len(rest), region.BatchKeysMax)])
		require.NoError(t, err)
		rest = rest[n:]
	}
	return all
}

// held is what a cluster holds.
func held(t *testing.T, j *backup.Job) map[string]string {
	found, _, err := j.Client.(*kvclient.Client).Scan(nil, nil, 10*keys)
	require.NoError(t, err)
	all := map[string]string{}
	for _, p := range found {
		all[string(p.GetKey())] = string(p.GetValue())
	}
	return all
}

// TestThereAndBack backs up and restores while regions split, merge and move, stores crash, and messages get lost or come late.
func TestThereAndBack(t *testing.T) {
	t.Parallel()
	for seed := range uint64(12) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			c := clienttest.New(seed, 4, key(300), key(600))
			within(t, c, func(j *backup.Job) {
				want := fill(t, j)
				trouble := func() {
					c.Faults = clienttest.Faults{LoseRequest: 0.05, LoseReply: 0.05, Slow: 0.02, Busy: 0.1, Undetermined: 0.05}
					c.Trouble(20*time.Millisecond, time.Duration(j.Proc.Now())+20*time.Second, anyKey)
				}
				trouble()
				m, err := j.Backup(t.Context(), nil, nil)
				require.NoError(t, err)
				require.EqualValues(t, keys, m.Pairs)
				require.Greater(t, len(m.Files), 1)
				_, err = backup.Verify(j.Dir)
				require.NoError(t, err)

				j.Proc.Sleep(30 * time.Second)
				_, err = j.Client.(*kvclient.Client).Put(key(7), []byte("other"))
				require.NoError(t, err)
				_, err = j.Restore(t.Context(), false)
				require.ErrorContains(t, err, "the cluster holds something else")
				require.Equal(t, "other", held(t, j)[string(key(7))])
				trouble()
				_, err = j.Restore(t.Context(), true)
				require.NoError(t, err)
				j.Proc.Sleep(30 * time.Second)
				require.Equal(t, want, held(t, j))
			})
		})
	}
}

// TestInterrupted: both go on where they were.
func TestInterrupted(t *testing.T) {
	t.Parallel()
	within(t, clienttest.New(1, 3, key(100), key(500)), func(j *backup.Job) {
		want := fill(t, j)
		tells := 0
		interrupted := func() context.Context {
			ctx, cancel := context.WithCancel(t.Context())
			j.Proc.Sleep(time.Minute) // something is told at once
			j.Tell = func(backup.Total, []byte) { tells++; cancel() }
			return ctx
		}
		_, err := j.Backup(interrupted(), key(10), key(2400))
		require.ErrorIs(t, err, context.Canceled)
		_, err = backup.Verify(j.Dir)
		require.ErrorContains(t, err, "is not finished")
		_, err = j.Backup(t.Context(), nil, nil)
		require.ErrorContains(t, err, "unfinished backup of another range, k0010 to k2400")
		m, err := j.Backup(t.Context(), key(10), key(2400))
		require.NoError(t, err)
		require.EqualValues(t, 2390, m.Pairs)
		_, err = j.Backup(t.Context(), key(10), key(2400))
		require.ErrorContains(t, err, "take another folder")

		_, _, err = j.Client.DeleteRange(nil, nil)
		require.NoError(t, err)
		_, err = j.Restore(interrupted(), false)
		require.ErrorIs(t, err, context.Canceled)
		require.Equal(t, 2, tells)
		some := len(held(t, j))
		require.Greater(t, some, 0)
		require.Less(t, some, 2390)
		_, err = j.Restore(t.Context(), false)
		require.NoError(t, err)
		maps.DeleteFunc(want, func(k, _ string) bool { return k < string(key(10)) || k >= string(key(2400)) })
		require.Equal(t, want, held(t, j))
	})
}

// TestSlowDeletion: a cluster that is slow, but goes on, may take as long as it needs to delete what is there.
func TestSlowDeletion(t *testing.T) {
	t.Parallel()
	var borders [][]byte
	for i := 10; i < keys; i += 10 {
		borders = append(borders, key(i))
	}
	c := clienttest.New(1, 3, borders...)
	within(t, c, func(j *backup.Job) {
		fill(t, j)
		c.Faults = clienttest.Faults{Busy: 0.9}
		began := j.Proc.Now()
		require.NoError(t, j.Empty(t.Context()))
		require.Greater(t, j.Proc.Now().Sub(began), 2*time.Minute)
		c.Faults = clienttest.Faults{}
		require.Empty(t, held(t, j))
	})
}

// TestOtherCluster: a backup does not go on in another cluster, and replaces data there only if the caller names it.
func TestOtherCluster(t *testing.T) {
	t.Parallel()
	within(t, clienttest.New(1, 3), func(j *backup.Job) {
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
		_, err = j.Client.BatchPutPart([]*kvrpcpb.KvPair{{Key: []byte("theirs"), Value: []byte("1")}})
		require.NoError(t, err)
		_, err = j.Restore(t.Context(), true)
		require.ErrorContains(t, err, "add -cluster=2")
		require.Contains(t, held(t, j), "theirs")
		j.ClusterNamed = true
		_, err = j.Restore(t.Context(), true)
		require.NoError(t, err)
		require.Equal(t, all, held(t, j))
	})
}
