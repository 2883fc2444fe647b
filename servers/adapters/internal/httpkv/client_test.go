package httpkv

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/servers"
	"ordeal/workloads"
)

func templates() Templates {
	return Templates{
		Get:    Request{Path: "/$KEY"},
		Put:    Request{Path: "/$KEY", Body: "$VALUE"},
		Delete: Request{Path: "/$KEY"},
		Swap:   Request{Path: "/$KEY?old=$OLD", Body: "$VALUE"},
		Create: Request{Path: "/$KEY?old=", Body: "$VALUE"},
	}
}

// serve starts an HTTP server for the duration of the test, and returns it with a client.
func serve(t *testing.T, templates Templates, handler http.HandlerFunc) (*httptest.Server, servers.Client) {
	server := httptest.NewServer(handler)
	t.Cleanup(server.Close)
	c, err := NewClient(server.Listener.Addr().String(), templates)
	require.NoError(t, err)
	t.Cleanup(c.Close)
	return server, c
}

// outcome names the meaning of a write's error.
func outcome(err error) string {
	switch {
	case err == nil:
		return "ok"
	case errors.Is(err, workloads.ErrNoEffect):
		return "no effect"
	}
	return "unknown"
}

// TestOperations runs every operation against an in-memory store, with keys and values that need
// escaping, both with and without connection reuse.
func TestOperations(t *testing.T) {
	t.Parallel()
	for _, connection := range []string{"keep-alive", "close"} {
		var mu sync.Mutex
		store := map[string]string{}
		_, c := serve(t, templates(), func(w http.ResponseWriter, r *http.Request) {
			mu.Lock()
			defer mu.Unlock()
			w.Header().Set("Connection", connection)
			body, _ := io.ReadAll(r.Body)
			switch value, found := store[r.URL.Path]; {
			case r.URL.Query().Has("old") && r.URL.Query().Get("old") != value:
				w.WriteHeader(http.StatusPreconditionFailed)
			case r.Method == http.MethodPut:
				store[r.URL.Path] = string(body)
			case !found:
				w.WriteHeader(http.StatusNotFound)
			case r.Method == http.MethodDelete:
				delete(store, r.URL.Path)
			default:
				fmt.Fprintln(w, value)
			}
		})
		ctx := t.Context()
		absent := workloads.Value{}
		for _, s := range []string{"", " ", "_", "_20", "..", "a/b?c=%&$KEY", "\x00\xff\r\n", "später ☃"} {
			expect := func(want workloads.Value) {
				got, err := c.Get(ctx, s)
				require.NoError(t, err)
				require.Equal(t, want, got)
			}
			swap := func(old workloads.Value, value string, want bool) {
				got, err := c.CompareAndSwap(ctx, s, old, value)
				require.NoError(t, err)
				require.Equal(t, workloads.Swap{Swapped: want}, got)
			}
			expect(absent)
			require.NoError(t, c.Delete(ctx, s))
			swap(workloads.Some(s), "x", false)
			swap(absent, s, true)
			swap(absent, "x", false)
			expect(workloads.Some(s))
			swap(workloads.Some(s), "x", true)
			require.NoError(t, c.Put(ctx, s, s+s))
			expect(workloads.Some(s + s))
			require.NoError(t, c.Delete(ctx, s))
			expect(absent)
		}
	}
	require.Equal(t, "a_zz", decode("a_zz"), "a corrupt value reaches the checker")
}

// TestWriteIsSentOnce closes a reused connection in place of the response to a write. In that case,
// http.Transport would repeat a GET, and any request with an idempotency key.
func TestWriteIsSentOnce(t *testing.T) {
	t.Parallel()
	for _, method := range []string{"GET", "PUT", "POST"} {
		var writes atomic.Int32
		api := Templates{
			Get: Request{Path: "/get/$KEY"}, Put: Request{Method: method, Path: "/put/$KEY/$VALUE"},
			Headers: map[string]string{"Idempotency-Key": "1"},
		}
		server, c := serve(t, api, func(_ http.ResponseWriter, r *http.Request) {
			if r.URL.Path == "/put/k/v" && r.Header.Get("Idempotency-Key") == "1" {
				writes.Add(1)
				panic(http.ErrAbortHandler)
			}
		})
		for want := 1; want <= 2; want++ {
			_, err := c.Get(t.Context(), "k")
			require.NoError(t, err)
			require.Equal(t, "unknown", outcome(c.Put(t.Context(), "k", "v")))
			require.EqualValues(t, want, writes.Load(), method)
		}
		server.Close()
		require.Equal(t, "no effect", outcome(c.Put(t.Context(), "k", "v")), "the connection is refused")
		require.Equal(t, "no effect", outcome(c.Delete(t.Context(), "k")), "there is no template")
	}
}

