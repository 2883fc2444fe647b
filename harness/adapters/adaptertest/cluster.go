package adaptertest

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/harness/internal/network"
	"ordeal/harness/internal/sandbox"
	"ordeal/harness/process"
)

// Timeouts. Startup takes a few seconds, or ten with a JVM; the rest is slack for busy machines.
const (
	readyTimeout = 90 * time.Second
	callTimeout  = 5 * time.Second
	pollInterval = 50 * time.Millisecond
)

// testCluster is a cluster of real processes without fault injection.
type testCluster struct {
	t       *testing.T
	adapter process.Adapter
	nodes   []*process.Node
	net     network.Network
	running map[int]*nodeProcess
	isSetUp bool
}

// nodeProcess is the process of a node, with its descendants.
type nodeProcess struct {
	family sandbox.Family
	exited chan struct{}
}

func newTestCluster(t *testing.T, a process.Adapter, s process.Settings, size int, proxies bool) *testCluster {
	c := &testCluster{t: t, adapter: a, net: newNetwork(t, proxies), running: make(map[int]*nodeProcess)}
	dir := t.TempDir()
	for id := 1; id <= size; id++ {
		name := fmt.Sprintf("n%d", id)
		c.nodes = append(c.nodes, process.NodeFor(process.Node{ID: id, Name: name, Dir: filepath.Join(dir, name), Settings: s}, c.net))
	}
	for _, n := range c.nodes {
		n.All = c.nodes
		require.NoError(t, os.Mkdir(n.Dir, 0o755))
	}
	t.Cleanup(func() {
		c.kill()
		if t.Failed() {
			for _, n := range c.nodes {
				t.Logf("output of %s:\n%s", n.Name, tail(c.logPath(n)))
			}
		}
	})
	return c
}

// newNetwork returns a network of loopback addresses that no other test uses. With proxies, a
// node's listen address differs from its advertised address.
func newNetwork(t *testing.T, proxies bool) (net network.Network) {
	var err error
	if proxies {
		net, err = network.New(network.Options{Proxies: true})
	} else {
		net, err = network.NewPlain()
	}
	require.NoError(t, err)
	t.Cleanup(func() { _ = net.Close() }) // the nodes have exited
	return net
}

func (c *testCluster) logPath(n *process.Node) string { return n.Dir + ".log" }

// tailSize is the number of bytes of a node's output that a failing test prints.
const tailSize = 3000

func tail(path string) string {
	b, err := os.ReadFile(path)
	if err != nil {
		return err.Error()
	}
	return string(b[max(0, len(b)-tailSize):])
}

// start starts all nodes and waits until each is ready.
func (c *testCluster) start() {
	c.t.Helper()
	for _, n := range c.nodes {
		c.startNode(n)
	}
	if a, ok := process.As[process.Setup](c.adapter); ok && !c.isSetUp {
		retry(c.t, func(ctx context.Context) error { return a.Setup(ctx, c.nodes[0]) })
		c.isSetUp = true
	}
	for _, n := range c.nodes {
		c.awaitReady(n)
	}
}

func (c *testCluster) startNode(n *process.Node) {
	c.t.Helper()
	cmd, err := c.adapter.Command(n)
	require.NoError(c.t, err)
	log, err := os.OpenFile(c.logPath(n), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
	require.NoError(c.t, err)
	defer func() { _ = log.Close() }() // the child has its own descriptor
	cmd.Stdout, cmd.Stderr = log, log
	require.NoError(c.t, process.OwnTempDir(cmd, n.Dir))
	if cmd.SysProcAttr == nil {
		cmd.SysProcAttr = &syscall.SysProcAttr{}
	}
	cmd.SysProcAttr.Setpgid, cmd.SysProcAttr.Pdeathsig = true, syscall.SIGKILL
	r := &nodeProcess{exited: make(chan struct{})}
	r.family, err = sandbox.StartFamily(func() (pid int, err error) {
		// The network starts the process from a thread that outlives it, as Pdeathsig requires.
		err = c.net.Start(n.ID, func() (_ int, err error) {
			if err = cmd.Start(); err == nil {
				pid = cmd.Process.Pid
			}
			return pid, err
		})
		return pid, err
	})
	require.NoError(c.t, err)
	c.running[n.ID] = r
	go func() {
		_ = cmd.Wait() // the process is always killed eventually
		r.family.End()
		close(r.exited)
	}()
}

// awaitReady waits until the node serves requests.
func (c *testCluster) awaitReady(n *process.Node) {
	c.t.Helper()
	client := c.dial(n)
	retry(c.t, func(ctx context.Context) (err error) {
		select {
		case <-c.running[n.ID].exited:
			require.Fail(c.t, n.Name+" exited unexpectedly")
		default:
		}
		if r, ok := c.adapter.(process.Ready); ok {
			err = r.Ready(ctx, n)
		} else {
			_, err = client.Get(ctx, "ready")
		}
		return err
	}, "%s is not ready after %v", n.Name, readyTimeout)
}

func (c *testCluster) dial(n *process.Node) (client process.Client) {
	c.t.Helper()
	require.NoError(c.t, withTimeout(callTimeout, func(ctx context.Context) (err error) {
		client, err = c.adapter.Dial(ctx, n)
		return err
	}))
	c.t.Cleanup(client.Close)
	return client
}

func (c *testCluster) signal(sig syscall.Signal) {
	for _, r := range c.running {
		r.family.Signal(sig)
	}
}

// kill kills all nodes at about the same time and waits for them to exit.
func (c *testCluster) kill() {
	c.signal(syscall.SIGSTOP)
	c.signal(syscall.SIGKILL)
	for _, r := range c.running {
		<-r.exited
	}
	clear(c.running)
}

// skipUnlessInstalled skips the test if the adapter cannot find the system's executable.
func skipUnlessInstalled(t *testing.T, a process.Adapter, s process.Settings) {
	t.Helper()
	n := process.NodeFor(process.Node{ID: 1, Name: "n1", Dir: t.TempDir(), Settings: s}, newNetwork(t, false))
	n.All = []*process.Node{n}
	cmd, err := a.Command(n)
	if err == nil {
		_, err = exec.LookPath(cmd.Path)
	}
	if err != nil {
		t.Skipf("system is not available: %v", err)
	}
}
