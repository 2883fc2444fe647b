// Package delve drives the debugger Delve, for processes that wait for it; see runs.HeldProcess.
//
// It starts the installed program dlv as a server, and prepares each process through version 2 of Delve's
// JSON-RPC API. It does not link Delve, whose version must fit the user's Go, and not Ordeal's.
package delve

import (
	"bufio"
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"
)

// Find returns the path of dlv, in PATH or where `go install` puts it. The error tells how to install it.
func Find() (string, error) {
	if path, err := exec.LookPath("dlv"); err == nil {
		return path, nil
	}
	out, _ := exec.Command("go", "env", "GOBIN", "GOPATH").Output() // without Go, only PATH counts
	gobin, gopath, _ := strings.Cut(strings.TrimRight(string(out), "\n"), "\n")
	dirs := []string{gobin}
	for _, root := range filepath.SplitList(gopath) {
		dirs = append(dirs, filepath.Join(root, "bin"))
	}
	for _, dir := range dirs {
		if path, err := exec.LookPath(filepath.Join(dir, "dlv")); err == nil && dir != "" {
			return path, nil
		}
	}
	return "", errors.New("the debugger Delve is not installed; install it with: " + installCommand)
}

// installCommand installs a Delve that knows the newest Go.
const installCommand = "go install github.com/go-delve/delve/cmd/dlv@latest"

// Process is a process that waits for a debugger. It mirrors runs.HeldProcess, which this
// package must not import.
type Process struct {
	PID int
	// Node is the name of the process's node, or "" if the process runs all nodes.
	Node string
	// Origin, unless it is 0, is stored in the process's variable sim.Origin before its release.
	Origin int64
	// Entries lists the functions at which a session stops if the user names no location.
	Entries []string
	// SourceDirs maps the prefixes of the names of source files to their directories, if the executable
	// was built with -trimpath. The prefix of the standard library is "".
	SourceDirs map[string]string
}

// server is a headless Delve that is attached to a process, and the first connection to it.
type server struct {
	process Process
	cmd     *exec.Cmd
	// exited is closed when the server has exited.
	exited chan struct{}
	// address is where it listens.
	address string
	// dir is a private directory for sockets.
	dir string

	conn      net.Conn
	responses *json.Decoder
}

const (
	// listeningPrefix precedes the address in the server's first line of output.
	listeningPrefix = "API server listening at: "
	// exitTimeout is how long a server may take to exit before it is killed.
	exitTimeout = 5 * time.Second
)

// attach starts a server for a process. If listen is not "", the server accepts any number of
// clients at that TCP address. Otherwise its only client is the connection that attach opens. The
// caller must close the server.
func attach(dlv string, process Process, listen string) (_ *server, err error) {
	s := &server{process: process, exited: make(chan struct{})}
	// The path of a socket must be short, which that of TMPDIR need not be.
	if s.dir, err = os.MkdirTemp("/tmp", "ordeal-dlv-"); err != nil {
		return nil, err
	}
	network := "unix"
	args := []string{"attach", strconv.Itoa(process.PID), "--headless", "--listen=unix:" + filepath.Join(s.dir, "server")}
	if listen != "" {
		network = "tcp"
		args = append(args[:3], "--listen="+listen, "--accept-multiclient")
	}
	s.cmd = exec.Command(dlv, args...)
	s.cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true} // Ctrl-C is for Ordeal, which then ends the server
	var stderr bytes.Buffer
	s.cmd.Stderr = &stderr
	stdout, err := s.cmd.StdoutPipe()
	if err == nil {
		err = s.cmd.Start()
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("start Delve: %w", err), os.RemoveAll(s.dir))
	}
	first, _ := bufio.NewReader(stdout).ReadString('\n') // a failure closes the output
	go func() {
		_, _ = io.Copy(io.Discard, stdout)
		_ = s.cmd.Wait() // its error output has the reason
		close(s.exited)
	}()

	s.address = strings.TrimSpace(strings.TrimPrefix(first, listeningPrefix))
	if s.conn, err = net.Dial(network, s.address); err == nil {
		s.responses = json.NewDecoder(s.conn)
		err = s.call("SetApiVersion", object{"APIVersion": 2}, nil) // waits until the server has attached
	}
	if err != nil {
		s.close()
		reason := cmp.Or(strings.TrimSpace(stderr.String()), err.Error())
		return nil, fmt.Errorf("attach Delve: %s%s", reason, adviceFor(reason))
	}
	return s, nil
}

// adviceFor returns what to do about an error of Delve, or "".
func adviceFor(message string) string {
	switch {
	case strings.Contains(message, "too old"):
		return "; install a newer one with: " + installCommand
	case strings.Contains(message, "debug info"):
		return "; remove -dwarf=false from the output of `go env GOFLAGS`"
	case strings.Contains(message, "operation not permitted"):
		return "; in a container, allow ptrace with --cap-add=SYS_PTRACE"
	}
	return ""
}

// close ends the server, which lets the process continue if it still runs.
func (s *server) close() {
	if s.conn != nil {
		_ = s.conn.Close() // nothing is left to send
	}
	_ = s.cmd.Process.Signal(syscall.SIGTERM) // fails if the server has exited
	select {
	case <-s.exited:
	case <-time.After(exitTimeout):
		_ = s.cmd.Process.Kill()
		<-s.exited
	}
	_ = os.RemoveAll(s.dir) // it has at most two sockets and a script
}

// object holds the arguments of a call.
type object = map[string]any

// A rejection is an error that Delve has returned, as opposed to one of the connection.
type rejection string

func (r rejection) Error() string { return string(r) }

// call calls a method of the server, and decodes its result unless result is nil. Calls must not overlap.
// Package net/rpc would keep reading from the connection, which a terminal takes over later.
func (s *server) call(method string, arguments object, result any) error {
	request := object{"method": "RPCServer." + method, "params": []any{arguments}, "id": 0}
	if err := json.NewEncoder(s.conn).Encode(request); err != nil {
		return fmt.Errorf("call Delve: %w", err)
	}
	response := struct {
		Result any
		Error  rejection
	}{Result: result}
	if err := s.responses.Decode(&response); err != nil {
		return fmt.Errorf("call Delve: %w", err)
	}
	if response.Error != "" {
		return response.Error
	}
	return nil
}

// currentScope selects the innermost frame of the current goroutine.
var currentScope = object{"GoroutineID": -1}

// release lets a process leave its wait once it is continued.
func (s *server) release(p Process) error {
	set := func(name string, value any) error {
		return s.call("Set", object{"Scope": currentScope, "Symbol": name, "Value": fmt.Sprint(value)}, nil)
	}
	if p.Origin != 0 {
		if err := set("sim.Origin", p.Origin); err != nil {
			return fmt.Errorf("set the clock for Delve: %w", err)
		}
	}
	if err := set("sim.Released", true); err != nil {
		return fmt.Errorf("release the process: %w", err)
	}
	return nil
}

// thread is a thread of a stopped process.
type thread struct {
	GoroutineID int64
	// BreakPoint is nil unless the thread is at a breakpoint.
	BreakPoint *struct{ ID int }
}

// errExited means that a process has exited instead of reaching a breakpoint.
var errExited = errors.New("the process has exited")

// resume continues the process until it reaches a breakpoint, and returns its threads.
func (s *server) resume() ([]thread, error) {
	var result struct {
		State struct {
			Threads []thread
			Exited  bool
		}
	}
	err := s.call("Command", object{"name": "continue"}, &result)
	if result.State.Exited || (err != nil && strings.Contains(err.Error(), "has exited with status")) {
		return nil, errExited
	}
	return result.State.Threads, err
}
