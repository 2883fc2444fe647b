package server_test

import (
	"io"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/cluster/clustertest"
	"ordeal/system/server"
)

func TestRequireHost(t *testing.T) {
	t.Parallel()
	handler := server.RequireHost([]string{"PD1.example.com", "*.svc"}, http.NotFoundHandler())
	for host, allowed := range map[string]bool{
		"":                              true,
		"127.0.0.1:7401":                true,
		"10.1.2.3":                      true,
		"[::1]:7401":                    true,
		"localhost:8080":                true,
		"pd.localhost":                  true,
		"pd1.example.com:7401":          true,
		"pd1.Example.com.:7401":         true,
		"ordeal-pd.default.svc:7401":    true,
		"other.example:7401":            false,
		"pd1":                           false,
		"pd1.example.com.other.example": false,
		"www.pd1.example.com":           false,
		"localhost.other.example":       false,
		"127.0.0.1.other.example":       false,
		"othersvc":                      false,
	} {
		req := httptest.NewRequest(http.MethodGet, "/", nil)
		req.Host = host
		resp := httptest.NewRecorder()
		handler.ServeHTTP(resp, req)
		require.Equal(t, allowed, resp.Code != http.StatusForbidden, "host %q", host)
	}
}

// TestOtherHostsAreRejected checks that the Host is checked for all paths of both kinds of node,
// even if the request has no Origin and the node allows insecure access.
func TestOtherHostsAreRejected(t *testing.T) {
	t.Parallel()
	c := clustertest.Start(t, func(s *server.Config) { s.Insecure = true })
	for _, at := range []string{c.PDs[0], c.Stores[1]} {
		for _, path := range []string{"/", "/metrics", "/pd/api/v1/regions"} {
			req, err := http.NewRequest(http.MethodGet, "http://"+at+path, nil)
			require.NoError(t, err)
			req.Host = "other.example:7401"
			req.Close = true
			resp, err := http.DefaultClient.Do(req)
			require.NoError(t, err)
			body, err := io.ReadAll(resp.Body)
			require.NoError(t, err)
			require.NoError(t, resp.Body.Close())
			require.Equal(t, http.StatusForbidden, resp.StatusCode, path)
			require.Contains(t, string(body), "-allowed-hosts=other.example")
		}
	}
}
