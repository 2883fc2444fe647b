package nats

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"

	"github.com/nats-io/nats.go"

	"ordeal/servers"
	"ordeal/servers/adapters/spec"
	"ordeal/servers/internal/wait"
	"ordeal/workloads"
)

const (
	// api is the prefix of the subjects of the JetStream API.
	api = "$JS.API."
	// replicasMax is the replication factor, unless there are fewer nodes.
	replicasMax = 3
)

// client sends requests to one server. It is not safe for concurrent use.
type client struct {
	conn
	// system is the connection of the system account to the same server.
	system conn
	// direct makes reads use the direct get API, which any replica may serve.
	direct bool
	// nodes is the number of servers in the cluster.
	nodes int
	// replicas is the replication factor of all streams.
	replicas int
	// retention is the policy of the queues' stream; see clientOptions.Retention.
	retention string
	// consumer is the consumer of the last read of a stream or watch, or zero if that read failed.
	consumer orderedConsumer
}

// clientOptions configures a client.
type clientOptions struct {
	// Nodes is the number of servers. The client's streams have that many replicas, but at most 3.
	//
	// Default: 3
	// Example: $NODES
	Nodes int `yaml:"nodes"`
	// Read selects who serves reads: the stream's `leader`, or with `direct` any replica, which may
	// be stale.
	//
	// Default: leader
	// Example: direct
	Read string `yaml:"read" jsonschema:"enum=leader,enum=direct"`
	// Retention is the retention policy of the stream that holds the queues: `workqueue`,
	// `interest` or `limits`.
	//
	// Default: workqueue
	// Example: interest
	Retention string `yaml:"retention"`
	// System is the login of the system account, as USER or USER:PASSWORD. Without it, Ordeal
	// neither asks the servers for their health nor compares their replicas.
	//
	// Example: admin:secret
	System string `yaml:"system"`
}

// Protocol is the client of one NATS server. It connects on demand and never uses another server.
var Protocol = spec.NewProtocol("nats", newClient,
	servers.Read{
		Name:  "leader",
		About: "default; reads from the stream's leader, which may have been deposed without noticing",
	},
	servers.Read{
		Name:  direct,
		About: "reads from any replica, as the official clients do by default; may be stale",
	})

// direct is the read mode in which any replica may respond.
const direct = "direct"

// newClient returns a client of the server at addr. It performs no I/O.
func newClient(addr string, o clientOptions) (*client, error) {
	if o.Nodes < 0 {
		return nil, fmt.Errorf("nats: nodes is %d (want the number of servers)", o.Nodes)
	}
	nodes := cmp.Or(o.Nodes, replicasMax)
	return &client{
		conn:      conn{addr: addr},
		system:    conn{addr: addr, login: o.System},
		direct:    o.Read == direct,
		nodes:     nodes,
		replicas:  min(replicasMax, nodes),
		retention: cmp.Or(o.Retention, "workqueue"),
	}, nil
}

// Close closes both connections.
func (c *client) Close() {
	c.conn.Close()
	c.system.Close()
}

// noEffectCodes is the set of errors that a stream's leader returns before it proposes a write.
// After other errors, such as "store failed", the write may have been applied.
var noEffectCodes = map[nats.ErrorCode]bool{
	10002: true, // account resources exceeded
	10023: true, // server resources exceeded
	10054: true, // message too large
	10109: true, // stream is sealed
	10071: true, // wrong last sequence
	10164: true, // wrong last sequence, in newer versions
	10163: true, // last sequence unknown: another write is in flight
}

// unavailable is the error code of a group without a leader.
const unavailable = 10008

// call sends a JetStream request and decodes the response into out, unless out is nil. to is the
// whole subject. An error in the response is returned as a *nats.APIError, which is wrapped with
// workloads.ErrNoEffect if its code is in noEffectCodes.
func (c *conn) call(ctx context.Context, to string, header nats.Header, data string, out any) error {
	m, err := c.request(ctx, to, header, data)
	if err != nil {
		return err
	}
	var resp struct{ Error *nats.APIError }
	if err := json.Unmarshal(m.Data, &resp); err != nil {
		return fmt.Errorf("nats: decode response %q: %w", m.Data, err)
	}
	if resp.Error != nil {
		if noEffectCodes[resp.Error.ErrorCode] {
			return workloads.NoEffect(resp.Error)
		}
		if hasCode(resp.Error, unavailable, nats.JSErrCodeStreamNotFound) {
			wait.Sleep(ctx, leaderlessPause)
		}
		return resp.Error
	}
	if out == nil {
		return nil
	}
	return json.Unmarshal(m.Data, out)
}

// callJSON sends a JSON-encoded request to the JetStream API, or an empty one if in is nil. to is
// the subject without the API's prefix. The response and the error are those of call.
func (c *conn) callJSON(ctx context.Context, to string, in, out any) (err error) {
	var data []byte
	if in != nil {
		data, err = json.Marshal(in)
		if err != nil {
			return workloads.NoEffect(err)
		}
	}
	return c.call(ctx, api+to, nil, string(data), out)
}