func TestCanceledWrite(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithCancel(t.Context())
	_, c := serve(t, templates(), func(_ http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodDelete {
			cancel()
			<-r.Context().Done()
		}
	})
	require.Equal(t, "unknown", outcome(c.Delete(ctx, "k")))
	require.NoError(t, c.Put(t.Context(), "k", "v"))
}

// TestResponses checks the outcome of a write for each kind of response. A write may follow a
// redirect only if the response implies that it had no effect.
func TestResponses(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		status     int
		body, want string
		forwarded  int
	}{
		{status: 204, want: "ok"},
		{status: 200, body: "rejected", want: "no effect"},
		{status: 503, body: "not the leader", want: "no effect"},
		{status: 503, body: "timeout", want: "unknown"},
		{status: 500, body: "503 not the leader", want: "unknown"},
		{status: 404, want: "unknown"},
		{status: 307, want: "ok", forwarded: 1},
		{status: 308, want: "ok", forwarded: 1},
		{status: 301, want: "ok", forwarded: 1},
		{status: 302, want: "unknown"},
		{status: 303, want: "unknown"},
	} {
		var forwarded atomic.Int32
		leader, _ := serve(t, templates(), func(_ http.ResponseWriter, r *http.Request) {
			if body, _ := io.ReadAll(r.Body); r.Method == http.MethodPut && string(body) == "v" {
				forwarded.Add(1)
			}
		})
		api := templates()
		api.NoEffect = "301|200 rejected|503 not the leader"
		_, c := serve(t, api, func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Location", leader.URL)
			w.WriteHeader(test.status)
			fmt.Fprint(w, test.body)
		})
		require.Equal(t, test.want, outcome(c.Put(t.Context(), "k", "v")), "%+v", test)
		require.EqualValues(t, test.forwarded, forwarded.Load(), "%+v", test)
		if test.status/100 == 3 {
			_, err := c.Get(t.Context(), "k")
			require.NoError(t, err, "a read follows any redirect")
		}
	}

	_, c := serve(t, templates(), func(w http.ResponseWriter, r *http.Request) {
		// On a busy machine, package http may close a connection just as the client reuses it.
		w.Header().Set("Connection", "close")
		http.Redirect(w, r, "/again", http.StatusTemporaryRedirect)
	})
	require.ErrorContains(t, c.Put(t.Context(), "k", "v"), "more than 5 redirects")
}

func TestInvalidTemplates(t *testing.T) {
	t.Parallel()
	for want, change := range map[string]func(*Templates){
		"put: want a path":                      func(t *Templates) { t.Put = Request{} },
		"delete: want a path":                   func(t *Templates) { t.Delete.Path = "$KEY" },
		"get: unknown variable $VALUE":          func(t *Templates) { t.Get.Body = "$VALUE" },
		"swap: neither path nor body uses $OLD": func(t *Templates) { t.Swap.Path = "/$KEY" },
		"get: ok needs exactly one group":       func(t *Templates) { t.Get.OK = "200" },
		"invalid pattern":                       func(t *Templates) { t.NotSwapped = "(" },
		"invalid method":                        func(t *Templates) { t.Put.Method = "P T" },
	} {
		api := templates()
		change(&api)
		_, err := NewClient("localhost:80", api)
		require.ErrorContains(t, err, want)
	}
}

