package server

import (
	"fmt"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strings"
)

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
