package main

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/cluster/daemon"
	"ordeal/cluster/daemon/local"
	"ordeal/harness/search/cli"
	"ordeal/internal/testutil"
	"ordeal/system/client"
)

// TestChangeableSetting tests a server that exits unless its arguments, its environment and its file agree
// on a setting, and unless it is given the value with which it has last run.
func TestChangeableSetting(t *testing.T) {
	testutil.OnlyLinux(t)
	testutil.OnlySlow(t)
	t.Parallel()
	const checks = `
	conf, _ := os.ReadFile("conf/cipher")
	last, _ := os.ReadFile("last")
	if cipher := os.Args[2]; string(conf) != cipher || os.Getenv("CIPHER") != cipher {
		log.Fatalf("the settings differ: %s, %s", conf, cipher)
	} else if len(last) > 0 && string(last) != cipher && string(last) != os.Getenv("OLD") {
		log.Fatalf("cannot convert from %s", last)
	}
	must(os.WriteFile("last", []byte(os.Args[2]), 0o644))
	var mu sync.Mutex`
	const settings = `, conf/cipher: $CIPHER}
env: {CIPHER: $CIPHER, OLD: $PREVIOUS_CIPHER}
settings: {cipher: {values: none, changeable: true, change_to: aes}}`
	dir := writeTinyServer(t, "var mu sync.Mutex", checks,
		"$BIN $HOST:8080", "$BIN $HOST:8080 $CIPHER", "conf/name: $NAME}", "conf/name: $NAME"+settings)
	const plan = "+0.100s reconfigure all pick(1) graceful\n+0.600s for 0.100s kill all process\n"
	require.NoError(t, os.WriteFile(filepath.Join(dir, "faults.txt"), []byte(plan), 0o644))

	code, stdout, stderr := ordeal(t, dir, "test", "-net=plain", "-without=disk", "-check=false", "-schedule=faults.txt",
		"-workload=register", "-seeds=1", "-duration=1s", "-rate=100", "-clients=2", "-json")
	require.Equal(t, cli.ExitOK, code, "%s%s", stdout, stderr)
	require.Contains(t, stdout, "n1 changed cipher from none to aes")
}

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
