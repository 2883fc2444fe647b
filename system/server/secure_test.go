package server_test

import (
	"crypto/tls"
	"io"
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/cluster/clustertest"
	"ordeal/internal/secure"
	"ordeal/internal/testutil"
	"ordeal/system/client"
	"ordeal/system/server"
)

func open(t *testing.T, f secure.Files) *secure.Identity {
	t.Helper()
	i, err := secure.Open(f)
	require.NoError(t, err)
	return i
}

func connect(t *testing.T, c *clustertest.Cluster, secure *tls.Config) *client.Client {
	t.Helper()
	kv, err := client.New(c.PDs, client.Options{TLS: secure, Timeout: 10 * time.Second})
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, kv.Close()) })
	return kv
}

// TestCertificateRoles checks that the role in a client's certificate limits its gRPC and HTTP
// calls, and that a client without a trusted certificate and a role is rejected.
func TestCertificateRoles(t *testing.T) {
	t.Parallel()
	ours := testutil.NewAuthority(t)
	otherCA := testutil.NewAuthority(t)
	servers := open(t, ours.Issue(t, "node"))
	c := clustertest.Start(t, func(s *server.Config) { s.Identity = servers })
	ctx := t.Context()
	key := []byte("a")

	writer := ours.Issue(t, "write")
	require.NoError(t, connect(t, c, open(t, writer).Client()).Put(ctx, key, []byte("1")))
	reader := connect(t, c, open(t, ours.Issue(t, "read")).Client())
	value, _, err := reader.Get(ctx, key)
	require.NoError(t, err)
	require.Equal(t, "1", string(value))
	err = reader.Put(ctx, key, []byte("2"))
	require.ErrorIs(t, err, client.ErrNotDone)
	require.ErrorContains(t, err, "the client certificate has role read, but this call requires write")

	for name, config := range map[string]*tls.Config{
		"no role":           open(t, ours.Issue(t, "")).Client(),
		"another authority": open(t, otherCA.Issue(t, "node")).Client(),
		"no certificate":    {InsecureSkipVerify: true},
		"no encryption":     nil,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			kv, err := client.New(c.PDs, client.Options{TLS: config, Timeout: 300 * time.Millisecond})
			require.NoError(t, err)
			defer kv.Close()
			_, _, err = kv.Get(ctx, key)
			require.ErrorIs(t, err, client.ErrNotDone)
		})
	}

	t.Log("roles over HTTP")
	for _, row := range []struct {
		role, method string
		want         int
	}{
		{role: "read", method: http.MethodGet, want: http.StatusOK},
		{role: "write", method: http.MethodPost, want: http.StatusForbidden},
		{role: "administer", method: http.MethodPost, want: http.StatusBadRequest}, // authorized, but the body is empty
	} {
		web := &http.Client{
			Transport: &http.Transport{
				TLSClientConfig:   open(t, ours.Issue(t, row.role)).Client(),
				ForceAttemptHTTP2: true,
			},
		}
		path := map[string]string{http.MethodGet: "regions", http.MethodPost: "operators"}[row.method]
		req, err := http.NewRequest(row.method, "https://"+c.PDs[0]+"/pd/api/v1/"+path, nil)
		require.NoError(t, err)
		resp, err := web.Do(req)
		require.NoError(t, err)
		body, err := io.ReadAll(resp.Body)
		require.NoError(t, err)
		require.NoError(t, resp.Body.Close())
		web.CloseIdleConnections()
		require.Equal(t, row.want, resp.StatusCode, "%s by %s: %s", row.method, row.role, body)
	}
}

// TestCertificateReload checks that a client's renewed certificate is picked up without
// reopening its identity.
func TestCertificateReload(t *testing.T) {
	t.Parallel()
	ours := testutil.NewAuthority(t)
	files := ours.Issue(t, "read")
	identity := open(t, files)
	servers := open(t, ours.Issue(t, "node"))
	c := clustertest.Start(t, func(s *server.Config) { s.Identity = servers })
	require.Error(t, connect(t, c, identity.Client()).Put(t.Context(), []byte("a"), nil))
	ours.Renew(t, files, "write")
	require.Eventually(t, func() bool {
		return connect(t, c, identity.Client()).Put(t.Context(), []byte("a"), nil) == nil
	}, 30*time.Second, 100*time.Millisecond)
}

// TestCrossOriginRequestsAreRejected checks that both PD and the stores accept operators from a browser
// only if they come from the cluster's own page.
func TestCrossOriginRequestsAreRejected(t *testing.T) {
	t.Parallel()
	c := clustertest.Start(t, nil)
	for _, at := range []string{c.PDs[0], c.Stores[1]} {
		for _, row := range []struct {
			host, origin, site string
			want               int
		}{
			// authorized, but the body is empty
			{host: at, origin: "http://" + at, site: "same-origin", want: http.StatusBadRequest},
			{host: at, origin: "http://other.example", site: "cross-site", want: http.StatusForbidden},
			{host: at, origin: "http://other.example", site: "", want: http.StatusForbidden},
			{host: "other.example", origin: "http://other.example", site: "same-origin", want: http.StatusForbidden},
		} {
			req, err := http.NewRequest(http.MethodPost, "http://"+at+"/pd/api/v1/operators", nil)
			require.NoError(t, err)
			req.Host = row.host
			req.Close = true
			req.Header = http.Header{"Origin": {row.origin}, "Sec-Fetch-Site": {row.site}}
			resp, err := http.DefaultClient.Do(req)
			require.NoError(t, err)
			require.NoError(t, resp.Body.Close())
			require.Equal(t, row.want, resp.StatusCode, "%+v", row)
		}
	}
}
