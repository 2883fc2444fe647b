package server

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"

	"ordeal/internal/kv/proto/kvrpcpb"
	"ordeal/internal/kv/proto/wire"
	"ordeal/internal/secure"
	"ordeal/system/mvcc"
)

// authorize returns a PermissionDenied error if the caller lacks the required role.
func authorize(ctx context.Context, needs secure.Role) error { return checkRole(roleOf(ctx), needs) }

// roleOf returns the role of a caller. Without TLS, that is the highest one.
func roleOf(ctx context.Context) secure.Role {
	if remote, ok := peer.FromContext(ctx); ok {
		if tlsInfo, ok := remote.AuthInfo.(credentials.TLSInfo); ok {
			return secure.RoleOf(&tlsInfo.State)
		}
	}
	return secure.Node
}

// checkRole returns a PermissionDenied error unless granted includes required. Roles are ordered,
// and each includes the lower ones.
func checkRole(granted, required secure.Role) error {
	if granted >= required {
		return nil
	}
	return status.Errorf(codes.PermissionDenied,
		"the client certificate has role %s, but this call requires %s "+
			"(the role is the certificate's organizational unit, OU)", granted, required)
}

// requiredRole returns the role that a call requires.
func requiredRole(req wire.Call) secure.Role {
	switch req.(type) {
	case *kvrpcpb.RawGetRequest, *kvrpcpb.RawBatchGetRequest, *kvrpcpb.RawScanRequest, *kvrpcpb.RawGetKeyTTLRequest,
		*kvrpcpb.RawChecksumRequest:
		return secure.Read
	case *kvrpcpb.SplitRegionRequest:
		return secure.Administer
	}
	if mvcc.IsRead(req) {
		return secure.Read
	}
	return secure.Write
}

// withAccessControl wraps an HTTP handler with access control. With TLS, GET and HEAD require the
// read role, and other methods the administer role. Without TLS, the Host must name this node.
func (c Config) withAccessControl(handler http.Handler) http.Handler {
	// Prevent cross-site request forgery from a browser that can reach this port.
	handler = http.NewCrossOriginProtection().Handler(handler)
	if c.Identity == nil {
		return RequireHost(c.ownHosts(), handler)
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		needs := secure.Administer
		if r.Method == http.MethodGet || r.Method == http.MethodHead {
			needs = secure.Read
		}
		// With an identity, protocolMux passes on only TLS connections, so the state is present.
		if err := checkRole(secure.RoleOf(connOfRequest(r).state), needs); err != nil {
			writeJSON(w, http.StatusForbidden, status.Convert(err).Message())
			return
		}
		handler.ServeHTTP(w, r)
	})
}

// ownHosts returns the node's host names: c.Hosts and, for a PD member, the name that clients
// learn.
func (c Config) ownHosts() []string {
	advertised, _, err := net.SplitHostPort(c.Members()[c.Node])
	if err != nil {
		return c.Hosts
	}
	return append([]string{advertised}, c.Hosts...)
}

// connKey is the context key for the connection of an HTTP request.
type connKey struct{}

// withConn adds a connection to the context of its HTTP requests. net/http does not set
// Request.TLS, because protocolMux has already performed the handshake.
func withConn(ctx context.Context, c net.Conn) context.Context {
	return context.WithValue(ctx, connKey{}, c)
}

// connOfRequest returns the connection that withConn has added.
func connOfRequest(r *http.Request) *conn { return r.Context().Value(connKey{}).(*conn) }

// handshakeDoneCreds provides gRPC with the TLS state of a connection whose handshake has already
// completed.
type handshakeDoneCreds struct {
	credentials.TransportCredentials
}

// ServerHandshake implements credentials.TransportCredentials. It performs no I/O.
func (handshakeDoneCreds) ServerHandshake(c net.Conn) (net.Conn, credentials.AuthInfo, error) {
	own, ok := c.(*conn)
	if !ok || own.state == nil {
		return nil, nil, errors.New("the connection is not encrypted")
	}
	return c, credentials.TLSInfo{
		State:          *own.state,
		CommonAuthInfo: credentials.CommonAuthInfo{SecurityLevel: credentials.PrivacyAndIntegrity},
	}, nil
}

func (s handshakeDoneCreds) Clone() credentials.TransportCredentials { return s }

// checkListenAddr returns an error if listening at the address would expose an unauthenticated
// server to other machines.
func (c Config) checkListenAddr(at net.Addr) error {
	tcp, ok := at.(*net.TCPAddr)
	if c.Identity != nil || c.Insecure || !ok || tcp.IP.IsLoopback() {
		return nil
	}
	return fmt.Errorf("server: %s is reachable from other machines without authentication; "+
		"configure certificates, or explicitly allow insecure access", at)
}

// loopbackHosts are the names that resolve to this machine without DNS; see RFC 6761.
var loopbackHosts = []string{"localhost", "*.localhost"}

// RequireHost returns a handler that passes a request to next only if its Host is an IP address, a
// loopback name, or one of the given names. Other requests get status 403. A name has no port, and
// a name of the form *.DOMAIN stands for all names below DOMAIN.
//
// This prevents DNS rebinding: a site can make its own name resolve to a node's address, and a
// browser then lets the site's scripts send requests to the node and read the responses. Such
// requests carry the site's name as their Host. TLS listeners do not need the check, because the
// node's certificate is not valid for that name.
func RequireHost(names []string, next http.Handler) http.Handler {
	names = slices.Concat(loopbackHosts, names)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		host := normalizeHost((&url.URL{Host: r.Host}).Hostname())
		if !isAllowedHost(host, names) {
			writeJSON(w, http.StatusForbidden, fmt.Sprintf("host %s is not a name of this node: use its IP address or "+
				"its advertised name, or start the node with -allowed-hosts=%[1]s", host))
			return
		}
		next.ServeHTTP(w, r)
	})
}

// isAllowedHost reports whether a normalized host is an IP address or matches one of the names. An
// empty host is allowed too: the HTTP/1.0 health checks of load balancers omit it, but no browser
// does.
func isAllowedHost(host string, names []string) bool {
	if _, err := netip.ParseAddr(host); err == nil || host == "" {
		return true
	}
	return slices.ContainsFunc(names, func(name string) bool {
		name = normalizeHost(name)
		if domain, isWildcard := strings.CutPrefix(name, "*."); isWildcard {
			return strings.HasSuffix(host, "."+domain)
		}
		return host == name
	})
}

// normalizeHost returns a host name in lowercase and without the dot of a fully qualified name.
func normalizeHost(name string) string { return strings.ToLower(strings.TrimSuffix(name, ".")) }
