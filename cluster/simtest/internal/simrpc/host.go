package simrpc

import (
	"context"
	"fmt"
	"math"
	"time"

	"google.golang.org/protobuf/proto"

	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/wire"
	"ordeal/system/tikvrpc"
	"ordeal/world"
	"ordeal/world/sim"
)

// host implements tikvrpc.Host for the server side of a connection.
type host struct{ *conn }

// worker is a pooled proc that runs jobs in place of goroutines. The pool grows to the peak
// concurrency.
type worker struct {
	// proc is parked while the worker is idle.
	proc world.Proc
	// job is the function to run when the proc wakes up.
	job func()
}

// forever is the timeout of a proc that only Wake can resume.
const forever = time.Duration(math.MaxInt64)

// Go implements tikvrpc.Host.
func (h host) Go(job func()) { h.app.spawn(h.node, job) }

// spawn runs job in a proc on the given node. It reuses the most recently idle worker.
func (a *App) spawn(node world.NodeID, job func()) {
	if n := len(a.idle[node]); n > 0 {
		w := a.idle[node][n-1]
		a.idle[node] = a.idle[node][:n-1]
		w.job = job
		a.w.Wake(w.proc)
		return
	}
	a.w.Go(node, "front", func(p world.Proc) {
		w := &worker{proc: p, job: job}
		for {
			w.job()
			a.idle[node] = append(a.idle[node], w)
			a.w.Park(forever)
		}
	})
}

// Wait implements tikvrpc.Host. It blocks the current proc until done has been called n times.
func (h host) Wait(n int, start func(done func())) {
	w := h.app.w
	p := w.Current()
	start(func() {
		n--
		if n == 0 {
			w.Wake(p)
		}
	})
	if n > 0 {
		w.Park(forever)
	}
}

// Start implements tikvrpc.Host. It encodes the request, unlike a real server, because the trace
// hash covers the bytes of all messages.
func (h host) Start(_ context.Context, to world.Addr, request any, timeout time.Duration, onReply func(any, error)) {
	payload := wire.Marshal(request.(proto.Message))
	h.Go(func() {
		if h.app.w.Incarnation(h.node) != h.incarnation { // procs outlive their node
			onReply(nil, fmt.Errorf("%w: server is down", world.ErrRefused))
			return
		}
		reply, err := h.app.w.Current().Call(to, payload, timeout)
		resp := &ordealpb.Response{}
		must(wire.Unmarshal(reply, resp))
		h.app.inReply = true
		onReply(resp, err)
		h.app.inReply = false
	})
}

// CallPD implements tikvrpc.Host. After a timeout, the request continues in its own proc.
func (h host) CallPD(
	ctx context.Context, req *ordealpb.PDRequest, timeout time.Duration,
) (*ordealpb.PDResponse, error) {
	p := h.app.newPending()
	var resp *ordealpb.PDResponse
	h.Go(func() {
		var err error
		resp, err = h.callPDLeader(ctx, req)
		p.Complete(nil, err)
	})
	err := p.wait(timeout)
	return resp, err
}

// callPDLeader finds the PD leader and sends it a request. It remembers the leader for the next
// call.
func (c *conn) callPDLeader(ctx context.Context, req *ordealpb.PDRequest) (*ordealpb.PDResponse, error) {
	resp, leader, err := tikvrpc.CallLeader(ctx, c.app.w.Current(), c.pdLeader, c.app.cfg.PD, req)
	if err != nil {
		return resp, err
	}
	c.pdLeader = leader
	return resp, nil
}

// Now implements tikvrpc.Host. The simulator's time counts from the Unix epoch.
func (h host) Now() time.Time {
	if h.app.inReply {
		return time.Unix(0, int64(h.app.w.Now()))
	}
	return time.Unix(0, int64(h.app.w.ReadClock()))
}

// NewSignal implements tikvrpc.Host.
func (h host) NewSignal() tikvrpc.Signal { return &signal{w: h.app.w} }

// signal implements tikvrpc.Signal.
type signal struct {
	w *sim.World
	// parked is the proc that is in Wait, or nil.
	parked   world.Proc
	notified bool
}

// Notify implements tikvrpc.Signal.
func (s *signal) Notify() {
	s.notified = true
	if s.parked != nil {
		s.w.Wake(s.parked)
	}
}

// Wait implements tikvrpc.Signal.
func (s *signal) Wait(_ context.Context, timeout time.Duration) {
	if !s.notified {
		s.parked = s.w.Current()
		s.w.Park(timeout)
		s.parked = nil
	}
	s.notified = false
}

// ClusterID implements tikvrpc.Host.
func (h host) ClusterID() uint64 { return h.app.cfg.ClusterID }

// IsOtherCluster implements tikvrpc.Host. A call without a cluster ID is accepted.
func (h host) IsOtherCluster(id uint64) bool { return id != 0 && id != h.ClusterID() }

// Scan implements tikvrpc.Host. It runs the scan at once.
func (h host) Scan(_ context.Context, _ wire.Call, scan func(tikvrpc.Reserve) proto.Message) proto.Message {
	return scan(tikvrpc.ReserveNothing)
}

// ExpectsLittle implements tikvrpc.Host.
func (host) ExpectsLittle(context.Context, wire.Call) bool { return true }

// TryCover implements tikvrpc.Host.
func (host) TryCover(context.Context, proto.Message) bool { return true }
