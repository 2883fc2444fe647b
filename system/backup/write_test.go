package backup_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/internal/kv/proto/kvrpcpb"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/wire"
	"ordeal/system/backup"
	"ordeal/system/kvclient"
)

// importBytes divides the data of fill into several imports.
const importBytes = 5000

// restoreCalls counts what a restore has sent and received.
type restoreCalls struct{ imports, loggedPairs, scannedPairs int }

// countRestore restores the data of fill into an emptied cluster with a bound at key 1000. It calls
// before ahead of each call to a store.
func countRestore(t *testing.T, downStore bool, before func(other *kvclient.Client, call wire.Call)) (n restoreCalls) {
	c := newCluster(t, 1, 3, key(1000))
	runJob(t, c, func(j *backup.Job) {
		want := fill(t, j)
		_, err := j.Backup(t.Context(), key(0), key(keys))
		require.NoError(t, err)
		require.NoError(t, j.Empty(t.Context()))
		j.Proc.Sleep(5 * time.Second) // the cluster reaches its version
		if downStore {
			_, err := c.Crash(3)
			require.NoError(t, err)
		}

		other := *j
		j.ImportBytesMax = importBytes
		withCalls(j, func(call wire.Call, send sender) (*ordealpb.Response, error) {
			before(other.Client.(*kvclient.Client), call)
			resp, err := send()
			admin, _ := call.(*ordealpb.AdminRequest)
			if regionErr, reason, ok := wire.Errors(call, resp); ok && regionErr == nil && reason == "" {
				n.loggedPairs += len(admin.GetPutMissing().GetPairs())
				n.scannedPairs += len(resp.GetScan().GetKvs())
				if admin.GetIngest() != nil {
					n.imports++
				}
			}
			return resp, err
		})
		_, err = j.Restore(t.Context(), false /* replace */)
		require.NoError(t, err)
		got := contents(t, &other)
		delete(got, "a")
		require.Equal(t, want, got)
	})
	return n
}

func TestRestoreBypassesTheLog(t *testing.T) {
	t.Parallel()
	// Another client writes just outside of the backup's range.
	n := countRestore(t, false /* downStore */, func(other *kvclient.Client, _ wire.Call) {
		_, err := other.Put([]byte("a"), nil)
		require.NoError(t, err)
	})
	require.GreaterOrEqual(t, n.imports, 5)
	require.Zero(t, n.loggedPairs)
	require.Less(t, n.scannedPairs, keys/100, "the restore has read its data back")
}

func TestRestoreNeedsOnlyAMajority(t *testing.T) {
	t.Parallel()
	n := countRestore(t, true /* downStore */, func(*kvclient.Client, wire.Call) {})
	require.Zero(t, n.imports)
	require.Equal(t, keys, n.loggedPairs)
}

func TestRestoreOutlastsVoidedImports(t *testing.T) {
	t.Parallel()
	var first *kvrpcpb.KvPair
	n := countRestore(t, false /* downStore */, func(other *kvclient.Client, call wire.Call) {
		admin, _ := call.(*ordealpb.AdminRequest)
		if pairs := admin.GetStage().GetPairs(); len(pairs) > 0 {
			first = pairs[0]
		}
		if admin.GetIngest() != nil {
			_, err := other.Delete(first.GetKey())
			require.NoError(t, err)
		}
	})
	require.Zero(t, n.imports)
	require.Equal(t, keys, n.loggedPairs)
}

// TestRestoreFindsExchangedValues makes a change that neither counts nor TiKV's checksum would reveal.
func TestRestoreFindsExchangedValues(t *testing.T) {
	t.Parallel()
	runJob(t, newCluster(t, 1, 3), func(j *backup.Job) {
		all := fill(t, j)
		_, err := j.Backup(t.Context(), nil, nil)
		require.NoError(t, err)
		hasWritten := false
		j.OnPhase = func(phase backup.Phase, _ backup.Total) {
			if hasWritten {
				_, err := kv(j).BatchPutPart([]*kvrpcpb.KvPair{
					{Key: key(1), Value: []byte(all[string(key(2))])},
					{Key: key(2), Value: []byte(all[string(key(1))])},
				})
				require.NoError(t, err)
			}
			hasWritten = phase == backup.PhaseWrite
		}
		_, err = j.Restore(t.Context(), true /* replace */)
		require.ErrorContains(t, err, "such as key k0001")
	})
}
