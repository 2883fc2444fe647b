package main

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/cluster/daemon"
	"ordeal/cluster/daemon/local"
	"ordeal/harness/search/cli"
	"ordeal/internal/kv/proto/kvrpcpb"
	"ordeal/internal/kv/proto/region"
	"ordeal/internal/kv/version"
	"ordeal/system/client"
	"ordeal/system/kvclient"
)

// TestStoredData opens a killed cluster and a backup of each cluster version, as the build of that
// version wrote them, and compares every key. testdata/stored/make.sh makes the fixtures.
func TestStoredData(t *testing.T) {
	t.Parallel()
	for v := version.Oldest; v <= version.Current; v++ {
		for _, api := range []string{region.APIRaw, region.APITxn} {
			name := fmt.Sprintf("v%d-%s", v, api)
			t.Run(name, func(t *testing.T) {
				t.Parallel()
				checkStoredData(t, "testdata/stored/"+name+".tar.gz", api)
			})
		}
	}
}

func checkStoredData(t *testing.T, archive, api string) {
	dir := t.TempDir()
	out, err := exec.Command("tar", "-xzf", archive, "-C", dir).CombinedOutput()
	require.NoError(t, err, "%s", out)
	text, err := os.ReadFile(filepath.Join(dir, "expected.json"))
	require.NoError(t, err)
	var want struct {
		Backup, Acknowledged map[string]string
		Unknown              []map[string]string
	}
	require.NoError(t, json.Unmarshal(text, &want))
	require.NotEmpty(t, want.Backup)
	require.NotEqual(t, want.Backup, want.Acknowledged)

	startCluster(t, dir, "-api="+api)
	c := connect(t, dir)
	got := allPairs(t, c, api)
	for _, write := range want.Unknown {
		for key := range write {
			if _, found := got[key]; found {
				maps.Copy(want.Acknowledged, write)
			}
		}
	}
	require.Equal(t, want.Acknowledged, got)

	code, _, errs := ordeal(t, dir, "ctl", "version", "release")
	require.Equal(t, cli.ExitOK, code, errs)
	code, _, errs = ordeal(t, dir, "ctl", "-timeout=1m", "restore", "backup", "replace", "-yes")
	require.Equal(t, cli.ExitOK, code, errs)
	require.Equal(t, want.Backup, allPairs(t, c, api))
}

// connect returns a client of the cluster that `ordeal up` runs in dir.
func connect(t *testing.T, dir string) *client.Client {
	topology, err := daemon.ReadTopology(filepath.Join(dir, localDir, local.TopologyFile))
	require.NoError(t, err)
	c, err := client.New([]string{topology.PD[0].Clients}, client.Options{Timeout: upTimeout})
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, c.Close()) })
	return c
}

// allPairs returns the contents of a cluster.
func allPairs(t *testing.T, c *client.Client, api string) map[string]string {
	const limit = 10_000
	var found []*kvrpcpb.KvPair
	require.NoError(t, c.Do(context.Background(), func(kv *kvclient.Client) (err error) {
		if api == region.APITxn {
			found, _, err = kv.Txn().Scan(nil, nil, limit)
		} else {
			found, _, err = kv.Scan(nil, nil, limit)
		}
		return err
	}))
	pairs := map[string]string{}
	for _, p := range found {
		pairs[string(p.GetKey())] = string(p.GetValue())
	}
	return pairs
}
