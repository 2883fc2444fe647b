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

// processes holds the servers of a side that runs outside this process.
type processes struct {
	dir  string
	all  []*exec.Cmd
	pids []int
}

// start starts a server and writes its output to a file in the data directory.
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

// Close kills all servers. In a graceful shutdown, the last servers to stop would wait for a
// leader.
func (p *processes) Close() error {
	for _, cmd := range p.all {
		_ = cmd.Process.Kill() // the process may have exited already
		_ = cmd.Wait()
	}
	p.all = nil
	return nil
}

var errUnsupportedForServers = errors.New("server processes cannot be stopped or restarted")

// LedBy is not supported for server processes.
func (*processes) LedBy(int) ([]int, error) { return nil, errUnsupportedForServers }

// Stop is not supported for server processes.
func (*processes) Stop(int) error { return errUnsupportedForServers }

// Restart is not supported for server processes.
func (*processes) Restart() error { return errUnsupportedForServers }

// servers returns the PIDs whose CPU time is attributed to the side.
func (p *processes) servers() []int { return p.pids }

// processCPU returns the total CPU time of the given processes.
func processCPU(pids []int) (time.Duration, error) {
	var ticks int64
	for _, pid := range pids {
		content, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
		if err != nil {
			return 0, fmt.Errorf("server has exited: %w", err)
		}
		// The name, in parentheses, may contain spaces. utime and stime are the 12th and 13th
		// fields after it.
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

// freeAddrs returns n unused local addresses.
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
