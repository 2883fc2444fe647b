package adaptertest

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/harness"
	"ordeal/harness/runs"
	"ordeal/internal/sandbox"
	"ordeal/servers"
	"ordeal/servers/internal/assembly"
	"ordeal/servers/internal/network"
)

const (
	// clusterSize is the smallest cluster size that survives the loss of one node.
	clusterSize = 3
	// retryTimeout bounds all attempts of a call. Startup takes a few seconds, or ten with a JVM;
	// the rest is slack for busy machines.
	retryTimeout = 90 * time.Second
	// attemptTimeout bounds one attempt.
	attemptTimeout = 30 * time.Second
	// pollInterval is the pause between two attempts.
	pollInterval = 50 * time.Millisecond
	// logLinesShown is the number of the nodes' last log lines that a failing test prints.
	logLinesShown = 60
)

// Run tests an adapter against clusters of its system. It skips the test if the system's executable
// is missing, or on a system other than Linux.
func Run(t *testing.T, a servers.Adapter, s servers.Settings) {
	if err := sandbox.Supported(); err != nil {
		t.Skip(err)
	}
	skipUnlessInstalled(t, a, s)
	for name, cfg := range map[string]assembly.Config{
		"calls": {Nodes: clusterSize, Network: network.NewPlain},
		// Only a single node must keep all writes, because replication may lose some.
		"killed": {Nodes: 1, Network: network.NewPlain},
		// With proxies, a node's listen address differs from its advertised address.
		"addresses": {Nodes: clusterSize, Network: network.NewProxies},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			cfg.Adapter = a
			cfg.Settings = s
			c := start(t, cfg)
			if name == "calls" {
				first := c.dial(c.StoreNodes()[0])
				second := c.dial(c.StoreNodes()[1])
				checkOptionalInterfaces(t, first, second)
				checkAdminOperations(t, c)
			}
			c.run.Play()
			summary, err := c.run.Finish()
			require.NoError(t, err)
			if cfg.Nodes > 1 && summary.Verdict == checker.FAIL && summary.Stack == "" {
				t.Skipf("the check has ended at a violation of the system: %s", summary.Headline)
			}
			require.NoError(t, summary.Err())
			require.Len(t, summary.DescribeChecks(), 1, "all checks pass")
			require.Empty(t, summary.Warnings)
		})
	}
}

// skipUnlessInstalled skips the test if the adapter cannot find the system's executable.
func skipUnlessInstalled(t *testing.T, a servers.Adapter, s servers.Settings) {
	n := servers.ExampleNodes(a, 1, s)[0]
	n.Dir = t.TempDir()
	cmd, err := a.Command(n)
	if err == nil {
		_, err = exec.LookPath(cmd.Path)
	}
	if err != nil {
		t.Skipf("system is not available: %v", err)
	}
}

// cluster is a running system that is stopped at the end of the test.
type cluster struct {
	*assembly.System
	t       *testing.T
	adapter servers.Adapter
	// run is the prepared run of the cluster. Its Play method performs the setup check.
	run *harness.Prepared
}

// start starts a cluster and waits until it is ready.
func start(t *testing.T, cfg assembly.Config) cluster {
	c := cluster{System: assembly.New(cfg), t: t, adapter: cfg.Adapter}
	out := t.TempDir()
	run, err := harness.Prepare(harness.Config{
		System:   c.System,
		Wall:     true,
		Workload: runs.DefaultWorkload,
		Nemesis:  "none",
		Schedule: "then check-setup",
		Files:    runs.Files{Out: out},
	})
	require.NoError(t, err)
	c.run = run
	t.Cleanup(func() {
		require.NoError(t, run.Close())
		if !t.Failed() {
			return
		}
		lines, _ := runs.ReadLogs(os.DirFS(out)) // the logs only help to explain a failure
		for _, line := range lines[max(0, len(lines)-logLinesShown):] {
			t.Log(line)
		}
	})
	require.Empty(t, run.Summary().Reasons)
	c.awaitReady()
	return c
}

// awaitReady waits until the system reports that it is ready.
func (c cluster) awaitReady() {
	retry(c.t, func(context.Context) error {
		c.Supervise()
		return c.Ready(nil)
	})
}

// dial returns a client of n that is closed at the end of the test.
func (c cluster) dial(n *servers.Node) (client servers.Client) {
	retry(c.t, func(ctx context.Context) (err error) {
		client, err = c.adapter.Dial(ctx, n)
		return err
	})
	c.t.Cleanup(client.Close)
	return client
}

// retry calls f until it returns no error. On a busy machine, leaders change and calls occasionally
// fail. It fails the test after a permanent error or after retryTimeout.
func retry(t *testing.T, f func(context.Context) error) {
	t.Helper()
	deadline := time.Now().Add(retryTimeout)
	for {
		ctx, cancel := context.WithTimeout(t.Context(), attemptTimeout)
		err := f(ctx)
		cancel()
		if err == nil || harness.IsPermanent(err) || time.Now().After(deadline) {
			require.NoError(t, err)
			return
		}
		time.Sleep(pollInterval)
	}
}

// retryWithNewName is like retry, but passes each attempt a new name, built from format and the
// attempt number.
func retryWithNewName(t *testing.T, format string, f func(ctx context.Context, name string) error) {
	t.Helper()
	attempt := 0
	retry(t, func(ctx context.Context) error {
		attempt++
		return f(ctx, fmt.Sprintf(format, attempt))
	})
}
