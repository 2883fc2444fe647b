// Package program implements a client as a separate program in any language. The program reads
// operations from its standard input and writes their outcomes to its standard output, as JSON
// lines with a declaration of its operations first. docs/guides/client-programs.md specifies the protocol.
//
// A program that exits or violates the protocol aborts the run, which then has no verdict.
package program

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"ordeal/servers"
	"ordeal/workloads"
)

const (
	// lateMax is how long after an operation's deadline a process may still respond. After that, it
	// is replaced, or aborts the run if it has never responded. It is below
	// harness.RecoveryTimeout, so that a program that is too slow to start is not taken for a
	// system that does not recover.
	lateMax = 20 * time.Second
	// lineMax is the maximum length of a response, in bytes.
	lineMax = 16 << 20
)

// worker is one process of the program. It has at most one operation in progress.
type worker struct {
	*servers.ClientProcess
	// node is the node to which the process sends its operations.
	node *servers.Node
	// pending holds the request that awaits a response.
	pending chan request
	// responses is closed when the worker has ended.
	responses chan response
	// err is the reason why the worker ended. It may be read only once responses is closed.
	err error
	// replaced is set before the harness stops the process, which must not abort the run.
	replaced atomic.Bool
	// ended is set once the process has exited.
	ended atomic.Bool
	// lastID is the ID of the last request, or 0.
	lastID int
	// mayHold is set once the process may have taken a message or a leadership, which other clients cannot
	// get for as long as the process runs.
	mayHold bool
	// due is the deadline of the operation whose response has not been received, or zero.
	due time.Time
}

// read delivers the responses until the process exits or violates the protocol, and then aborts
// the run.
func (w *worker) read(name string) {
	defer close(w.responses)
	defer w.ended.Store(true)
	err := w.deliver()
	status, stderr := w.Stop()
	if w.WasKilled() {
		w.err = errors.New("a fault has killed the client program")
	}
	if w.replaced.Load() || w.WasKilled() {
		return
	}
	if err == nil {
		err = fmt.Errorf("exited or closed its stdout (%s)", status)
	}
	stderr = cmp.Or(strings.TrimSpace(stderr), "(empty)")
	w.err = fmt.Errorf("client program %s %w\nits stderr: %s", name, err, stderr)
	w.node.Abort(w.err)
}

// deliver returns nil at the end of the output, and an error for the first invalid line.
func (w *worker) deliver() error {
	lines := bufio.NewScanner(w.Stdout)
	lines.Buffer(nil, lineMax)
	for first := true; lines.Scan(); first = false {
		if first && parseDeclaration(lines.Bytes()) != nil {
			continue // Declared has read it
		}
		r, err := w.parseNext(lines.Bytes())
		if err != nil {
			return fmt.Errorf("wrote an invalid line: %w\nthe line: %.1000s", err, lines.Bytes())
		}
		w.responses <- r
	}
	if errors.Is(lines.Err(), bufio.ErrTooLong) {
		return fmt.Errorf("wrote a line of more than %d bytes", lineMax)
	}
	return nil // any other error means that the pipe is closed, and the caller reports the exit
}

// parseNext parses a line as the response to the pending request, and removes that request.
func (w *worker) parseNext(line []byte) (response, error) {
	if len(w.pending) == 0 {
		return response{}, errors.New("no operation is in progress; write logs to stderr")
	}
	return parse(line, <-w.pending)
}

// await returns the response to the operation in progress. If ctx ends first, the operation stays
// in progress, and a later call receives its response.
func (w *worker) await(ctx context.Context) (response, error) {
	select {
	case r, ok := <-w.responses:
		if !ok {
			return r, w.err
		}
		w.due = time.Time{}
		return r, nil
	case <-ctx.Done():
		return response{}, fmt.Errorf("no response from the client program: %w", ctx.Err())
	}
}

// Pool creates clients. The process of a closed client is reused by the next client of the same
// node, because a program may take longer to start than a readiness probe waits. The zero value is
// ready to use, and its methods are safe for concurrent use.
type Pool struct {
	// mu guards idle.
	mu sync.Mutex
	// idle holds the workers of closed clients. They may still have an operation in progress.
	idle []*worker
	// hasResponded is set once any worker has responded to an operation.
	hasResponded atomic.Bool
}

// Client returns a client of n that runs the given command, and starts it on first use. All calls
// for the same node must pass equivalent commands.
func (p *Pool) Client(n *servers.Node, command func() *exec.Cmd) servers.Client {
	return &client{pool: p, node: n, command: command}
}

