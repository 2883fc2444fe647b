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
	"google.golang.org/protobuf/types/known/emptypb"

	"ordeal/internal/kv/proto/region"
	"ordeal/internal/kv/proto/wire"
	"ordeal/internal/secure"
	"ordeal/world"
	"ordeal/world/real"
)

// Limits on clients.
const (
	// ConnsMaxDefault is the default limit on concurrent connections, of which one host may use
	// three quarters. At the limit, a new connection replaces one that has neither shown a
	// certificate nor made a gRPC call, or is closed.
	ConnsMaxDefault = 16 << 10
	// streamsMax is the maximum number of concurrent calls on one connection.
	streamsMax = 1024
	// callWorkers is the number of goroutines that are reused across calls to keep their grown
	// stacks. Further calls each get a new goroutine.
	callWorkers = 128
	// messageBytesMax is the maximum size of a request to a store. See also batchMessageBytesMax.
	messageBytesMax = 64 << 20
	// pdMessageBytesMax is that of a request to PD, which carries no values.
	pdMessageBytesMax = 1 << 20
	// headerBytesMax is the maximum size of the headers of a call or HTTP request.
	headerBytesMax = 16 << 10
	// protocolDetectTimeout is how long a new connection may take to identify its protocol.
	protocolDetectTimeout = 5 * time.Second
	// httpReadTimeout limits the time to read an HTTP request.
	httpReadTimeout = 10 * time.Second
	// httpWriteTimeout limits the time to handle an HTTP request and write its response.
	httpWriteTimeout = time.Minute
	// httpIdleTimeout is how long an HTTP connection stays open between two requests.
	httpIdleTimeout = time.Minute
	// readBufferSize is the size of the buffer allocated for every connection, even an idle one.
	// Longer messages bypass it.
	readBufferSize = 4 << 10
	// writeBufferSize is the size of the largest write. Connections hold such a buffer only while they write.
	writeBufferSize = 128 << 10
	// keepaliveInterval is the idle time after which the server pings a gRPC client.
	keepaliveInterval = 30 * time.Second
	// keepaliveTimeout is how long the server waits for the response before it closes the
	// connection.
	keepaliveTimeout = 10 * time.Second
	// pingIntervalMin is the minimum interval between a client's pings.
	pingIntervalMin = 2 * time.Second
	// stopTimeout is how long Stop waits for calls in progress.
	stopTimeout = 5 * time.Second
)

// Config configures a Server.
type Config struct {
	// World runs the node. It must outlive the server.
	World *real.World
	// Node is the store or PD member to serve.
	Node world.NodeID
	// IsStore is true if the node is a store, and false if it is a PD member.
	IsStore bool
	// Members returns the current client addresses (host:port) of the PD members. It must not be
	// nil. A store uses only the node IDs.
	Members func() map[world.NodeID]string
	// HTTP handles the requests for paths that this package does not serve. It may be nil.
	HTTP http.Handler
	// Identity enables mutual TLS. Without it, the server listens only on loopback addresses,
	// unless Insecure is set.
	Identity *secure.Identity
	// Insecure allows a server without Identity to listen on any address. Every caller then has all
	// roles.
	Insecure bool
	// Hosts lists the names by which HTTP clients may address a node without TLS; see RequireHost.
	Hosts []string
	// OnResponse, if not nil, is called for each store response with the name of the call (such as
	// RawPut), its duration, and the error reason or "". It must not block.
	OnResponse func(call string, took time.Duration, reason string)
	// ConnsMax is the maximum number of concurrent connections. Zero means ConnsMaxDefault.
	ConnsMax int
}

func (c Config) validate() error {
	switch {
	case c.World == nil:
		return errors.New("server: Config.World is nil")
	case c.Members == nil:
		return errors.New("server: Config.Members is nil")
	case !c.IsStore && c.Members()[c.Node] == "":
		return fmt.Errorf("server: Config.Members does not include this node (%d)", c.Node)
	}
	return nil
}

// Server serves the clients of one node.
type Server struct {
	// cfg is validated, and its ConnsMax is not zero.
	cfg Config
	// rpc serves the connections that start with the HTTP/2 preface.
	rpc *grpc.Server
	// frames serves those that start with a hello frame, until closeFrames is called.
	frames      frameServer
	closeFrames context.CancelFunc
	// web serves all other connections of the same port.
	web *http.Server
	// health implements gRPC's health service, which reports NOT_SERVING once Stop is called.
	health *health.Server
	// budget is the memory for the calls and the HTTP requests.
	budget *budget
	// stopping is canceled by Stop.
	stopping context.Context
	stop     context.CancelFunc
}

