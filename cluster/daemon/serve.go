package daemon

import (
	"context"
	_ "embed" // for the page
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"runtime/debug"
	"strings"
	"syscall"
	"time"

	"ordeal/internal/webstyle"
	"ordeal/pd"
	"ordeal/system/server"
	"ordeal/system/store"
	"ordeal/world/real"
)

// A node serves these HTTP requests on its client address:
//
//	GET  /                  the status page
//	GET  /healthz           200 if the event loop and the disk make progress
//	GET  /readyz            200 if the node can serve clients; then another node may be stopped
//	GET  /metrics           Prometheus metrics
//	GET  /places.json       the nodes that this node knows
//	GET  /cluster.json      the PD leader's view of the stores and regions
//	GET  /heat.json         the PD leader's history of traffic
//	GET  /doctor.json       the problems of the cluster
//	GET  /settings.json     the values of the node's tunables
//	GET  /broken-keys.json  the transactional keys with malformed records (stores only)
//	GET  /diverged.json     the replicas that differ from their leaders, or may do so
//	POST /compact           compacts the disk (stores only)
//
// Any node serves the PD leader's data, by fetching it if necessary. The listener of -monitor
// serves only /healthz, /readyz and /metrics, which reveal no keys.

const (
	// inspectTimeout bounds a status query to the node's event loop. A normal iteration is much
	// shorter.
	inspectTimeout = time.Second
	// headerTimeout bounds the time to read the header of a monitoring request.
	headerTimeout = 5 * time.Second
	// headerBytesMax bounds the size of that header.
	headerBytesMax = 16 << 10
	// monitorConnsMax bounds the connections to the monitoring listener. At the limit, a new one
	// replaces an old one.
	monitorConnsMax = 256
	// monitorTimeout bounds the time to read a monitoring request, and the time to respond.
	monitorTimeout = 10 * time.Second
	// monitorIdleTimeout is how long a monitoring connection stays open between two requests.
	monitorIdleTimeout = time.Minute
	// reservedFiles is the number of file descriptors reserved for storage and peer connections.
	reservedFiles = 4096
	// connBytes is the memory of a client's connection with one stream.
	connBytes = 64 << 10
)

// Every node serves these HTTP paths on its client address.
const (
	// ViewPath serves the PD leader's [View].
	ViewPath = "/cluster.json"
	// TopologyPath serves the [Topology] that the node knows.
	TopologyPath = "/places.json"
	// heatPath serves the PD leader's heat map.
	heatPath = "/heat.json"
	// doctorPath serves the cluster's problems, as an array of strings.
	doctorPath = "/doctor.json"
	// tunablesPath serves the values of the node's tunables, by name.
	tunablesPath = "/settings.json"
	// noForwardQuery keeps a node from forwarding the request to other nodes.
	noForwardQuery = "?here=1"
)

// serve starts the client, web and monitoring listeners. They run until stop is called.
func (n *node) serve() (stop func(), err error) {
	// The heap gets half of `ulimit -d`, unless GOMEMLIMIT is lower. The rest is for the engine's caches,
	// the threads' stacks and fragmentation.
	if data := new(syscall.Rlimit); syscall.Getrlimit(syscall.RLIMIT_DATA, data) == nil {
		debug.SetMemoryLimit(min(int64(data.Cur/2), debug.SetMemoryLimit(-1)))
	}
	cfg := server.Config{
		World:    n.instance.World,
		Node:     n.id(),
		HTTP:     n.httpHandler(),
		Identity: n.identity,
		Insecure: n.Insecure,
		ConnsMax: clientsMax(),
		Members:  n.pdMembersForClients,
		Hosts:    n.hostNames(),
	}
	if n.Role == RoleStore {
		cfg.IsStore = true
		cfg.OnResponse = n.counts.recordCall
	}

	s, err := server.New(cfg)
	if err != nil {
		return nil, err
	}
	n.counts.budgetUsage = s.BudgetUsage
	l, err := net.Listen("tcp", n.Clients)
	if err != nil {
		return nil, fmt.Errorf("listen for clients: %w", err)
	}
	go func() {
		if err := s.Serve(l); err != nil {
			n.log.Error("client listener failed", "error", err)
		}
	}()
	if n.Monitor == "" {
		return s.Stop, nil
	}

	web, err := n.serveMonitoring(cfg.Hosts)
	if err != nil {
		s.Stop()
		return nil, err
	}
	return func() {
		s.Stop()
		web.Close()
	}, nil
}

// serveMonitoring starts the unencrypted listener of -monitor. It accepts requests for the given
// host names, and runs until the returned server is closed.
func (n *node) serveMonitoring(hosts []string) (*http.Server, error) {
	l, err := net.Listen("tcp", n.Monitor)
	if err != nil {
		return nil, fmt.Errorf("listen for monitoring: %w", err)
	}
	mux := http.NewServeMux()
	n.registerMonitoring(mux)
	web := &http.Server{
		Handler:           server.RequireHost(hosts, mux),
		ReadHeaderTimeout: headerTimeout,
		ReadTimeout:       monitorTimeout,
		WriteTimeout:      monitorTimeout,
		MaxHeaderBytes:    headerBytesMax,
		IdleTimeout:       monitorIdleTimeout,
	}
	// Serve always returns an error, even if the server is closed in the regular way.
	go func() { _ = web.Serve(real.LimitListener(l, monitorConnsMax)) }()
	return web, nil
}