// TestOtherAddresses checks that a write goes to the next node only if it has had no effect, and
// only if the client's own node has responded.
func TestOtherAddresses(t *testing.T) {
	t.Parallel()
	// A node is represented by the status with which it responds.
	const (
		down     = 0 // refuses connections
		follower = http.StatusServiceUnavailable
		broken   = http.StatusInternalServerError
		leader   = http.StatusOK
	)
	api := templates()
	_, err := NewClient("a:1,b:1", api)
	require.ErrorContains(t, err, "needs no_effect")
	api.NoEffect = "503"
	for _, test := range []struct {
		nodes    []int
		want     string
		requests int32
	}{
		{nodes: []int{leader, leader}, want: "ok", requests: 1},
		{nodes: []int{follower, down, follower, leader, leader}, want: "ok", requests: 3},
		{nodes: []int{follower, broken, leader}, want: "unknown", requests: 2},
		{nodes: []int{broken, leader}, want: "unknown", requests: 1},
		{nodes: []int{follower, follower}, want: "no effect", requests: 2},
		{nodes: []int{down, leader}, want: "no effect", requests: 0},
	} {
		var requests atomic.Int32
		addrs := ""
		for _, status := range test.nodes {
			if status == down {
				addrs += "127.0.0.1:1,"
				continue
			}
			server, _ := serve(t, api, func(w http.ResponseWriter, _ *http.Request) {
				requests.Add(1)
				w.WriteHeader(status)
			})
			addrs += server.Listener.Addr().String() + ","
		}
		c, err := NewClient(addrs, api)
		require.NoError(t, err)
		require.Equal(t, test.want, outcome(c.Put(t.Context(), "k", "v")), test.nodes)
		require.Equal(t, test.requests, requests.Load(), test.nodes)
		require.Equal(t, test.requests > 1, c.(*client).Redirected(), test.nodes)
		c.Close()
	}
}

// TestListAvoidsAnAddressThatHangs also checks which node is responsible for each failure.
func TestListAvoidsAnAddressThatHangs(t *testing.T) {
	t.Parallel()
	api := templates()
	api.NoEffect = "503"
	start := func(handler http.HandlerFunc) string {
		server, _ := serve(t, api, handler)
		return server.Listener.Addr().String()
	}
	var expire atomic.Value
	var status atomic.Int32
	follower := start(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusServiceUnavailable) })
	paused := start(func(http.ResponseWriter, *http.Request) {
		expire.Load().(context.CancelFunc)()
		<-t.Context().Done()
	})
	leader := start(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(int(status.Load())) })
	c, err := NewClient(follower+","+paused+","+leader, api)
	require.NoError(t, err)
	defer c.Close()

	for i, step := range []struct {
		status         int32
		outcome, asked string
	}{
		{status: http.StatusOK, outcome: "unknown", asked: paused},
		{status: http.StatusOK, outcome: "ok"},
		{status: http.StatusServiceUnavailable, outcome: "unknown"}, // all healthy nodes reject it
	} {
		ctx, cancel := context.WithCancel(t.Context())
		expire.Store(cancel)
		status.Store(step.status)
		require.Equal(t, step.outcome, outcome(c.Put(ctx, "k", "v")), i)
		asked, _ := c.(*client).Asked()
		require.Equal(t, step.asked, asked, i)
	}
}

// TestWorkloadsFollowTheTemplates adds the templates of conditional writes one at a time.
func TestWorkloadsFollowTheTemplates(t *testing.T) {
	t.Parallel()
	var templates Templates
	supported := func() []string {
		c, err := NewClient("host:1", templates)
		require.NoError(t, err)
		require.False(t, workloads.Supports(c, "Delete"))
		require.Equal(t, templates.Swap.Path != "", workloads.CanSwap(c, workloads.Some("x")))
		return workloads.Supported(c)
	}
	templates.Get.Path = "/$KEY"
	templates.Put.Path = "/$KEY/$VALUE"
	withoutSwaps := supported()
	require.Subset(t, withoutSwaps, []string{"register", "churn"})
	require.NotContains(t, withoutSwaps, "scan")
	templates.Swap.Path = "/$KEY/$VALUE/$OLD"
	require.Equal(t, withoutSwaps, supported())
	templates.Create.Path = "/$KEY/$VALUE/new"
	require.Subset(t, supported(), withoutSwaps)
	for _, name := range []string{"append", "set", "counter"} {
		require.NotContains(t, withoutSwaps, name)
		require.Contains(t, supported(), name)
	}
}

// TestHeadersHaveVariables checks the headers of requests with and without a value.
func TestHeadersHaveVariables(t *testing.T) {
	t.Parallel()
	api := templates()
	api.Swap.Path = "/$KEY"
	api.Headers = map[string]string{"X-Id": "$KEY-${VALUE}-$$1", "If-Match": "$OLD"}
	seen := make(chan string, 1)
	_, c := serve(t, api, func(_ http.ResponseWriter, r *http.Request) {
		seen <- fmt.Sprint(r.Header["X-Id"], r.Header["If-Match"])
	})
	require.NoError(t, c.Put(t.Context(), "a/b", "1"))
	require.Equal(t, "[a_2fb-1-$1] []", <-seen)
	_, err := c.Get(t.Context(), "k")
	require.NoError(t, err)
	require.Equal(t, "[k--$1] []", <-seen)
	_, err = c.(*client).CompareAndSwap(t.Context(), "k", workloads.Some("1"), "2")
	require.NoError(t, err)
	require.Equal(t, "[k-2-$1] [1]", <-seen)
}

