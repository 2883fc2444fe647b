package server

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/encoding"
	"google.golang.org/grpc/encoding/proto"
	"google.golang.org/grpc/health"
	"google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/keepalive"
	"google.golang.org/grpc/status"

	"ordeal/world"
	"ordeal/world/real"
	"ordeal/world/secure"
)

// Bounds on what clients may ask for.
const (
	// ConnsMaxDefault is how many connections there may be at a time, three quarters of them from one host. A new one takes the
	// place of one that is still silent, else it is closed.
	ConnsMaxDefault = 16 << 10
	// streamsMax is how many calls one connection may have under way.
	streamsMax = 1024
	// callWorkers serve calls one after the other, and keep the stacks that those need; calls beyond them get a goroutine.
	callWorkers = 128
	// messageBytesMax bounds one message. TiKV's client puts up to 128 calls into one.
	messageBytesMax = 64 << 20
	// headerBytesMax bounds the headers of one call, or of one request over HTTP.
	headerBytesMax = 16 << 10
	// firstBytesMax is how long a new connection may take to say what it speaks.
	firstBytesMax = 5 * time.Second
	// requestMax is how long a request over HTTP may take to arrive, and pageMax its answer to leave.
	requestMax, pageMax = 10 * time.Second, time.Minute
	// readBuffer is what each connection has for itself, even if it says nothing. Longer messages are read without it.
	readBuffer = 4 << 10
	// aliveEvery and aliveMax find connections whose other end is gone. pingsMin is how often a client may ask for a
	// sign of life.
	aliveEvery, aliveMax, pingsMin = 30 * time.Second, 10 * time.Second, 2 * time.Second
	// stopMax is how long Stop waits for calls that are under way.
	stopMax = 5 * time.Second
)

// Config says what a server is for.
type Config struct {
	// World runs the node. It must outlive the server.
	World *real.World
	// Node is the store, or the member of PD, that is served.
	Node world.NodeID
	// IsStore is true if the node is a store, and false if it is a PD member.
	IsStore bool
	// Members tells where clients reach the PD members now, as host:port. A store needs none.
	Members func() map[world.NodeID]string
	// HTTP gets the requests for pages that this package does not have. It may be nil.
	HTTP http.Handler
	// Identity has clients prove who they are, and encrypts. Without it, the server listens on loopback only, unless
	// Insecure is set.
	Identity *secure.Identity
	Insecure bool
	// Answered, if not nil, hears of each answer of a store: the call, such as RawPut, how long it took, and the reason of
	// its error or "". It must be quick.
	Answered func(call string, took time.Duration, reason string)
	// ConnsMax is how many connections there may be at a time; 0 is ConnsMaxDefault.
	ConnsMax int
}

func (c Config) validate() error {
	switch {
	case c.World == nil:
		return errors.New("server: there is no World")
	case c.Members == nil:
		return errors.New("server: want Members, which are those of the placement driver")
	case !c.IsStore && c.Members()[c.Node] == "":
		return fmt.Errorf("server: Members does not have node %d itself", c.Node)
	}
	return nil
}

// Server serves the clients of one node.
type Server struct {
	cfg    Config
	rpc    *grpc.Server
	web    *http.Server
	health *health.Server
	// stopping ends with Stop.
	stopping context.Context
	stop     context.CancelFunc
}

// New returns a server that does not listen yet.
func New(cfg Config) (*Server, error) {
	if err := cfg.validate(); err != nil {
		return nil, err
	}
	cfg.ConnsMax = cmp.Or(cfg.ConnsMax, ConnsMaxDefault)
	s := &Server{cfg: cfg, health: health.NewServer()}
	s.stopping, s.stop = context.WithCancel(context.Background())
	creds := insecure.NewCredentials()
	if cfg.Identity != nil {
		creds = shaken{creds}
	}
	s.rpc = grpc.NewServer(
		grpc.Creds(creds), grpc.ForceServerCodecV2(codec{encoding.GetCodecV2(proto.Name)}),
		grpc.NumStreamWorkers(callWorkers), grpc.MaxConcurrentStreams(streamsMax),
		grpc.MaxRecvMsgSize(messageBytesMax), grpc.MaxSendMsgSize(messageBytesMax),
		grpc.MaxHeaderListSize(headerBytesMax), grpc.ConnectionTimeout(firstBytesMax),
		grpc.ReadBufferSize(readBuffer),
		grpc.KeepaliveParams(keepalive.ServerParameters{Time: aliveEvery, Timeout: aliveMax}),
		grpc.KeepaliveEnforcementPolicy(keepalive.EnforcementPolicy{MinTime: pingsMin, PermitWithoutStream: true}),
		grpc.UnknownServiceHandler(notThere),
	)
	grpc_health_v1.RegisterHealthServer(s.rpc, s.health)
	pages := http.NewServeMux()
	if cfg.HTTP != nil {
		pages.Handle("/", cfg.HTTP)
	}
	if d := newPD(cfg); cfg.IsStore {
		newStore(cfg, s.stopping.Done()).register(s.rpc)
		pages.HandleFunc(orderRoute, d.page(d.order)) // for the buttons of the cluster's page, which every node serves
	} else {
		d.register(s.rpc)
		d.pages(pages)
	}
	s.web = &http.Server{
		Handler: cfg.guarded(pages), ConnContext: withState,
		ReadHeaderTimeout: firstBytesMax, ReadTimeout: requestMax, WriteTimeout: pageMax, IdleTimeout: time.Minute,
		MaxHeaderBytes: headerBytesMax,
	}
	return s, nil
}

// Serve serves until Stop, which makes it return nil, or until the listener fails.
func (s *Server) Serve(ln net.Listener) error {
	if err := s.cfg.exposed(ln.Addr()); err != nil {
		return errors.Join(err, ln.Close())
	}
	split := newSplitter(ln, s.cfg.ConnsMax)
	if s.cfg.Identity != nil {
		split.tls = s.cfg.Identity.Server()
	}
	ends := make(chan error, 2)
	go func() { ends <- s.rpc.Serve(split.rpc) }()
	go func() { ends <- s.web.Serve(split.web) }()
	err := split.run()
	for range cap(ends) {
		<-ends // they end with the listener
	}
	if errors.Is(err, net.ErrClosed) {
		return nil
	}
	return fmt.Errorf("server: %w", err)
}

// Stop refuses new calls, waits for those that are under way, but not for ever, and closes all connections.
func (s *Server) Stop() {
	s.health.Shutdown()
	s.stop()
	ctx, cancel := context.WithTimeout(context.Background(), stopMax)
	defer cancel()
	stopped := make(chan struct{})
	go func() {
		s.rpc.GracefulStop()
		close(stopped)
	}()
	_ = s.web.Shutdown(ctx) // what is still open after stopMax is closed below
	select {
	case <-stopped:
	case <-ctx.Done():
		s.rpc.Stop()
		<-stopped
	}
	_ = s.web.Close()
}

// notThere answers the calls that there are not.
func notThere(_ any, stream grpc.ServerStream) error {
	name, _ := grpc.MethodFromServerStream(stream)
	return status.Errorf(codes.Unimplemented,
		"there is no call %s here: stores have raw calls, without times to live, and transactions, and the "+
			"placement driver has what those need", name)
}
