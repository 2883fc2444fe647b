package adaptertest

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/harness/internal/sandbox"
	"ordeal/harness/process"
)

// Limits of a try: a start takes some seconds, ten with a JVM; the rest is for busy machines.
const (
	readyWithin = 90 * time.Second
	callWithin  = 5 * time.Second
	pollEvery   = 50 * time.Millisecond
)

// trial is a cluster of real processes without any machinery.
type trial struct {
	t       *testing.T
	adapter process.Adapter
	nodes   []*process.Node
	running map[int]*running
	isSetUp bool
}

// running is the process of a node, with its descendants.
type running struct {
	family sandbox.Family
	ended  chan struct{}
}

func newTrial(t *testing.T, a process.Adapter, s process.Settings, size int, apart bool) *trial {
	c := &trial{t: t, adapter: a, running: make(map[int]*running)}
	net, dir := newLoopback(t, apart), t.TempDir()
	for id := 1; id <= size; id++ {
		name := fmt.Sprintf("n%d", id)
		c.nodes = append(c.nodes, process.NodeFor(process.Node{ID: id, Name: name, Dir: filepath.Join(dir, name), Settings: s}, net))
	}
	for _, n := range c.nodes {
		n.All = c.nodes
		require.NoError(t, os.Mkdir(n.Dir, 0o755))
	}
	t.Cleanup(func() {
		c.kill()
		if t.Failed() {
			for _, n := range c.nodes {
				t.Logf("%s said:\n%s", n.Name, tail(c.logOf(n)))
			}
		}
	})
	return c
}

func (c *trial) logOf(n *process.Node) string { return n.Dir + ".log" }

// tailSize is how much of a node's output is shown when a test fails.
const tailSize = 3000

func tail(path string) string {
	b, err := os.ReadFile(path)
	if err != nil {
		return err.Error()
	}
	return string(b[max(0, len(b)-tailSize):])
}

// start starts all nodes and waits until each is ready.
func (c *trial) start() {
	c.t.Helper()
	for _, n := range c.nodes {
		c.startNode(n)
	}
	if a, ok := c.adapter.(process.Setup); ok && !c.isSetUp {
		succeeds(c.t, func(ctx context.Context) error { return a.Setup(ctx, c.nodes[0]) })
		c.isSetUp = true
	}
	for _, n := range c.nodes {
		c.ready(n)
	}
}

func (c *trial) startNode(n *process.Node) {
	c.t.Helper()
	cmd, err := c.adapter.Command(n)
	require.NoError(c.t, err)
	log, err := os.OpenFile(c.logOf(n), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
	require.NoError(c.t, err)
	defer func() { _ = log.Close() }() // the process has it
	cmd.Stdout, cmd.Stderr = log, log
	require.NoError(c.t, process.OwnTempDir(cmd, n.Dir))
	if cmd.SysProcAttr == nil {
		cmd.SysProcAttr = &syscall.SysProcAttr{}
	}
	cmd.SysProcAttr.Setpgid, cmd.SysProcAttr.Pdeathsig = true, syscall.SIGKILL
	var family sandbox.Family
	started, ended := make(chan error), make(chan struct{})
	go func() {
		// The kernel kills the process when the thread that started it ends, so that thread waits for it.
		runtime.LockOSThread()
		var err error
		family, err = sandbox.StartFamily(func() (int, error) {
			if err := cmd.Start(); err != nil {
				return 0, err
			}
			return cmd.Process.Pid, nil
		})
		started <- err
		if err == nil {
			_ = cmd.Wait() // it is killed sooner or later
			family.End()
		}
		close(ended)
	}()
	require.NoError(c.t, <-started)
	c.running[n.ID] = &running{family: family, ended: ended}
}

// ready waits until the node serves.
func (c *trial) ready(n *process.Node) {
	c.t.Helper()
	until := time.Now().Add(readyWithin)
	client := c.dial(n)
	for {
		ctx, cancel := context.WithTimeout(context.Background(), callWithin)
		var err error
		if r, ok := c.adapter.(process.Ready); ok {
			err = r.Ready(ctx, n)
		} else {
			_, err = client.Get(ctx, "ready")
		}
		cancel()
		if err == nil {
			return
		}
		select {
		case <-c.running[n.ID].ended:
			require.Fail(c.t, n.Name+" ended by itself")
		case <-time.After(pollEvery):
		}
		require.True(c.t, time.Now().Before(until), "%s is not ready after %v: %v", n.Name, readyWithin, err)
	}
}

func (c *trial) dial(n *process.Node) process.Client {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), callWithin)
	defer cancel()
	client, err := c.adapter.Dial(ctx, n)
	require.NoError(c.t, err)
	c.t.Cleanup(client.Close)
	return client
}

func (c *trial) signal(sig syscall.Signal) {
	for _, r := range c.running {
		r.family.Signal(sig)
	}
}

// kill ends all nodes at about one moment, and waits until they are gone.
func (c *trial) kill() {
	c.signal(syscall.SIGSTOP)
	c.signal(syscall.SIGKILL)
	for _, r := range c.running {
		<-r.ended
	}
	clear(c.running)
}

// program says whether the system's program is there: its adapter knows best.
func program(t *testing.T, a process.Adapter, s process.Settings) {
	t.Helper()
	n := process.NodeFor(process.Node{ID: 1, Name: "n1", Dir: t.TempDir(), Settings: s}, newLoopback(t, false))
	n.All = []*process.Node{n}
	cmd, err := a.Command(n)
	if err == nil {
		_, err = exec.LookPath(cmd.Path)
	}
	if err != nil {
		t.Skipf("the system can't be tried here: %v", err)
	}
}
