package daemon

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"syscall"
	"time"

	"ordeal/internal/xslices"
)

// readyPollInterval is the interval between readiness checks.
const readyPollInterval = 50 * time.Millisecond

// launch starts or restarts a process.
func (c *LocalCluster) launch(o LocalOptions, p *process) error {
	log, err := os.OpenFile(p.logPath, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o644)
	if err != nil {
		return fmt.Errorf("open log of %s: %w", p.name, err)
	}
	defer log.Close() // the child has its own descriptor
	cmd := exec.Command(o.Program, append(p.args, "-parent")...)
	cmd.Stdout, cmd.Stderr = log, log
	// Use a separate process group: Ctrl-C signals the terminal's whole group, but nodes must stop
	// in order.
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	stdin, err := cmd.StdinPipe()
	if err != nil {
		return err
	}
	if err := cmd.Start(); err != nil {
		return fmt.Errorf("start %s: %w", p.name, err)
	}
	ended := make(chan struct{})
	p.cmd, p.stdin, p.exited = cmd, stdin, ended
	p.stopping.Store(false)
	go func() {
		p.err = cmd.Wait()
		expected := p.stopping.Load()
		close(ended)
		if !expected {
			c.exits <- p
		}
	}()
	return nil
}

// Nodes returns the names of the processes, PD members first.
func (c *LocalCluster) Nodes() []string {
	return xslices.Map(c.processes, func(p *process) string { return p.name })
}

// Restart stops the named node gracefully, so that it transfers its leaderships, then starts it and
// waits until it is ready. Calling it for each node in turn performs a rolling restart.
func (c *LocalCluster) Restart(ctx context.Context, o LocalOptions, name string) error {
	for _, p := range c.processes {
		if p.name != name {
			continue
		}
		p.stopping.Store(true)
		if err := p.cmd.Process.Signal(syscall.SIGTERM); err != nil {
			return fmt.Errorf("stop %s: %w", name, err)
		}
		select {
		case <-p.exited:
		case <-ctx.Done():
			return fmt.Errorf("wait for %s to stop: %w", name, ctx.Err())
		}
		if err := c.launch(o, p); err != nil {
			return err
		}
		return p.waitReady(ctx)
	}
	return fmt.Errorf("unknown node %s", name)
}

// waitReady waits until the node reports that it is ready.
func (p *process) waitReady(ctx context.Context) error {
	for status := NewStatusClient(nil); ; {
		err := status.Ready(ctx, p.addrs.Clients)
		if err == nil {
			return nil
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("%s is not ready: %w", p.name, err)
		case <-p.exited:
			return fmt.Errorf("%s exited: %s", p.name, p.lastLogLine())
		case <-time.After(readyPollInterval):
		}
	}
}
