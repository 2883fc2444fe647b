package main

import (
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"
)

// processes are the servers of a side that does not live in this process.
type processes struct {
	dir  string
	all  []*exec.Cmd
	pids []int
}

// start starts a server, whose output goes to a file beside its data.
func (p *processes) start(name string, cmd *exec.Cmd) error {
	out, err := os.Create(filepath.Join(p.dir, name+".log"))
	if err != nil {
		return err
	}
	defer out.Close()
	cmd.Stdout, cmd.Stderr = out, out
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	if err := cmd.Start(); err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	p.all = append(p.all, cmd)
	p.pids = append(p.pids, cmd.Process.Pid)
	return nil
}

// Close kills all servers. Stopped in order, the last ones would wait for a leader.
func (p *processes) Close() error {
	for _, cmd := range p.all {
		_ = cmd.Process.Kill() // one that has ended is fine
		_ = cmd.Wait()
	}
	p.all = nil
	return nil
}

var errServers = errors.New("servers are driven, not stopped")

// LedBy, Stop and Restart are for scenarios that have no servers.
func (*processes) LedBy(int) ([]int, error) { return nil, errServers }

// Stop is no part of these scenarios.
func (*processes) Stop(int) error { return errServers }

// Restart is no part of these scenarios.
func (*processes) Restart() error { return errServers }

// servers lists the processes whose CPU time counts as that of the side.
func (p *processes) servers() []int { return p.pids }

// processCPU is the CPU time of processes.
func processCPU(pids []int) (time.Duration, error) {
	var ticks int64
	for _, pid := range pids {
		content, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
		if err != nil {
			return 0, fmt.Errorf("a server has ended: %w", err)
		}
		// The name, in brackets, may have spaces. utime and stime are the 12th and 13th fields behind it.
		_, rest, _ := strings.Cut(string(content), ") ")
		fields := strings.Fields(rest)
		if len(fields) < 13 {
			return 0, fmt.Errorf("CPU time of process %d: its stat file has %d fields", pid, len(fields))
		}
		for _, f := range fields[11:13] {
			n, err := strconv.ParseInt(f, 10, 64)
			if err != nil {
				return 0, fmt.Errorf("CPU time of process %d: %w", pid, err)
			}
			ticks += n
		}
	}
	return time.Duration(ticks) * time.Second / userHz, nil
}

// freeAddrs returns n addresses of this machine that nobody listens on.
func freeAddrs(n int) ([]string, error) {
	var addrs []string
	for range n {
		ln, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			return nil, err
		}
		defer ln.Close()
		addrs = append(addrs, ln.Addr().String())
	}
	return addrs, nil
}
