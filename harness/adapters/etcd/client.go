package etcd

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptrace"
	"strings"

	"ordeal/checker"
	"ordeal/harness/process"
	"ordeal/workloads"
)

// client sends requests to one member. It keeps one connection and reconnects after any failure.
type client struct {
	addr         string
	http         http.Client
	serializable bool
	held         heldLock
	watch        *watch
	// revision is the revision of the last response.
	revision int64
	// lastRead is the last pair that a read returned.
	lastRead keyValue
}

func (*adapter) Dial(_ context.Context, n *process.Node) (process.Client, error) { return dial(n), nil }

func dial(n *process.Node) *client {
	return &client{addr: n.Addr(clientPort), serializable: n.Settings.Read == serializable,
		http: http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: 1, DisableCompression: true}}}
}

func (c *client) Close() {
	c.closeWatch()
	c.http.CloseIdleConnections()
}

// Byte slices are base64-encoded, which is the default of encoding/json.
type (
	pair struct {
		Key   []byte `json:"key"`
		Value []byte `json:"value"`
	}
	keyRequest struct {
		Key          []byte `json:"key"`
		Serializable bool   `json:"serializable,omitempty"`
		Revision     int64  `json:"revision,omitempty"`
	}
	keyValue struct {
		pair
		ModRevision int64 `json:"mod_revision,string"`
	}
	rangeResponse struct {
		Kvs []keyValue `json:"kvs"`
	}
	compare struct {
		Key    []byte `json:"key"`
		Target string `json:"target"`
		// Target selects one of these fields. An absent or deleted key has create and mod revision
		// 0.
		Value          *[]byte `json:"value,omitempty"`
		CreateRevision *int64  `json:"create_revision,omitempty,string"`
		ModRevision    *int64  `json:"mod_revision,omitempty,string"`
	}
	operation struct {
		Put    *pair       `json:"request_put,omitempty"`
		Delete *keyRequest `json:"request_delete_range,omitempty"`
		Range  *keyRequest `json:"request_range,omitempty"`
	}
	txn struct {
		Compare []compare   `json:"compare"`
		Success []operation `json:"success"`
		Failure []operation `json:"failure"`
	}
	txnResponse struct {
		Succeeded bool `json:"succeeded"`
		Responses []struct {
			Range rangeResponse `json:"response_range"`
		} `json:"responses"`
	}
)

func (r rangeResponse) value() workloads.Value {
	if len(r.Kvs) == 0 {
		return workloads.Value{}
	}
	return workloads.Some(string(r.Kvs[0].Value))
}

func (c *client) Get(ctx context.Context, key string) (workloads.Value, error) {
	return c.GetAt(ctx, key, 0)
}

// GetAt implements workloads.Revisions. Revision 0 is the current one.
func (c *client) GetAt(ctx context.Context, key string, revision int64) (workloads.Value, error) {
	var a rangeResponse
	err := c.call(ctx, "kv/range", keyRequest{[]byte(key), c.serializable, revision}, &a)
	if len(a.Kvs) > 0 {
		c.lastRead = a.Kvs[0]
	}
	return a.value(), err
}

func (c *client) Put(ctx context.Context, key, value string) error {
	return c.call(ctx, "kv/put", pair{[]byte(key), []byte(value)}, nil)
}

func (c *client) Delete(ctx context.Context, key string) error {
	return c.call(ctx, "kv/deleterange", keyRequest{Key: []byte(key)}, nil)
}

func (c *client) CompareAndSwap(ctx context.Context, key string, old workloads.Value, value string) (workloads.Swap, error) {
	return c.swap(ctx, key, old, operation{Put: &pair{[]byte(key), []byte(value)}})
}

// CompareAndDelete deletes the key if it holds old.
func (c *client) CompareAndDelete(ctx context.Context, key, old string) (workloads.Swap, error) {
	return c.swap(ctx, key, workloads.Some(old), operation{Delete: &keyRequest{Key: []byte(key)}})
}

// swap runs an operation if the key holds old. If the last read returned old, the condition is on
// the revision of that value instead, as in Kubernetes. The two are equivalent for registers, whose
// values are unique; the other workloads retry.
func (c *client) swap(ctx context.Context, key string, old workloads.Value, do operation) (workloads.Swap, error) {
	cond := compare{Key: []byte(key), Target: "CREATE", CreateRevision: new(int64)}
	if value := []byte(old.Value); old.Found && string(c.lastRead.Key) == key && bytes.Equal(c.lastRead.Value, value) {
		cond = compare{Key: []byte(key), Target: "MOD", ModRevision: new(c.lastRead.ModRevision)}
	} else if old.Found {
		cond = compare{Key: []byte(key), Target: "VALUE", Value: &value}
	}
	c.lastRead = keyValue{}
	var a txnResponse
	err := c.call(ctx, "kv/txn", txn{Compare: []compare{cond}, Success: []operation{do},
		Failure: []operation{{Range: &keyRequest{Key: []byte(key)}}}}, &a)
	if err != nil || a.Succeeded {
		return workloads.Swap{Swapped: a.Succeeded}, err
	}
	if len(a.Responses) != 1 {
		return workloads.Swap{}, fmt.Errorf("etcd: transaction with one read returned %d results", len(a.Responses))
	}
	seen := a.Responses[0].Range.value()
	return workloads.Swap{Seen: &seen}, nil
}

