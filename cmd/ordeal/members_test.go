package main

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/cluster/daemon"
	"ordeal/cluster/daemon/local"
	"ordeal/harness/search/cli"
	"ordeal/internal/testutil"
)

// TestPDMembershipChange adds one PD member to a running cluster and removes another.
func TestPDMembershipChange(t *testing.T) {
	testutil.OnlySlow(t)
	t.Parallel()
	dir := t.TempDir()
	type member struct {
		ID      uint64 `json:"id"`
		Learner bool   `json:"learner"`
	}
	ctl := func(args ...string) string {
		t.Helper()
		code, out, errs := ordeal(t, dir, append([]string{"ctl", "-timeout=20s"}, args...)...)
		require.Equal(t, cli.ExitOK, code, "%q: %s", args, errs)
		return strings.TrimSpace(out)
	}
	members := func() (all []member) {
		require.NoError(t, json.Unmarshal([]byte(ctl("members", "-json")), &all))
		return all
	}
	c := startCluster(t, dir)
	topology, err := daemon.ReadTopology(filepath.Join(dir, "ordeal-data", "cluster.json"))
	require.NoError(t, err)
	require.Equal(t, "OK", ctl("put", "a", "1"))

	var peers, clients []string
	for _, at := range topology.PD {
		peers = append(peers, at.Peers)
		clients = append(clients, at.Clients)
	}
	joined := &cluster{cmd: exec.Command(binary, "pd", "-id=4", "-join", "-data=pd4", "-set=pd.tick=50ms", "-parent",
		"-pd="+strings.Join(peers, ","), "-pd-clients="+strings.Join(clients, ","),
		"-listen="+freeAddr(t), "-clients="+freeAddr(t))}
	joined.cmd.Dir = dir
	joined.cmd.Stdout = joined
	joined.cmd.Stderr = joined
	_, err = joined.cmd.StdinPipe() // closing stdin stops the node when this process exits
	require.NoError(t, err)
	require.NoError(t, joined.cmd.Start())
	t.Cleanup(func() { joined.stop(t, syscall.SIGTERM) })
	require.Eventually(t, func() bool {
		all := members()
		return len(all) == 4 && !all[3].Learner
	}, upTimeout, 100*time.Millisecond)

	// After removing one member and killing another, PD has a quorum only if the new member votes.
	require.Equal(t, "OK", ctl("remove-member", "pd1"))
	require.Equal(t, []member{{ID: 2}, {ID: 3}, {ID: 4}}, members())
	gone := "pd1 exited: removed from PD"
	require.Eventually(t, func() bool { return strings.Contains(c.String(), gone) }, upTimeout, 20*time.Millisecond)
	c.kill(t, "pd2")
	ctl("split", "m") // requires PD to allocate IDs
	require.Equal(t, "1", ctl("get", "a"))
	require.Contains(t, ctl("backup", "mine"), "backed up: keys: 1,", "the new member may be the leader")
	code, _, errs := ordeal(t, dir, "pd", "-config="+filepath.Join("ordeal-data", "pd1.toml"))
	require.Equal(t, cli.ExitInconclusive, code)
	require.Contains(t, errs, "was removed from the placement driver: start a replacement")
	code, _, errs = ordeal(t, dir, "ctl", "remove-member", "pd1")
	require.Equal(t, cli.ExitFail, code)
	require.Contains(t, errs, "member pd1 not found")

	// The killed member returns with its usual settings, but without its data.
	require.NoError(t, os.RemoveAll(filepath.Join(dir, "ordeal-data", "pd2")))
	code, _, errs = ordeal(t, dir, "pd", "-config="+filepath.Join("ordeal-data", "pd2.toml"))
	require.Equal(t, cli.ExitInconclusive, code)
	require.Contains(t, errs, "may have lost its votes")
	require.Contains(t, errs, "ordeal ctl remove-member pd2")
}

// freeAddr returns an unused local address.
func freeAddr(t *testing.T) string {
	t.Helper()
	addr, err := local.ReservePort(0)
	require.NoError(t, err)
	return addr
}
