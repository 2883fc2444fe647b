package tinykv

import (
	"context"
	"errors"
	"io"
	"net"
	"slices"
	"strings"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"

	"ordeal/servers"
)

// reconnection paces the proxy's attempts to reach a scheduler. gRPC's default would wait for up to
// two minutes, and so delay the recovery of the stores.
var reconnection = grpc.ConnectParams{
	Backoff:           backoff.Config{BaseDelay: 200 * time.Millisecond, Multiplier: 1, MaxDelay: time.Second},
	MinConnectTimeout: time.Second,
}

// proxy forwards the calls of the stores to the schedulers, and adds orders to the responses to region
// heartbeats. Each run has one, in the harness's process.
type proxy struct {
	orders orders

	// mu guards the fields below.
	mu sync.Mutex
	// addresses holds, by the ID of a store's node, the addresses at which it reaches the schedulers.
	addresses map[int][]string
	// links has one entry for each pair of a store that has started and a scheduler.
	links []*link
}

// proxyOf returns the proxy of n's run.
func proxyOf(n *servers.Node) (*proxy, error) {
	return servers.Resource(n, func() *proxy { return &proxy{addresses: map[int][]string{}} })
}

// isScheduler reports whether n runs a scheduler.
func isScheduler(n *servers.Node) bool { return n.Service == schedulerService }

// proxyAddresses returns the value of $PROXY: the addresses at which the store n reaches the
// schedulers through the proxy, with commas. They do not change during a run.
func proxyAddresses(n *servers.Node) (string, error) {
	p, err := proxyOf(n)
	if errors.Is(err, servers.ErrNoRun) {
		return "PROXY", nil // the command is only being validated or shown
	} else if err != nil {
		return "", err
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.addresses[n.ID] == nil {
		var entrances []entrance
		for _, m := range n.All {
			if !isScheduler(m) {
				continue
			}
			listener, address, err := n.ListenAs(m)
			if err != nil {
				return "", err
			}
			target := m.Addr(schedulerPort)
			entrances = append(entrances, entrance{listener: listener, address: address, target: target})
		}
		p.addresses[n.ID] = p.serve(entrances)
	}
	return strings.Join(p.addresses[n.ID], ","), nil
}

// entrance is a port of the proxy that stands for one scheduler.
type entrance struct {
	listener net.Listener
	// address is the one that the store dials, and target that of the scheduler.
	address, target string
}

// serve starts to forward the calls of one store, and returns the addresses of its entrances. p.mu
// must be held.
func (p *proxy) serve(entrances []entrance) (addresses []string) {
	for _, e := range entrances {
		l := &link{
			orders:    &p.orders,
			entrances: entrances,
			scheduler: newConn(e.target, grpc.WithConnectParams(reconnection)),
		}
		l.server = grpc.NewServer(grpc.ForceServerCodec(codec{}), grpc.UnknownServiceHandler(l.forward))
		go func() { _ = l.server.Serve(e.listener) }() // ends with Close
		p.links = append(p.links, l)
		addresses = append(addresses, e.address)
	}
	return addresses
}

// Close ends all calls, and closes the listeners.
func (p *proxy) Close() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, l := range p.links {
		l.server.Stop()
		_ = l.scheduler.Close() // fails only if already closed
	}
}

// link forwards the calls of one store to one scheduler.
type link struct {
	orders *orders
	// entrances holds the store's entrances to all schedulers, not only to this link's.
	entrances []entrance
	server    *grpc.Server
	scheduler *grpc.ClientConn
}

// forward handles a call of any method. A unary call is a stream with one message in each direction.
func (l *link) forward(_ any, store grpc.ServerStream) error {
	method, _ := grpc.MethodFromServerStream(store)
	ctx, cancel := context.WithCancel(store.Context())
	defer cancel()
	scheduler, err := l.scheduler.NewStream(ctx, &grpc.StreamDesc{ClientStreams: true, ServerStreams: true}, method)
	if err != nil {
		return err
	}
	responses := &responder{stream: store}
	defer responses.close()
	go l.forwardRequests(method, store, scheduler, responses)

	for {
		var response encoded
		if err := scheduler.RecvMsg(&response); errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return err
		}
		if method == getMembers {
			if response, err = l.redirect(response); err != nil {
				return err
			}
		}
		if err := responses.send(response); err != nil {
			return err
		}
	}
}

// forwardRequests copies the requests of a call until either stream ends, and delivers the orders for
// which they are the heartbeats. forward learns of an error from the stream that had it.
func (l *link) forwardRequests(method string, store grpc.ServerStream, scheduler grpc.ClientStream, r *responder) {
	for {
		var request encoded
		if store.RecvMsg(&request) != nil {
			_ = scheduler.CloseSend() // never fails
			return
		}
		if scheduler.SendMsg(request) != nil {
			return
		}
		var heartbeat regionStatus
		if method == regionHeartbeat && decode(request, &heartbeat) == nil {
			l.orders.deliver(heartbeat, r.send)
		}
	}
}

// redirect replaces the addresses of the schedulers in a response of getMembers by those of the
// proxy. The store would otherwise send its further calls to the leader directly.
func (l *link) redirect(data encoded) (encoded, error) {
	var response membersResponse
	if err := decode(data, &response); err != nil {
		return nil, err
	}
	members := slices.Clone(response.Members) // the copies share their lists of URLs
	for _, m := range []*member{response.Leader, response.EtcdLeader} {
		if m != nil {
			members = append(members, *m)
		}
	}
	for _, m := range members {
		for _, e := range l.entrances {
			if i := slices.Index(m.ClientURLs, urlPrefix+e.target); i >= 0 {
				m.ClientURLs[i] = urlPrefix + e.address
			}
		}
	}
	return encode(response), nil
}

// responder lets the scheduler's responses and the orders share the stream to a store.
type responder struct {
	// mu is held during a send, and guards stream.
	mu sync.Mutex
	// stream is nil once the call has ended.
	stream grpc.ServerStream
}

// send sends a response, unless the call has ended.
func (r *responder) send(response encoded) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.stream == nil {
		return errors.New("the heartbeat stream has ended")
	}
	return r.stream.SendMsg(response)
}

// close waits for a send in progress, and makes later ones fail.
func (r *responder) close() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.stream = nil
}
