package httpkv

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/harness/process"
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

func serve(t *testing.T, templates Templates, handler http.HandlerFunc) (*httptest.Server, process.Client) {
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
		ctx, absent := t.Context(), workloads.Value{}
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

func TestResponses(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		status     int
		body, want string
		forwarded  int
	}{
		{204, "", "ok", 0},
		{200, "rejected", "no effect", 0},
		{503, "not the leader", "no effect", 0},
		{503, "timeout", "unknown", 0},
		{500, "503 not the leader", "unknown", 0},
		{404, "", "unknown", 0},
		{307, "", "ok", 1},
		{308, "", "ok", 1},
		{301, "", "ok", 1},
		{302, "", "unknown", 0},
		{303, "", "unknown", 0},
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
	const down, follower, broken, leader = 0, 503, 500, 200
	api := templates()
	_, err := NewClient("a:1,b:1", api)
	require.ErrorContains(t, err, "needs no_effect")
	api.NoEffect = "503"
	for _, test := range []struct {
		nodes    []int
		want     string
		requests int32
	}{
		{[]int{leader, leader}, "ok", 1},
		{[]int{follower, down, follower, leader, leader}, "ok", 3},
		{[]int{follower, broken, leader}, "unknown", 2},
		{[]int{broken, leader}, "unknown", 1},
		{[]int{follower, follower}, "no effect", 2},
		{[]int{down, leader}, "no effect", 0},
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