// take removes and returns an idle worker of n that can serve the client of a call, or nil.
func (p *Pool) take(ctx context.Context, n *servers.Node) *worker {
	p.mu.Lock()
	defer p.mu.Unlock()
	// The end of a run stops its processes, which would otherwise keep the run in memory.
	p.idle = slices.DeleteFunc(p.idle, func(w *worker) bool { return w.ended.Load() })
	i := slices.IndexFunc(p.idle, func(w *worker) bool { return w.node == n && w.CanServe(ctx) })
	if i < 0 {
		return nil
	}
	w := p.idle[i]
	p.idle = slices.Delete(p.idle, i, i+1)
	return w
}

// client implements servers.Client with a worker. It is not safe for concurrent use.
type client struct {
	pool *Pool
	node *servers.Node
	// command returns a new command for each start of the program.
	command func() *exec.Cmd
	// worker is nil until the first call.
	worker *worker
	// starts counts the processes that the client has started.
	starts int
	// probing is set during a readiness probe.
	probing bool
	// pinned makes all operations stay on the client's own node, as probes do.
	pinned bool
	// redirected is set if the last response came from a node other than the client's own.
	redirected bool
	// receiver is the address of that node, or "".
	receiver string
	// asked is the address that the program last reported as the one that it tries first, or "".
	asked string
}

// Close returns the worker to the pool and leaves its process running, unless the process may hold
// messages or a leadership. Only its exit is certain to close its connections.
func (c *client) Close() {
	if w := c.worker; w != nil && w.mayHold {
		w.replaced.Store(true)
		w.Stop()
		c.worker = nil
	}
	c.pool.mu.Lock()
	defer c.pool.mu.Unlock()
	if c.worker != nil {
		c.pool.idle = append(c.pool.idle, c.worker)
		c.worker = nil
	}
}

// prepare makes c.worker a process with no operation in progress. It discards the late response to
// an earlier operation. If that response is more than lateMax overdue, it replaces the process.
func (c *client) prepare(ctx context.Context) error {
	if c.worker == nil {
		c.worker = c.pool.take(ctx, c.node)
	}
	if w := c.worker; w != nil && !w.WasKilled() {
		if w.due.IsZero() {
			return nil
		}
		_, err := c.await(ctx)
		stillWaiting := ctx.Err() != nil && !w.due.IsZero()
		if !stillWaiting || time.Since(w.due) < lateMax {
			return err
		}

		w.replaced.Store(true)
		_, stderr := w.Stop()
		c.worker = nil
		if !c.pool.hasResponded.Load() {
			// No process of the program has ever responded, so a new one would not either.
			err := fmt.Errorf("client program did not respond to its first operation within %v after the timeout: "+
				"it must start in that time, respect timeout_ms and flush stdout\nits stderr: %s",
				lateMax, cmp.Or(stderr, "(empty)"))
			c.node.Abort(err)
			return err
		}
	}
	return c.startWorker(ctx)
}

// await waits for the response of c.worker.
func (c *client) await(ctx context.Context) (response, error) {
	r, err := c.worker.await(ctx)
	if err == nil {
		c.pool.hasResponded.Store(true)
	}
	return r, err
}

// startWorker starts a process of the program and sets c.worker. An error aborts the run.
func (c *client) startWorker(ctx context.Context) error {
	cmd := c.command()
	p, err := c.node.StartClient(ctx, cmd)
	if err != nil {
		err = fmt.Errorf("start client program: %w", err)
		c.node.Abort(err)
		return err
	}
	c.starts++
	c.worker = &worker{
		ClientProcess: p,
		node:          c.node,
		pending:       make(chan request, 1),
		responses:     make(chan response, 1),
	}
	go c.worker.read(fmt.Sprintf("%q", strings.Join(cmd.Args, " ")))
	return nil
}

// do performs one operation. The context must have a deadline.
func (c *client) do(ctx context.Context, op request) (response, error) {
	if !c.declares(op.Kind) {
		return response{}, workloads.NoEffect(fmt.Errorf("%s: %w", op.Kind, errors.ErrUnsupported))
	}
	if err := c.prepare(ctx); err != nil {
		return response{}, workloads.NoEffect(err)
	}
	if err := ctx.Err(); err != nil {
		return response{}, workloads.NoEffect(err) // the operation was not sent
	}

	w := c.worker
	w.lastID++
	w.due, _ = ctx.Deadline()
	w.mayHold = w.mayHold || ((op.Kind == "take" || op.Kind == "lead") && !c.probing)
	op.ID = w.lastID
	op.Probe = c.probing || c.pinned
	op.TimeoutMS = max(1, time.Until(w.due).Milliseconds())
	w.pending <- op
	// The write blocks if the program does not read. If it fails, read reports the exit.
	go func() { _ = json.NewEncoder(w.Stdin).Encode(op) }()

	r, err := c.await(ctx)
	c.redirected, c.receiver = r.Redirected, r.Receiver
	c.asked = cmp.Or(r.Asked, c.asked)
	if err != nil {
		return response{}, err
	}
	if err := r.outcome(); err != nil {
		return response{}, err
	}
	return r, nil
}
