package main

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/cluster/daemon"
	"ordeal/cluster/daemon/local"
	"ordeal/internal/testutil"
	"ordeal/system/client"
)

// TestStoresMove restarts each store with other addresses and a zone. In the end, a write succeeds only if
// the stores, and a client that was running all the time, have learned the new addresses.
func TestStoresMove(t *testing.T) {
	testutil.OnlySlow(t)
	t.Parallel()
	o := local.Options{Dir: t.ArtifactDir(), Program: binary, Out: io.Discard}
	c, err := local.Start(o)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, c.Stop()) })
	require.NoError(t, c.Ready(t.Context()))
	pd := c.Topology.PD[0].Clients
	kv, err := client.New([]string{pd}, client.Options{})
	require.NoError(t, err)
	defer kv.Close()
	put := func() bool {
		ctx, cancel := context.WithTimeout(t.Context(), rollingDeadline)
		defer cancel()
		return kv.Put(ctx, []byte("key"), []byte("value")) == nil
	}
	require.Eventually(t, put, upTimeout, rollingInterval)

	pids := c.PIDs()[len(c.Topology.PD):]
	for i, old := range c.Topology.Stores {
		at := daemon.NodeAddrs{ID: old.ID, Peers: freeAddr(t), Clients: freeAddr(t)}
		zone := fmt.Sprint("moved", at.ID)
		restartNode(t, pids[i], at, "store", "-config="+filepath.Join(o.Dir, fmt.Sprintf("store%d.toml", at.ID)),
			"-listen="+at.Peers, "-advertise="+at.Peers, "-clients="+at.Clients, "-advertise-clients="+at.Clients,
			"-labels=zone="+zone)
		require.Eventually(t, put, upTimeout, rollingInterval)

		isInPD := func() bool {
			resp, err := http.Get("http://" + pd + "/pd/api/v1/stores")
			if err != nil {
				return false
			}
			defer resp.Body.Close()
			stores, _ := io.ReadAll(resp.Body)
			return strings.Contains(string(stores), at.Clients) && strings.Contains(string(stores), zone)
		}
		require.Eventually(t, isInPD, upTimeout, rollingInterval)
	}
}
