package daemon

import (
	"cmp"
	"context"
	_ "embed" // for the page
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"time"

	"ordeal/cluster"
	"ordeal/internal/secure"
	"ordeal/internal/webstyle"
	"ordeal/pd"
	"ordeal/system/kvclient"
	"ordeal/system/server"
	"ordeal/system/store"
	"ordeal/world"
	"ordeal/world/real"
)

// A node answers HTTP requests on its client address:
//
//	GET  /               the status page
//	GET  /healthz        200 if the event loop and the disk make progress
//	GET  /readyz         200 if the node can serve clients; then another node may be stopped
//	GET  /metrics        Prometheus metrics
//	GET  /places.json    the nodes that this node knows
//	GET  /cluster.json   the PD leader's view of the stores and regions
//	GET  /heat.json      the PD leader's history of traffic
//	GET  /doctor.json    the problems of the cluster
//	GET  /settings.json  the values of the node's tunables
//	POST /compact        compacts the disk (stores only)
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
	// noForwardQuery tells a node not to forward the request to other nodes.
	noForwardQuery = "?here=1"
)

// serve starts the client, web and monitoring listeners. They run until stop is called.
func (n *node) serve() (stop func(), err error) {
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
	if n.Role == Store {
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
// server.ConnsMaxDefault.
func clientsMax() int {
	var files syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &files); err != nil {
		return server.ConnsMaxDefault
	}
	unreserved := max(files.Cur, reservedFiles) - reservedFiles
	conns := max(unreserved, files.Cur/2, 1)
	return int(min(conns, server.ConnsMaxDefault))
}

// checkEventLoop returns an error if the node's event loop does not respond, or only waits for a sync.
// The log may hang although the file of the disk's probe does not.
func (n *node) checkEventLoop(ctx context.Context) error {
	isHung := false
	err := n.inspect(ctx, func(s *store.Store, m *pd.Member) {
		isHung = (s != nil && s.IsDiskHung()) || (m != nil && m.IsDiskHung())
	})
	if err == nil && isHung {
		return errors.New("the disk has not completed a sync of the log for several election timeouts")
	}
	return err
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
	mux.HandleFunc("GET "+tunablesPath, n.serveTunables)
	mux.HandleFunc("GET "+ViewPath, leaderHandler(n.view))
	mux.HandleFunc("GET "+heatPath, leaderHandler(n.heatMap))
	mux.HandleFunc("GET "+doctorPath, func(w http.ResponseWriter, r *http.Request) {
		// No region is probed, because the reads would prevent hibernation.
		found, _ := n.status.Diagnose(r.Context(), *n.topology.Load(), nil)
		writeJSON(w, append([]string{}, found...)) // [] instead of null
	})
	if n.Role == Store {
		mux.HandleFunc("POST "+compactPath, n.serveCompact)
		mux.HandleFunc("GET "+brokenKeysPath, n.serveBrokenKeys)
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

// checkReady returns an error unless the node can serve clients. Once the node is ready, it is safe
// to stop another node. A store is ready if its replicas have caught up with their leaders, and a PD
// member if it is a voter. Both also need a reachable PD leader.
func (n *node) checkReady(ctx context.Context) error {
	if n.stopping.Load() {
		return errors.New("shutting down")
	}
	ctx, cancel := context.WithTimeout(ctx, inspectTimeout)
	defer cancel()
	var cause error
	err := n.inspect(ctx, func(s *store.Store, m *pd.Member) {
		if s == nil {
			cause = checkVoter(m, n.id())
			return
		}
		if s.ClusterID() == 0 {
			cause = errors.New("PD has not admitted the store")
			return
		}
		cause = s.CheckCaughtUp()
	})
	if err := cmp.Or(err, cause); err != nil {
		return err
	}
	return n.checkPDLeader(ctx)
}

// checkPDLeader returns an error unless PD has a reachable leader.
func (n *node) checkPDLeader(ctx context.Context) error {
	got := make(chan error, 1)
	n.instance.World.Go(cluster.ProbeNode, "ready", func(p world.Proc) {
		c := n.client(p, kvclient.Options{CallTimeout: inspectTimeout / 2, OpTimeout: inspectTimeout})
		_, err := c.Stores()
		got <- err
	})
	select {
	case err := <-got:
		return err
	case <-ctx.Done():
		return errors.New("PD has no reachable leader")
	}
}

// errNotLeader is the response of a node that is not the PD leader to a forwarded request.
var errNotLeader = errors.New("node is not the PD leader")

// view returns the PD leader's view of the cluster. If another node is the leader and forward is
// true, it fetches the view from that node.
func (n *node) view(ctx context.Context, forward bool) (*View, error) {
	var v *View
	// A member that does not respond counts as a follower.
	_ = n.inspect(ctx, func(_ *store.Store, m *pd.Member) {
		if m != nil && m.Leads() {
			v = n.viewOf(m)
		}
	})
	if v != nil {
		v.Leader = n.name()
		return v, nil
	}
	if !forward {
		return nil, errNotLeader
	}
	return n.status.View(ctx, n.topology.Load().PD, noForwardQuery)
}

// allowedHost matches an element of -allowed-hosts.
var allowedHost = regexp.MustCompile(`^(\*\.)?[\w-]+(\.[\w-]+)*\.?$`)

// CheckAllowedHost returns an error if an element of -allowed-hosts could never match.
func CheckAllowedHost(name string) error {
	if !allowedHost.MatchString(name) {
		return fmt.Errorf("allowed-hosts: %q: want NAME or *.DOMAIN, without a scheme or port", name)
	}
	return nil
}

// checkAllowedHosts returns an error for each element of -allowed-hosts that could never match.
func (s *Settings) checkAllowedHosts() error {
	var errs []error
	for _, name := range s.AllowedHosts {
		errs = append(errs, CheckAllowedHost(name))
	}
	return errors.Join(errs...)
}

// hostNames returns the names by which unencrypted HTTP requests may address the node: those in
// -allowed-hosts, those in the settings for its own addresses, and the name of the machine.
// Other names are refused, so that a web page cannot reach the node through DNS rebinding.
func (s *Settings) hostNames() []string {
	addrs := []string{s.Listen, s.Advertise, s.Clients, s.AdvertiseClients, s.Monitor}
	topology := s.configuredTopology()
	sameRole := topology.Stores
	if s.Role == RolePD {
		sameRole = topology.PD
	}
	for _, at := range sameRole {
		if at.ID == s.ID {
			addrs = append(addrs, at.Peers, at.Clients)
		}
	}
	names := slices.Clone(s.AllowedHosts)
	for _, addr := range addrs {
		if host, _, err := net.SplitHostPort(addr); err == nil && host != "" {
			names = append(names, host)
		}
	}
	if machine, err := os.Hostname(); err == nil {
		names = append(names, machine)
	}
	return names
}

// Certificates holds the paths of the TLS files with which nodes and clients authenticate each
// other.
type Certificates struct{ secure.Files }

// Register adds the flags for the TLS files to fs.
func (c *Certificates) Register(fs *flag.FlagSet) {
	fs.StringVar(&c.Authority, "authority", "", "`file` with the certificate of the CA dedicated to this cluster; "+
		"enables mutual TLS on all connections")
	fs.StringVar(&c.Cert, "cert", "", "`file` with the TLS certificate; its organizational unit (OU) must be node, "+
		"or administer for ctl")
	fs.StringVar(&c.Key, "key", "", "`file` with the TLS private key; all three files are reloaded when they change")
}

// Identity loads the TLS files. It returns nil if none is set, and an error if only some are.
func (c *Certificates) Identity() (*secure.Identity, error) {
	switch {
	case c.Files == secure.Files{}:
		return nil, nil
	case c.Authority == "" || c.Cert == "" || c.Key == "":
		return nil, errors.New("TLS: set all of -authority, -cert and -key, or none")
	}
	return secure.Open(c.Files)
}

// World returns a world configuration that encrypts traffic between nodes if id is not nil.
func World(id *secure.Identity) (c real.Config) {
	if id != nil {
		c.Accept, c.Dial = id.PeerConfigs()
	}
	return c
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
