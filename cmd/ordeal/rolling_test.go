package main

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/cluster/daemon"
	"ordeal/cluster/daemon/local"
	"ordeal/harness/search/cli"
	"ordeal/internal/testutil"
	"ordeal/system/client"
)

var rollingRounds = flag.Int("rolling.rounds", 1, "number of times that TestRollingRestarts restarts all nodes")

const (
	// rollingWriters is the number of clients. Each writes and reads one key in its own region.
	rollingWriters = 8
	// rollingInterval is the interval between a client's writes. It produces moderate load, not peak
	// load.
	rollingInterval = 10 * time.Millisecond
	// rollingDeadline is the timeout of each call. It is generous even for a busy machine.
	rollingDeadline = 10 * time.Second
	// rollingSlack is how long after its deadline a call may return on a busy machine.
	rollingSlack = 5 * time.Second
	// rollingUnknownFraction is the tolerated fraction of indeterminate calls, since a process may be too
	// slow to shut down gracefully.
	rollingUnknownFraction = 0.01
	// rollingRestartTimeout is the timeout for restarting one node.
	rollingRestartTimeout = time.Minute
)

// rollingStats holds the observations of one writer.
type rollingStats struct {
	calls, unknown int
	worst          time.Duration
	worstAt        time.Time
	// violations lists the violations.
	violations []string
}

// TestRollingRestarts restarts the nodes of a cluster one at a time, as in an upgrade, while
// clients write and read. No acknowledged write may be lost, and every call must return by its
// deadline.
func TestRollingRestarts(t *testing.T) {
	testutil.OnlyLong(t)
	t.Parallel()
	o := local.Options{Dir: t.ArtifactDir(), Program: binary, Out: io.Discard}
	c, err := local.Start(o)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, c.Stop()) })
	require.NoError(t, c.Ready(t.Context()))
	for i := 1; i < rollingWriters; i++ {
		code, _, errs := ordeal(t, t.TempDir(), "ctl", "-timeout=20s", "-at="+c.Topology.PD[0].Clients, "split", strconv.Itoa(i))
		require.Equal(t, cli.ExitOK, code, errs)
	}
	var pdMembers []string
	for _, at := range c.Topology.PD {
		pdMembers = append(pdMembers, at.Clients)
	}
	kv, err := client.New(pdMembers, client.Options{})
	require.NoError(t, err)
	defer kv.Close()

	stop := make(chan struct{})
	var writers sync.WaitGroup
	seen := make([]rollingStats, rollingWriters)
	for i := range seen {
		writers.Go(func() { seen[i].run(kv, []byte(strconv.Itoa(i)), stop) })
	}
	restarted := 0
	pids := c.PIDs()
	for range *rollingRounds {
		for i, at := range slices.Concat(c.Topology.PD, c.Topology.Stores) {
			role := daemon.RoleStore
			if i < len(c.Topology.PD) {
				role = daemon.RolePD
			}
			name := fmt.Sprint(role, at.ID)
			began := time.Now()
			pids[i] = restartNode(t, pids[i], at, string(role), "-config="+filepath.Join(o.Dir, name+".toml"))
			t.Logf("%s %s restarted %s after %v", began.Format("15:04:05.000"), time.Now().Format("15:04:05.000"), name, time.Since(began))
			restarted++
		}
	}
	close(stop)
	writers.Wait()
	total := rollingStats{}
	for _, s := range seen {
		total.calls += s.calls
		total.unknown += s.unknown
		if s.worst > total.worst {
			total.worst = s.worst
			total.worstAt = s.worstAt
		}
		total.violations = append(total.violations, s.violations...)
	}
	t.Logf("%d restarts, %d calls, %d indeterminate, %d violations; slowest call took %v, starting at %s", restarted, total.calls,
		total.unknown, len(total.violations), total.worst, total.worstAt.Format("15:04:05.000"))
	require.Empty(t, total.violations)
	require.LessOrEqual(t, float64(total.unknown), rollingUnknownFraction*float64(total.calls))
}

// restartNode stops a node gracefully, so that it transfers its leaderships, starts it with the
// given arguments, and waits until it is ready. It returns the new process ID.
func restartNode(t *testing.T, pid int, at daemon.NodeAddrs, args ...string) int {
	t.Helper()
	const interval = 50 * time.Millisecond
	require.NoError(t, syscall.Kill(pid, syscall.SIGTERM))
	require.Eventually(t, func() bool { return syscall.Kill(pid, 0) != nil }, rollingRestartTimeout, interval, "%s does not stop", args)
	node := &cluster{cmd: exec.CommandContext(t.Context(), binary, append(args, "-parent")...)}
	node.cmd.Stdout = node
	node.cmd.Stderr = node
	_, err := node.cmd.StdinPipe() // with -parent, the node stops even if this process is killed
	require.NoError(t, err)
	require.NoError(t, node.cmd.Start())
	var exited sync.WaitGroup
	exited.Go(func() { _ = node.cmd.Wait() }) // the end of the test kills the node
	t.Cleanup(exited.Wait)
	ready := func() bool { return daemon.NewStatusClient(nil).Ready(t.Context(), at.Clients) == nil }
	require.Eventually(t, ready, rollingRestartTimeout, interval, "%s is not ready: %s", args, node)
	return node.cmd.Process.Pid
}

// run writes increasing numbers to a key that only this client writes, and reads them back.
func (r *rollingStats) run(kv *client.Client, key []byte, stop <-chan struct{}) {
	acked := 0
	sent := 0
	pace := time.NewTicker(rollingInterval)
	defer pace.Stop()
	for {
		select {
		case <-stop:
			return
		case <-pace.C:
		}
		next := sent + 1
		err := r.call(func(ctx context.Context) error { return kv.Put(ctx, key, []byte(strconv.Itoa(next))) })
		sent = next
		if err == nil {
			acked = next
		}
		var value []byte
		err = r.call(func(ctx context.Context) (err error) {
			value, _, err = kv.Get(ctx, key)
			return err
		})
		if err != nil {
			continue
		}
		// An indeterminate write may become visible at any time, but an acknowledged write must
		// persist.
		got, _ := strconv.Atoi(string(bytes.TrimSpace(value)))
		if got < acked || got > sent {
			r.violations = append(r.violations, fmt.Sprintf("key %s is %q after %d was acknowledged and %d sent", key, value, acked, sent))
		}
	}
}

// call runs f with a deadline and records its latency. A late return is a violation, as is any
// error other than an unknown outcome.
func (r *rollingStats) call(f func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(context.Background(), rollingDeadline)
	defer cancel()
	began := time.Now()
	err := f(ctx)
	took := time.Since(began)
	r.calls++
	if took > r.worst {
		r.worst = took
		r.worstAt = began
	}
	switch {
	case took > rollingDeadline+rollingSlack:
		r.violations = append(r.violations, fmt.Sprintf("returned after %v: %v", took, err))
	case errors.Is(err, client.ErrUnknown):
		r.unknown++
	case err != nil:
		r.violations = append(r.violations, fmt.Sprintf("%s, after %v: %v", began.Format("15:04:05.000"), took, err))
	}
	return err
}
