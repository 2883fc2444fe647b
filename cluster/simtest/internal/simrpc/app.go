// Package simrpc runs packages internal/kv/multiplex and system/tikvrpc in a simulated world,
// replacing gRPC and goroutines.
//
// An [App] is an application whose clients share one connection to each node, just as the
// goroutines of a program share a client.Client. A connection delivers its messages in order and
// without loss until it breaks. It stalls while its link is cut or its node is paused. The server
// side of a connection runs in procs on that node and ends when the node goes down.
//
// If simulated clients only called stores directly, no run could find a bug in the translation of
// calls, or in the outcome of a write on a broken stream. Some clients still do, because one check
// needs the log index of each response, which the protocol omits. Code that needs goroutines, such
// as the server's memory budget, is tested with real processes.
package simrpc

import (
	"fmt"
	"math/rand/v2"
	"time"

	"google.golang.org/protobuf/proto"

	"ordeal/internal/kv/multiplex"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/wire"
	"ordeal/internal/xrand"
	"ordeal/system/kvclient"
	"ordeal/world"
	"ordeal/world/sim"
)

// Faults configures connection faults. The zero value injects none.
type Faults struct {
	// BreakEvery is the mean number of messages after which a connection breaks. Zero disables
	// breaks.
	BreakEvery int
	// SlowEvery is the mean number of messages per delayed message. Zero disables delays.
	SlowEvery int
	// SlowMax bounds such a delay.
	SlowMax time.Duration
}

// Config describes an App and its cluster.
type Config struct {
	// ClusterID is sent with each call, and is the ID that the servers expect.
	ClusterID uint64
	// PD returns the current addresses of the PD members.
	PD func() []world.Addr
	// Faults applies to all connections until Healed returns true.
	Faults Faults
	// Healed reports whether fault injection has ended.
	Healed func() bool
}

// App is an application on one node.
type App struct {
	// Routes is the region cache that its clients share.
	Routes *kvclient.Routes
	// w runs the clients and the servers.
	w   *sim.World
	cfg Config
	// node is the node on which the clients run.
	node world.NodeID
	// rand determines latencies and faults, independently of the world's other random choices.
	rand *rand.Rand
	// conns holds the current connection to each node.
	conns map[world.NodeID]*conn
	// idle holds the workers of each node that wait for a job.
	idle map[world.NodeID][]*worker
	// timestamps holds the batcher for each PD member.
	timestamps map[world.NodeID]*timestampBatcher
	// inReply is set during the callback for a store's reply. A real store runs those callbacks one
	// after another, so a preemption must not reorder them.
	inReply bool
}

// New returns an application on the given node, with no clients yet. The seed determines its
// latencies and faults.
func New(w *sim.World, node world.NodeID, seed uint64, cfg Config) *App {
	return &App{
		Routes:     kvclient.NewRoutes(),
		w:          w,
		cfg:        cfg,
		node:       node,
		rand:       rand.New(rand.NewPCG(seed, uint64(node))),
		conns:      map[world.NodeID]*conn{},
		idle:       map[world.NodeID][]*worker{},
		timestamps: map[world.NodeID]*timestampBatcher{},
	}
}

// shouldInject reports whether to inject a fault now, with probability 1/every. It is false if
// every is 0, and once the faults have ended.
func (a *App) shouldInject(every int) bool {
	return every > 0 && !a.cfg.Healed() && a.rand.IntN(every) == 0
}

// randDuration returns a random duration from 0 to d, inclusive.
func (a *App) randDuration(d time.Duration) time.Duration {
	return xrand.Between(a.rand, 0, d)
}

// Caller returns the kvclient.Caller for a client that runs in p.
func (a *App) Caller(p world.Proc) kvclient.Caller {
	return &caller{Caller: kvclient.ProcCaller(p), app: a}
}

// caller sends the calls of one client over the connections of its App.
type caller struct {
	kvclient.Caller
	app *App
}

// dial returns the connection to a node, which may not be open yet.
func (a *App) dial(to world.NodeID) *conn {
	if a.conns[to] == nil {
		a.conns[to] = newConn(a, to)
	}
	return a.conns[to]
}

// connect blocks the current proc until the connection to a node is open, and returns it with the part
// of the timeout that is left. The error wraps world.ErrRefused, since nothing was sent.
func (a *App) connect(to world.NodeID, timeout time.Duration) (*conn, time.Duration, error) {
	c, began := a.dial(to), a.w.Now()
	if !c.isOpen && !c.calls.Ended() {
		p := a.newPending()
		c.unary = append(c.unary, p)
		_ = p.wait(timeout) // the state of the connection shows the outcome
	}
	took := a.w.Now().Sub(began)
	if !c.isOpen || c.calls.Ended() {
		return nil, 0, fmt.Errorf("%w: no connection after %v", world.ErrRefused, took)
	}
	return c, timeout - took, nil
}

// pendingCall is a call that a client is waiting for.
type pendingCall struct {
	w *sim.World
	// proc is the waiting client.
	proc world.Proc
	// done is set by the first completion. Later ones are ignored.
	done bool
	// batched is the response to a call on the batch stream.
	batched proto.Message
	// err is the error of that completion.
	err error
}

// newPending returns a call for which the current proc will wait.
func (a *App) newPending() *pendingCall { return &pendingCall{w: a.w, proc: a.w.Current()} }

// Complete implements multiplex.Caller.
func (p *pendingCall) Complete(resp proto.Message, err error) {
	if !p.done {
		p.batched = resp
		p.err = err
		p.done = true
		p.w.Wake(p.proc)
	}
}

// wait returns the error of the call, or world.ErrTimeout.
func (p *pendingCall) wait(timeout time.Duration) error {
	if !p.done {
		p.w.Park(timeout)
	}
	p.Complete(nil, world.ErrTimeout) // ignored if the call has completed
	return p.err
}

// CallStore implements kvclient.Caller.
func (c *caller) CallStore(to world.Addr, call wire.Call, timeout time.Duration) (*ordealpb.Response, error) {
	call.GetContext().ClusterId = c.app.cfg.ClusterID
	began := c.app.w.Now()
	if kvclient.IsUnrepeatable(call) {
		if err := c.app.dial(to.Node).liveness.Await(c, to, began, timeout); err != nil {
			return nil, err
		}
	}
	conn, timeout, err := c.app.connect(to.Node, timeout-c.app.w.Now().Sub(began))
	if err != nil {
		return nil, err
	}
	if multiplex.IsUnary(call) {
		body, err := conn.invokeStore(call, timeout)
		return multiplex.Result(call, body), err
	}

	p := c.app.newPending()
	id, err := conn.calls.Add(call, p)
	if err != nil {
		return nil, err
	}
	conn.up.notify()
	c.app.w.Park(timeout)
	// After a timeout, the call is still open, and a late response must not wake the proc.
	conn.calls.Abandon(id)
	return multiplex.Result(call, p.batched), p.err
}

// Invoke sends a call of any kind to a store as a unary call, and returns the response, or nil and
// an error. Unlike a Caller, it does not set the cluster ID.
func (a *App) Invoke(to world.NodeID, call wire.Call, timeout time.Duration) (proto.Message, error) {
	conn, timeout, err := a.connect(to, timeout)
	if err != nil {
		return nil, err
	}
	return conn.invokeStore(call, timeout)
}

// must panics on an error that only a bug can cause, such as a message that cannot be decoded.
func must(err error) {
	if err != nil {
		panic(fmt.Sprintf("simrpc: %v", err))
	}
}