// cluster starts a server for each handler, and returns a client of the first that knows them all.
func cluster(t *testing.T, templates Templates, handlers ...http.HandlerFunc) (c servers.Client, addrs []string) {
	for _, handler := range handlers {
		server := httptest.NewServer(handler)
		t.Cleanup(server.Close)
		addrs = append(addrs, server.Listener.Addr().String())
	}
	c, err := NewClient(strings.Join(addrs, ","), templates)
	require.NoError(t, err)
	t.Cleanup(c.Close)
	return c, addrs
}

func TestRequestsAreIdentified(t *testing.T) {
	t.Parallel()
	identified := templates()
	identified.Headers = map[string]string{"X-ID": "$CLIENT $SEQ $REQUEST"}
	var clients, sequences, requests []string
	_, c := serve(t, identified, func(w http.ResponseWriter, r *http.Request) {
		id := strings.Fields(r.Header.Get("X-ID"))
		clients, sequences, requests = append(clients, id[0]), append(sequences, id[1]), append(requests, id[2])
		if r.URL.Path == "/fails" {
			w.WriteHeader(http.StatusInternalServerError)
		}
	})
	for _, key := range []string{"k", "fails", "k"} {
		require.Equal(t, key == "fails", c.Put(t.Context(), key, "v") != nil)
	}
	require.Equal(t, []string{"1", "2", "1"}, sequences)
	require.Equal(t, clients[0], clients[1])
	require.NotEqual(t, clients[1], clients[2], "the failed request may still be in progress")
	require.Len(t, slices.Compact(slices.Sorted(slices.Values(requests))), 3)

	identified.Headers = map[string]string{"X-Seq": "$SEQ"}
	_, err := NewClient("host:1", identified)
	require.ErrorContains(t, err, "$SEQ needs $CLIENT")
}

func TestWriteGoesToTheLeaderOnlyIfThatIsSafe(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		header, noEffect string
		leaderStatus     int
		want, wantPath   string
	}{
		"no identity":            {"", "", http.StatusOK, "unknown", "a"},
		"no effect":              {"", "421", http.StatusOK, "ok", "ac"},
		"identity":               {"$REQUEST", "", http.StatusOK, "ok", "ac"},
		"identity and no leader": {"$REQUEST", "503", http.StatusServiceUnavailable, "unknown", "acb"},
	} {
		var path string
		var addrs, ids []string
		node := func(name string, status int) http.HandlerFunc {
			return func(w http.ResponseWriter, r *http.Request) {
				path, ids = path+name, append(ids, r.Header.Get("X-ID"))
				w.Header().Set("X-Leader", "http://"+addrs[2])
				w.WriteHeader(status)
			}
		}
		pointing := templates()
		pointing.NotLeader, pointing.NoEffect, pointing.Headers = "421", c.noEffect, map[string]string{"X-ID": c.header}
		var client servers.Client
		client, addrs = cluster(t, pointing,
			node("a", http.StatusMisdirectedRequest), node("b", http.StatusServiceUnavailable), node("c", c.leaderStatus))
		require.Equal(t, c.want, outcome(client.Put(t.Context(), "k", "v")), name)
		require.Equal(t, c.wantPath, path, name)
		require.Len(t, slices.Compact(ids), 1, name)
	}
}

func TestRedirectToANodeKeepsThePath(t *testing.T) {
	t.Parallel()
	var uri string
	leader := httptest.NewTLSServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { uri = r.RequestURI }))
	defer leader.Close()
	follower := httptest.NewTLSServer(http.RedirectHandler(leader.URL, http.StatusTemporaryRedirect))
	defer follower.Close()
	secure := templates()
	secure.TLS = true
	c, err := NewClient(follower.Listener.Addr().String(), secure)
	require.NoError(t, err)
	defer c.Close()
	_, err = c.CompareAndSwap(t.Context(), "k", workloads.Some("a"), "b")
	require.NoError(t, err)
	require.Equal(t, "/k?old=a", uri)
}
