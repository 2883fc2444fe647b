package delve

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"strconv"
	"syscall"
)

// Session specifies where a user's session with one process begins, and how the user takes part.
type Session struct {
	// Delve is the result of Find.
	Delve string
	// Node is the node in whose code the process stops, if it runs all nodes.
	Node string
	// Break is the location at which the process stops, or "" for the first of Process.Entries that
	// it reaches.
	Break string
	// Caller, if not "", is a position such as "/src/read.go:41". The terminal starts in the stack
	// frame at that position.
	Caller string
	// AtCrash makes a process without Break stop only at an unrecovered panic or a fatal error.
	AtCrash bool
	// Listen is the TCP address for editors, or "" for a terminal.
	Listen string
	// Stdin and Stdout are those of the terminal.
	Stdin  io.Reader
	Stdout io.Writer
	// Stopped is called when the process has stopped, before the user takes over. address is where the server
	// listens for editors, or "".
	Stopped func(seconds float64, address string)
}

// ErrNotReached is the result of a session whose process has ended before it stopped.
var ErrNotReached = errors.New("its process never got there; choose another node with -node, " +
	"or a time after a restart with -at")

// Start releases a process, and performs the session in the background. It ends when the user quits or ctx
// ends. With Listen, it also ends when runEnded is closed. wait returns its result.
func (c Session) Start(ctx context.Context, process Process, runEnded <-chan struct{}) (wait func() error, err error) {
	s, err := attach(c.Delve, process, c.Listen)
	if err != nil {
		return nil, err
	}
	breakpoints, err := c.setBreakpoints(s, process)
	if err == nil {
		err = s.release(process)
	}
	if err != nil {
		s.close()
		return nil, err
	}
	done := make(chan error, 1)
	go func() {
		stop := context.AfterFunc(ctx, func() { _ = s.cmd.Process.Kill() }) // a stopped process could not exit
		defer stop()
		err := c.perform(ctx, s, breakpoints, runEnded)
		s.close()
		done <- err
	}()
	return func() error { return <-done }, nil
}

// setBreakpoints sets the initial breakpoints, and returns their IDs. The session begins when the
// process reaches any of them.
func (c Session) setBreakpoints(s *server, process Process) (ids []int, err error) {
	condition := ""
	if process.Node == "" {
		condition = "sim.Node == " + strconv.Quote(c.Node)
	}
	locations := process.Entries
	if c.Break != "" {
		locations = []string{c.Break}
	} else if c.AtCrash {
		locations = nil // Delve has breakpoints of its own for that
	}
	for _, text := range locations {
		l, err := s.locate(text)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", text, err)
		}
		id, err := s.breakAt(l, condition)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", text, err)
		}
		ids = append(ids, id)
	}
	return ids, nil
}

// perform runs the process to its first stop, removes the breakpoints, and hands it to the user.
func (c Session) perform(ctx context.Context, s *server, breakpoints []int, runEnded <-chan struct{}) error {
	if _, err := s.resume(); errors.Is(err, errExited) {
		return ErrNotReached
	} else if err != nil {
		return err
	}
	for _, id := range breakpoints {
		if err := s.clearBreakpoint(id); err != nil {
			return err
		}
	}
	seconds, err := s.seconds()
	if err != nil {
		return err
	}
	if c.Listen == "" {
		c.Stopped(seconds, "")
		return c.runTerminal(ctx, s)
	}
	c.Stopped(seconds, s.address)
	select {
	case <-s.exited:
	case <-runEnded:
	}
	return nil
}

// callerDepthMax bounds the frames in which Session.Caller is searched.
const callerDepthMax = 100

// firstCommand returns the command of the terminal that shows where the process has stopped.
func (c Session) firstCommand(s *server) (string, error) {
	var stack struct {
		Locations []struct {
			File string
			Line int
		}
	}
	if c.Caller != "" {
		if err := s.call("Stacktrace", object{"Id": -1, "Depth": callerDepthMax}, &stack); err != nil {
			return "", err
		}
	}
	for i, frame := range stack.Locations {
		if fmt.Sprintf("%s:%d", frame.File, frame.Line) == c.Caller {
			return fmt.Sprint("frame ", i), nil
		}
	}
	return "list", nil
}

// runTerminal runs Delve's terminal client on the connection to the server, until the user quits.
func (c Session) runTerminal(ctx context.Context, s *server) error {
	firstCommand, err := c.firstCommand(s)
	if err != nil {
		return err
	}
	socket := filepath.Join(s.dir, "client")
	listener, err := net.Listen("unix", socket)
	if err != nil {
		return err
	}
	defer listener.Close()
	go func() {
		if client, err := listener.Accept(); err == nil {
			defer client.Close()
			var p proxy
			go p.forwardRequests(client, s.conn)
			p.forwardResponses(s.conn, client)
		}
	}()

	var commands []byte
	for _, prefix := range s.process.sourcePrefixes() {
		commands = fmt.Appendf(commands, "config substitute-path %q %q\n", prefix, s.process.SourceDirs[prefix])
	}
	if showsSource := c.Break != "" || c.Node != ""; showsSource {
		commands = fmt.Appendln(commands, firstCommand)
	}
	script := filepath.Join(s.dir, "init")
	if err := os.WriteFile(script, commands, 0o600); err != nil {
		return err
	}
	client := exec.CommandContext(ctx, c.Delve, "connect", "unix:"+socket, "--init="+script)
	client.Cancel = func() error { return client.Process.Signal(syscall.SIGTERM) }
	client.WaitDelay = exitTimeout
	if !isTerminal(c.Stdout) {
		client.Env = append(os.Environ(), "TERM=dumb") // turns off the colors
	}
	client.Stdin = c.Stdin
	client.Stdout = c.Stdout
	client.Stderr = c.Stdout
	if err := client.Start(); err != nil {
		return err
	}
	defer relayInterrupts(client.Process)()
	if err := client.Wait(); !errors.As(err, new(*exec.ExitError)) { // the client prints its own errors
		return err
	}
	return nil
}

// relayInterrupts takes Ctrl-C away from the rest of this program, and passes it to Delve's terminal, in which it
// halts the debugged process. After stop, Ctrl-C ends this program.
func relayInterrupts(terminal *os.Process) (stop func()) {
	interrupts := make(chan os.Signal, 1)
	signal.Reset(os.Interrupt)
	signal.Notify(interrupts, os.Interrupt)
	go func() {
		for range interrupts {
			_ = terminal.Signal(os.Interrupt) // fails if the terminal has exited
		}
	}()
	return func() {
		signal.Stop(interrupts)
		close(interrupts)
	}
}

// isTerminal reports whether w writes to a character device.
func isTerminal(w io.Writer) bool {
	f, ok := w.(*os.File)
	if !ok {
		return false
	}
	info, err := f.Stat()
	return err == nil && info.Mode()&os.ModeCharDevice != 0
}