// Transact reads all keys at one revision, and writes if none of them has changed since.
func (c *client) Transact(ctx context.Context, keys []string, change func([]workloads.Value) []checker.KV) ([]workloads.Value, error) {
	var read, write txn
	for _, key := range keys {
		read.Success = append(read.Success, operation{Range: &keyRequest{Key: []byte(key), Serializable: c.serializable}})
	}
	var a, done txnResponse
	if err := c.call(ctx, "kv/txn", read, &a); err != nil {
		return nil, workloads.NoEffect(err)
	}
	if len(a.Responses) != len(keys) {
		return nil, workloads.NoEffect(fmt.Errorf("etcd: transaction with %d reads returned %d results", len(keys), len(a.Responses)))
	}
	seen := make([]workloads.Value, len(keys))
	for i, key := range keys {
		cond := compare{Key: []byte(key), Target: "MOD", ModRevision: new(int64)}
		if kvs := a.Responses[i].Range.Kvs; len(kvs) > 0 {
			cond.ModRevision = &kvs[0].ModRevision
		}
		seen[i], write.Compare = a.Responses[i].Range.value(), append(write.Compare, cond)
	}
	if change == nil {
		return seen, nil
	}
	for _, w := range change(seen) {
		write.Success = append(write.Success, operation{Put: &pair{[]byte(w.Key), []byte(w.Value)}})
	}
	err := c.call(ctx, "kv/txn", write, &done)
	if err == nil && !done.Succeeded {
		err = workloads.NoEffect(errors.New("etcd: transaction conflict"))
	}
	return seen, err
}

// call sends one request without retrying. net/http resends a POST only if no byte of it was
// written.
func (c *client) call(ctx context.Context, path string, in, out any) error {
	c.revision = 0
	body, err := json.Marshal(in)
	if err != nil {
		return workloads.NoEffect(err)
	}
	sent := false
	ctx = httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{GotConn: func(httptrace.GotConnInfo) { sent = true }})
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://"+c.addr+"/v3/"+path, bytes.NewReader(body))
	if err != nil {
		return workloads.NoEffect(err)
	}
	resp, err := c.http.Do(req)
	if err != nil {
		if !sent {
			return workloads.NoEffect(err) // never connected: refused or timed out
		}
		return err
	}
	defer func() { _ = resp.Body.Close() }() // the body has been read
	respBody, err := io.ReadAll(resp.Body)
	if err != nil {
		return err
	}
	if resp.StatusCode != http.StatusOK {
		return responseError(resp.Status, respBody)
	}
	var a struct {
		Header header `json:"header"`
	}
	if json.Unmarshal(respBody, &a) == nil { // a snapshot is a stream of responses
		c.revision = a.Header.Revision
	}
	if out == nil {
		return nil
	}
	return json.Unmarshal(respBody, out)
}

// Revision implements workloads.Revisions. Serializable reads may return any past revision, so
// their client reports none.
func (c *client) Revision() int64 {
	if c.serializable {
		return 0
	}
	return c.revision
}

// noEffectErrors lists the errors after which a write definitely has no effect, according to etcd's
// server code (processInternalRaftRequestOnce and the appliers). Either they occur before the
// request is proposed, or Raft dropped the proposal.
//
// All other errors are indeterminate, including some that look like rejections:
//   - "request timed out" (with or without a reason), "server stopped", "request canceled" and
//     "context deadline exceeded": the entry may be in the log and commit later.
//   - "database space exceeded": the member that exceeds the quota applies the write and then
//     returns this error.
//   - "leader changed" is specific to reads, so its meaning for a write is unknown.
var noEffectErrors = []string{
	"etcdserver: request is too large",
	"etcdserver: too many requests",
	"raft proposal dropped",
	"etcdserver: rpc not supported for learner",
	"etcdserver: not capable",
	"etcdserver: key is not provided",
}

func responseError(status string, respBody []byte) error {
	var a struct {
		Message string `json:"message"`
	}
	if json.Unmarshal(respBody, &a) != nil || a.Message == "" {
		return fmt.Errorf("etcd: unexpected response %s: %q", status, respBody)
	}
	err := fmt.Errorf("etcd: %s", strings.TrimPrefix(a.Message, "etcdserver: "))
	for _, m := range noEffectErrors {
		if a.Message == m {
			return workloads.NoEffect(err)
		}
	}
	return err
}