// New returns a Server, or an error if cfg is invalid. Call Serve to start it.
func New(cfg Config) (*Server, error) {
	if err := cfg.validate(); err != nil {
		return nil, err
	}
	cfg.ConnsMax = cmp.Or(cfg.ConnsMax, ConnsMaxDefault)
	s := &Server{cfg: cfg, health: health.NewServer(), budget: newBudget()}
	s.stopping, s.stop = context.WithCancel(context.Background())

	creds := insecure.NewCredentials()
	if cfg.Identity != nil {
		creds = handshakeDoneCreds{TransportCredentials: creds}
	}
	s.rpc = grpc.NewServer(
		grpc.Creds(creds),
		grpc.InTapHandle(admitStream),
		grpc.ForceServerCodecV2(codec{CodecV2: encoding.GetCodecV2(proto.Name)}),
		grpc.NumStreamWorkers(callWorkers),
		grpc.MaxConcurrentStreams(streamsMax),
		grpc.MaxRecvMsgSize(streamBytes), // gRPC itself reads only health checks
		grpc.StaticStreamWindowSize(streamWindowBytes),
		grpc.StaticConnWindowSize(connWindowBytes),
		grpc.MaxSendMsgSize(region.ResponseMessageBytesMax),
		grpc.MaxHeaderListSize(headerBytesMax),
		grpc.ConnectionTimeout(protocolDetectTimeout),
		grpc.ReadBufferSize(readBufferSize),
		grpc.WriteBufferSize(writeBufferSize),
		grpc.KeepaliveParams(keepalive.ServerParameters{Time: keepaliveInterval, Timeout: keepaliveTimeout}),
		grpc.KeepaliveEnforcementPolicy(keepalive.EnforcementPolicy{
			MinTime:             pingIntervalMin,
			PermitWithoutStream: true,
		}),
		grpc.UnknownServiceHandler(handleUnknownMethod),
	)
	grpc_health_v1.RegisterHealthServer(s.rpc, s.health)

	pages := http.NewServeMux()
	if cfg.HTTP != nil {
		pages.Handle("/", cfg.HTTP)
	}
	pd := newPDService(cfg)
	s.frames.cfg, s.frames.stopping = cfg, s.stopping.Done()
	s.frames.stopped, s.closeFrames = context.WithCancel(context.Background())
	if cfg.IsStore {
		store := newStore(cfg, s.stopping.Done())
		store.register(s.rpc)
		s.frames.handlerFor = store.handlerFor
		// The buttons on the cluster page, which every node serves, add operators.
		pages.HandleFunc(addOperatorRoute, pd.jsonHandler(pd.addOperator))
	} else {
		pd.register(s.rpc, s.stopping.Done())
		pd.registerHTTP(pages)
		s.frames.handlerFor = func(context.Context) handler { return pd.handleTimestamp }
	}
	s.web = &http.Server{
		Handler:           cfg.withAccessControl(withBudget(pages)),
		ConnContext:       withConn,
		ReadHeaderTimeout: protocolDetectTimeout,
		ReadTimeout:       httpReadTimeout,
		WriteTimeout:      httpWriteTimeout,
		IdleTimeout:       httpIdleTimeout,
		MaxHeaderBytes:    headerBytesMax,
	}
	return s, nil
}

// Serve accepts connections on ln. It returns nil after Stop, and an error if the listener fails or
// would expose the server without TLS; see Config.Identity. Serve takes ownership of ln and closes
// it.
func (s *Server) Serve(ln net.Listener) error {
	if err := s.cfg.checkListenAddr(ln.Addr()); err != nil {
		return errors.Join(err, ln.Close())
	}
	mux := newProtocolMux(ln, s.cfg.ConnsMax, s.budget, &s.frames)
	if s.cfg.Identity != nil {
		mux.tls = s.cfg.Identity.Server()
	}

	ends := make(chan error, 2)
	go func() { ends <- s.rpc.Serve(mux.rpc) }()
	go func() { ends <- s.web.Serve(mux.web) }()
	err := mux.run()
	for range cap(ends) {
		<-ends // both servers exit when the listener is closed
	}
	if errors.Is(err, net.ErrClosed) {
		return nil
	}
	return fmt.Errorf("server: %w", err)
}

// Stop rejects new calls, waits up to five seconds for those in progress, and closes all
// connections.
func (s *Server) Stop() {
	s.health.Shutdown()
	s.stop()
	ctx, cancel := context.WithTimeout(context.Background(), stopTimeout)
	defer cancel()
	context.AfterFunc(ctx, s.closeFrames)

	stopped := make(chan struct{})
	go func() {
		s.rpc.GracefulStop()
		s.frames.wait()
		close(stopped)
	}()
	_ = s.web.Shutdown(ctx) // connections still open after stopTimeout are closed below
	select {
	case <-stopped:
	case <-ctx.Done():
		s.rpc.Stop()
		<-stopped
	}
	_ = s.web.Close()
}

// handleUnknownMethod refuses a call, if possible in its response, since clients retry a status.
func handleUnknownMethod(_ any, stream grpc.ServerStream) error {
	name, _ := grpc.MethodFromServerStream(stream)
	if refusal := wire.RejectMethod(name); refusal != nil {
		resp := &emptypb.Empty{}
		resp.ProtoReflect().SetUnknown(refusal)
		return stream.SendMsg(resp)
	}
	return status.Errorf(codes.Unimplemented,
		"unsupported method %s: docs/store/protocol.md lists the calls of stores and of the placement driver", name)
}
