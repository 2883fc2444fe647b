package main

import (
	"fmt"
	"io"
	"net/http"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"ordeal/harness/search/cli"
	"ordeal/internal/secure"
	"ordeal/internal/testutil"
)

// TestDaemonMutualTLS checks that nodes reject peers and clients without a trusted
// certificate, and that the monitoring endpoint needs none.
func TestDaemonMutualTLS(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	at := make([]string, 5)
	for i := range at {
		at[i] = freeAddr(t)
	}
	authority := testutil.NewAuthority(t)
	certificates := func(f secure.Files) []string {
		return []string{"-authority=" + f.Authority, "-cert=" + f.Cert, "-key=" + f.Key}
	}
	known := certificates(authority.Issue(t, "node"))
	start := func(args ...string) *cluster {
		return startDaemon(t, dir, slices.Concat(args, known, []string{"-pd=" + at[0], "-pd-clients=" + at[1]})...)
	}
	nodes := []*cluster{
		start("pd", "-set=pd.tick=20ms pd.replicas=1", "-listen="+at[0], "-clients="+at[1]),
		start("store", "-set=store.tick-interval=20ms", "-listen="+at[2], "-clients="+at[3], "-monitor="+at[4]),
	}
	ctl := func(certFlags []string, args ...string) (int, string) {
		code, out, errs := ordeal(t, dir, append(append([]string{"ctl", "-timeout=2s", "-at=" + at[1]}, certFlags...), args...)...)
		return code, out + errs
	}
	require.Eventually(t, func() bool {
		_, out := ctl(known, "put", "a", "1")
		return out == "OK\n"
	}, upTimeout, 50*time.Millisecond, "%s", nodes)
	for _, untrusted := range [][]string{nil, certificates(testutil.NewAuthority(t).Issue(t, "node"))} {
		code, out := ctl(untrusted, "get", "a")
		require.Equal(t, cli.ExitInconclusive, code, out)
		require.Contains(t, out, "no node responded")
	}
	resp, err := http.Get("http://" + at[4] + "/readyz")
	require.NoError(t, err)
	require.NoError(t, resp.Body.Close())
	require.Equal(t, http.StatusOK, resp.StatusCode)
	for i := range nodes {
		n := nodes[len(nodes)-1-i]
		require.Equal(t, cli.ExitOK, n.stop(t, syscall.SIGTERM), fmt.Sprint(n))
		require.True(t, strings.Contains(n.String(), "msg=stopped"), fmt.Sprint(n))
	}
}

// startDaemon starts a node that is killed at the end of the test.
func startDaemon(t *testing.T, dir string, args ...string) *cluster {
	c := &cluster{cmd: exec.Command(binary, args...)}
	c.cmd.Dir = dir
	c.cmd.Stdout = c
	c.cmd.Stderr = c
	require.NoError(t, c.cmd.Start())
	t.Cleanup(func() {
		if c.cmd.ProcessState == nil {
			c.stop(t, syscall.SIGKILL)
		}
	})
	return c
}

// TestReusedStoreID checks that a store is not ready before PD admits it, and that another one with the
// same ID exits, although PD cannot reach its address.
func TestReusedStoreID(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	pdPeers, pdClients, clients := freeAddr(t), freeAddr(t), freeAddr(t)
	start := func(args ...string) *cluster {
		return startDaemon(t, dir, append(args, "-pd="+pdPeers, "-pd-clients="+pdClients)...)
	}
	awaitReadiness := func(want string) {
		require.EventuallyWithT(t, func(t *assert.CollectT) {
			resp, err := http.Get("http://" + clients + "/readyz")
			require.NoError(t, err)
			defer resp.Body.Close()
			body, _ := io.ReadAll(resp.Body)
			require.Equal(t, want+"\n", string(body))
		}, upTimeout, 50*time.Millisecond)
	}
	start("store", "-set=store.tick-interval=20ms", "-id=1", "-data=first", "-listen="+freeAddr(t), "-clients="+clients)
	awaitReadiness("PD has not admitted the store")
	start("pd", "-listen="+pdPeers, "-clients="+pdClients)
	awaitReadiness("ok")

	second := start("store", "-set=store.tick-interval=20ms", "-id=1", "-data=second", "-listen="+freeAddr(t), "-clients="+freeAddr(t))
	require.Eventually(t, func() bool {
		return strings.Contains(second.String(), "the cluster already has a store 1")
	}, upTimeout, 50*time.Millisecond, "%s", second)
	require.Error(t, second.cmd.Wait())
}

// TestStoreIDs runs stores whose IDs equal the node IDs of a PD member and of clients, or exceed 32
// bits. Each region needs all of them.
func TestStoreIDs(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	pdPeers, pdClients := freeAddr(t), freeAddr(t)
	start := func(args ...string) *cluster {
		return startDaemon(t, dir, append(args, "-pd="+pdPeers, "-pd-clients="+pdClients)...)
	}
	ids := []string{"100", "2003", "5000000000"}
	peers := []string{freeAddr(t), freeAddr(t), freeAddr(t)}
	first := fmt.Sprintf("-stores=%s=%s,%s=%s", ids[0], peers[0], ids[2], peers[2])
	nodes := []*cluster{start("pd", "-set=pd.tick=20ms", "-listen="+pdPeers, "-clients="+pdClients, first)}
	for i, id := range ids {
		nodes = append(nodes, start("store", "-set=store.tick-interval=20ms", "-id="+id, "-data="+id,
			"-listen="+peers[i], "-clients="+freeAddr(t)))
	}
	// Nothing listens at the first address.
	at := "-at=" + freeAddr(t) + "," + pdClients
	await := func(want string, args ...string) {
		require.EventuallyWithT(t, func(c *assert.CollectT) {
			_, out, errs := ordeal(t, dir, append([]string{"ctl", "-timeout=2s", at}, args...)...)
			require.Contains(c, out, want, errs)
		}, upTimeout, 50*time.Millisecond, "%s", nodes)
	}
	await("healthy: 1 regions on 3 stores", "doctor")
	for _, id := range ids {
		await("OK", "transfer-leader", "1", id)
		await("OK", "put", "a", id)
		await("store"+id, "version")
	}
}
