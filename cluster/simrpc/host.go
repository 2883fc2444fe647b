package simrpc

import (
	"context"
	"fmt"
	"math"
	"time"

	"google.golang.org/protobuf/proto"

	"ordeal/internal/proto/ordealpb"
	"ordeal/internal/proto/wire"
	"ordeal/system/tikvrpc"
	"ordeal/world"
)

// host implements tikvrpc.Host for the server side of a connection.
type host struct{ *conn }

// worker is a pooled proc that runs jobs in place of goroutines. The pool grows to the peak
// concurrency.
type worker struct {
	proc world.Proc
	job  func()
}

const forever = time.Duration(math.MaxInt64)

func (h host) Go(job func()) { h.app.spawn(h.node, job) }

func (a *App) spawn(node world.NodeID, job func()) {
	if n := len(a.idle[node]); n > 0 {
		w := a.idle[node][n-1]
		a.idle[node], w.job = a.idle[node][:n-1], job
		a.w.Wake(w.proc)
		return
	}
	a.w.Go(node, "front", func(p world.Proc) {
		for w := (&worker{p, job}); ; a.w.Park(forever) {
			w.job()
			a.idle[node] = append(a.idle[node], w)
		}
	})
}

func (h host) Wait(n int, start func(done func())) {
	w, p := h.app.w, h.app.w.Current()
	start(func() {
		if n--; n == 0 {
			w.Wake(p)
		}
	})
	if n > 0 {
		w.Park(forever)
	}
}

// Start encodes the request, unlike a real server, because the trace hash covers the bytes of all
// messages.
func (h host) Start(to world.Addr, request any, timeout time.Duration, then func(any, error)) {
	payload := wire.Marshal(request.(proto.Message))
	h.Go(func() {
		if h.app.w.Incarnation(h.node) != h.incarnation { // procs outlive their node
			then(nil, fmt.Errorf("%w: server is down", world.ErrRefused))
			return
		}
		reply, err := h.app.w.Current().Call(to, payload, timeout)
		resp := &ordealpb.Response{}
		must(proto.Unmarshal(reply, resp))
		then(resp, err)
	})
}

func (h host) CallPD(ctx context.Context, req *ordealpb.PDRequest, timeout time.Duration) (*ordealpb.PDResponse, error) {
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

func (c *conn) callPDLeader(ctx context.Context, req *ordealpb.PDRequest) (*ordealpb.PDResponse, error) {
	resp, at, err := tikvrpc.CallLeader(ctx, c.app.w.Current(), c.pdLeader, c.app.cfg.PD, req)
	if err == nil {
		c.pdLeader = at
	}
	return resp, err
}

func (h host) Now() time.Time                { return time.Unix(0, int64(h.app.w.Now())) }
func (h host) Sleep(d time.Duration)         { h.app.w.Current().Sleep(d) }
func (h host) ClusterID() uint64             { return h.app.cfg.ClusterID }
func (h host) IsOtherCluster(id uint64) bool { return id != 0 && id != h.ClusterID() }

func (h host) Scan(_ context.Context, _ wire.Call, scan func() proto.Message) proto.Message {
	return scan()
}