// clientsMax returns the maximum number of client connections, given the process's file descriptor
// limit. Clients get what remains after reservedFiles, but at least half of the limit and at most
// server.ConnsMaxDefault. They must also fit into the Go runtime's memory limit.
func clientsMax() int {
	var files syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &files); err != nil {
		return server.ConnsMaxDefault
	}
	unreserved := max(files.Cur, reservedFiles) - reservedFiles
	conns := max(unreserved, files.Cur/2, 1)
	return int(min(conns, server.ConnsMaxDefault, uint64(debug.SetMemoryLimit(-1))/connBytes+1))
}

// registerMonitoring registers the endpoints that reveal no user data.
func (n *node) registerMonitoring(mux *http.ServeMux) {
	mux.HandleFunc("GET /healthz", func(w http.ResponseWriter, r *http.Request) {
		err := n.withDiskCheck(r.Context(), n.checkEventLoop)
		writeStatus(w, err)
	})
	mux.HandleFunc("GET /readyz", func(w http.ResponseWriter, r *http.Request) {
		err := n.withDiskCheck(r.Context(), n.checkReady)
		writeStatus(w, err)
	})
	mux.Handle("GET /metrics", n.metrics())
}

// httpHandler returns the handler for the web page, status and monitoring endpoints.
func (n *node) httpHandler() http.Handler {
	mux := http.NewServeMux()
	n.registerMonitoring(mux)
	mux.HandleFunc("GET "+TopologyPath, func(w http.ResponseWriter, _ *http.Request) {
		topo := *n.topology.Load()
		topo.Cluster = n.instance.World.ClusterID()
		writeJSON(w, topo)
	})
	mux.HandleFunc("GET "+divergedPath, n.serveDiverged)
	mux.HandleFunc("GET "+tunablesPath, n.serveTunables)
	mux.HandleFunc("GET "+ViewPath, leaderHandler(n.view))
	mux.HandleFunc("GET "+heatPath, leaderHandler(n.heatMap))
	mux.HandleFunc("GET "+doctorPath, func(w http.ResponseWriter, r *http.Request) {
		// No region is probed, because the reads would prevent hibernation.
		found, _ := n.status.Diagnose(r.Context(), *n.topology.Load(), nil)
		writeJSON(w, append([]string{}, found...)) // [] instead of null
	})
	if n.Role == RoleStore {
		mux.HandleFunc("POST "+compactPath, n.serveCompact)
		mux.HandleFunc("GET "+brokenKeysPath, n.serveBrokenKeys)
		mux.HandleFunc("GET "+replicasPath, n.serveReplicas)
	}
	mux.HandleFunc("GET /{$}", servePage)
	return mux
}

// leaderHandler returns a handler that serves data from the PD leader. The get function may query
// other nodes unless the request itself came from a node.
func leaderHandler[T any](get func(ctx context.Context, forward bool) (*T, error)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		forward := r.URL.RawQuery == "" // a node adds noForwardQuery
		v, err := get(r.Context(), forward)
		if err != nil {
			writeStatus(w, err)
			return
		}
		writeJSON(w, v)
	}
}

// writeJSON responds with the JSON encoding of v.
func writeJSON(w http.ResponseWriter, v any) {
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(v) // the client may have disconnected
}

// writeStatus responds with "ok", or with err and status 503.
func writeStatus(w http.ResponseWriter, err error) {
	if err != nil {
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
		return
	}
	fmt.Fprintln(w, "ok")
}

// inspect calls f between two steps of the node. It returns an error if the node's event loop is
// unresponsive for inspectTimeout. Such a node should be restarted.
func (n *node) inspect(ctx context.Context, f func(*store.Store, *pd.Member)) error {
	ctx, cancel := context.WithTimeout(ctx, inspectTimeout)
	defer cancel()
	if err := n.instance.Inspect(ctx, f); err != nil {
		return fmt.Errorf("no progress for %v: the disk may be stalled, or the machine overloaded", inspectTimeout)
	}
	return nil
}

var (
	//go:embed page.html
	pageText string
	//go:embed page.js
	pageScript string
)

// page is the HTML status page. It polls and shows the cluster's view, heat map and diagnosis, and
// lets the user start operators.
var page = strings.NewReplacer("/* base */", webstyle.CSS, "/* script */", pageScript).Replace(pageText)

// servePage serves the status page.
func servePage(w http.ResponseWriter, _ *http.Request) {
	// Other sites must not embed the page in a frame, where they could trick a user into clicking a
	// button.
	w.Header().Set("Content-Security-Policy",
		"default-src 'none'; style-src 'unsafe-inline'; script-src 'unsafe-inline'; "+
			"connect-src 'self'; frame-ancestors 'none'")
	_, _ = io.WriteString(w, page) // the client may have disconnected
}