// escapeKey encodes a key as a single subject token. Letters, digits, '/', '-' and '_' are kept.
// All other bytes, including the token separator '.', are escaped in hexadecimal. For example,
// "a.b" becomes "a=2eb".
func escapeKey(key string) string {
	return escaped.ReplaceAllStringFunc(key, func(r string) string {
		return strings.ReplaceAll(fmt.Sprintf(" % x", r), " ", "=")
	})
}

// escaped matches the characters that escapeKey replaces.
var escaped = regexp.MustCompile(`[^\w/-]`)

// The last message of a deleted key has the header operationHeader with the value deleted.
const (
	operationHeader = "KV-Operation"
	deleted         = "DEL"
)

// Get reads the key in the client's read mode. A key whose last message is a deletion marker is
// absent.
func (c *client) Get(ctx context.Context, key string) (workloads.Value, error) {
	if c.direct {
		return c.getDirect(ctx, key)
	}
	v, _, err := c.read(ctx, key)
	return v, err
}

// read gets a key from the stream's leader. It also returns the sequence of the key's last write,
// or 0. A deleted key is absent but has the sequence of its marker, which a swap must expect.
func (c *client) read(ctx context.Context, key string) (v workloads.Value, sequence uint64, err error) {
	var resp struct {
		Message struct {
			Seq  uint64
			Hdrs []byte
			Data []byte
		}
	}
	request := map[string]string{"last_by_subj": bucket.prefix + escapeKey(key)}
	err = c.callJSON(ctx, "STREAM.MSG.GET."+bucket.name, request, &resp)
	if hasCode(err, nats.JSErrCodeMessageNotFound) {
		return v, 0, nil
	}
	if err != nil {
		return v, 0, err
	}
	if !strings.Contains(string(resp.Message.Hdrs), operationHeader+": "+deleted) {
		v = workloads.Some(string(resp.Message.Data))
	}
	return v, resp.Message.Seq, nil
}

// getDirect gets a key from whichever replica responds, which may be behind the leader.
func (c *client) getDirect(ctx context.Context, key string) (workloads.Value, error) {
	m, err := c.request(ctx, api+"DIRECT.GET."+bucket.name+"."+bucket.prefix+escapeKey(key), nil, "")
	switch {
	case err != nil:
		return workloads.Value{}, err
	case m.Header.Get(statusHeader) == statusNoMessages, m.Header.Get(operationHeader) == deleted:
		return workloads.Value{}, nil
	case m.Header.Get(nats.JSSequence) == "":
		return workloads.Value{}, fmt.Errorf("nats: unexpected response to read: %q", m.Header)
	}
	return workloads.Some(string(m.Data)), nil
}

// Put publishes the value to the key's subject, and waits for the stream's acknowledgment.
func (c *client) Put(ctx context.Context, key, value string) error {
	return c.call(ctx, bucket.prefix+escapeKey(key), nil, value, nil)
}

// Delete publishes a deletion marker, as the official clients do. The marker replaces the value.
func (c *client) Delete(ctx context.Context, key string) error {
	return c.call(ctx, bucket.prefix+escapeKey(key), nats.Header{operationHeader: {deleted}}, "", nil)
}

// CompareAndSwap reads the key and then writes it, provided that no other write intervened. A
// mismatch is reported as an error without effect; see errMismatch.
func (c *client) CompareAndSwap(
	ctx context.Context, key string, old workloads.Value, value string,
) (workloads.Swap, error) {
	return c.swap(ctx, key, old, nats.Header{}, value)
}

// CompareAndDelete deletes the key if it holds old.
func (c *client) CompareAndDelete(ctx context.Context, key, old string) (workloads.Swap, error) {
	return c.swap(ctx, key, workloads.Some(old), nats.Header{operationHeader: {deleted}}, "")
}

// errMismatch is returned if the key did not have the expected value. Reporting "not swapped" would
// be a claim about the current state, but a deposed leader may have served a stale read.
var errMismatch = workloads.NoEffect(errors.New("nats: comparison failed on a possibly stale value"))

// swap publishes a message for key if the key holds old. The message carries the sequence that the
// read returned, and the leader rejects it unless that is still the last of its subject. So a stale
// read can make a swap fail, but never succeed.
func (c *client) swap(
	ctx context.Context, key string, old workloads.Value, header nats.Header, data string,
) (workloads.Swap, error) {
	now, sequence, err := c.read(ctx, key)
	if err != nil {
		return workloads.Swap{}, workloads.NoEffect(err)
	}
	if now != old {
		return workloads.Swap{}, errMismatch
	}
	header.Set(nats.ExpectedLastSubjSeqHdr, strconv.FormatUint(sequence, 10))
	err = c.call(ctx, bucket.prefix+escapeKey(key), header, data, nil)
	return workloads.Swap{Swapped: err == nil}, err
}
