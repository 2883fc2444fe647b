package etcd

import (
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/workloads"
)

// fakeMember returns a client of a fake member that always sends the same response, and a pointer to
// the last request.
func fakeMember(t *testing.T, status int, response string) (*client, *string) {
	request := new(string)
	member := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, err := io.ReadAll(r.Body)
		if err != nil {
			panic(err)
		}
		*request = r.URL.Path + " " + string(body)
		w.WriteHeader(status)
		_, _ = io.WriteString(w, response) // the client reports a failed write
	}))
	t.Cleanup(member.Close)
	return &client{addr: member.Listener.Addr().String(), http: http.Client{Transport: &http.Transport{}}}, request
}

func TestResponses(t *testing.T) {
	t.Parallel()
	ctx := context.Background()

	c, request := fakeMember(t, http.StatusOK, `{"header":{},"kvs":[{"key":"aw==","value":"/wA="}],"count":"1"}`)
	got, err := c.Get(ctx, "k")
	require.NoError(t, err)
	require.Equal(t, workloads.Some("\xff\x00"), got)
	require.Equal(t, `/v3/kv/range {"key":"aw=="}`, *request)

	c, _ = fakeMember(t, http.StatusOK, `{"header":{}}`)
	got, err = c.Get(ctx, "k")
	require.NoError(t, err)
	require.Equal(t, workloads.Value{}, got)

	c, request = fakeMember(t, http.StatusOK, `{"responses":[{"response_range":{"kvs":[{"value":"YQ=="}]}}]}`)
	swap, err := c.CompareAndSwap(ctx, "k", workloads.Some(""), "b")
	require.NoError(t, err)
	require.Equal(t, workloads.Swap{Seen: &workloads.Value{Found: true, Value: "a"}}, swap)
	require.Contains(t, *request, `"compare":[{"key":"aw==","target":"VALUE","value":""}]`, "the empty string is a value")

	c, _ = fakeMember(t, http.StatusOK, `{"header":{"revision":"7"}}`)
	require.NoError(t, c.Put(ctx, "k", "v"))
	require.EqualValues(t, 7, c.Revision())
	c.serializable = true
	require.Zero(t, c.Revision(), "serializable reads may return any revision")

	c, request = fakeMember(t, http.StatusOK, `{"succeeded":true,"kvs":[{"key":"aw==","value":"YQ==","mod_revision":"4"}]}`)
	var _ workloads.Revisions = c
	got, err = c.GetAt(ctx, "k", 5)
	require.NoError(t, err)
	require.Equal(t, workloads.Some("a"), got)
	require.Equal(t, `/v3/kv/range {"key":"aw==","revision":5}`, *request)
	_, err = c.CompareAndSwap(ctx, "k", got, "b")
	require.NoError(t, err)
	require.Contains(t, *request, `"compare":[{"key":"aw==","target":"MOD","mod_revision":"4"}]`)

	c, _ = fakeMember(t, http.StatusOK, `{}`)
	_, err = c.CompareAndSwap(ctx, "k", workloads.Value{}, "b")
	require.Error(t, err, "response has neither success nor a failure result")
}

// TestErrors checks the classification of errors. A wrong "no effect" would cause a wrong verdict.
func TestErrors(t *testing.T) {
	t.Parallel()
	for response, certain := range map[string]bool{
		`{"error":"etcdserver: too many requests","code":8,"message":"etcdserver: too many requests"}`: true,
		`{"code":3, "message":"etcdserver: request is too large", "details":[]}`:                       true,
		`{"code":14,"message":"etcdserver: request timed out"}`:                                        false,
		`{"code":8,"message":"etcdserver: mvcc: database space exceeded"}`:                             false,
		`{"code":14,"message":"etcdserver: leader changed"}`:                                           false,
		`{}`:              false,
		`upstream closed`: false,
	} {
		c, _ := fakeMember(t, http.StatusServiceUnavailable, response)
		err := c.Put(context.Background(), "k", "v")
		require.Error(t, err)
		if certain {
			require.ErrorIs(t, err, workloads.ErrNoEffect, response)
		} else {
			require.NotErrorIs(t, err, workloads.ErrNoEffect, response)
		}
	}
}

// TestBrokenConnections checks that the client distinguishes an unreachable member from one that
// failed after receiving the request.
func TestBrokenConnections(t *testing.T) {
	t.Parallel()
	var requests atomic.Int32
	member := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {
		requests.Add(1)
		panic(http.ErrAbortHandler)
	}))
	c := &client{addr: member.Listener.Addr().String(), http: http.Client{Transport: &http.Transport{}}}
	err := c.Put(context.Background(), "k", "v")
	require.Error(t, err)
	require.NotErrorIs(t, err, workloads.ErrNoEffect)
	require.EqualValues(t, 1, requests.Load(), "a write is sent once")
	member.Close()
	require.ErrorIs(t, c.Put(context.Background(), "k", "v"), workloads.ErrNoEffect)
}

func FuzzResponseError(f *testing.F) {
	f.Add([]byte(`{"code":14,"message":"etcdserver: request timed out"}`))
	f.Fuzz(func(t *testing.T, response []byte) { require.Error(t, responseError("503", response)) })
}
