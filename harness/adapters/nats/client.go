package nats

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"ordeal/harness/process"
	"ordeal/workloads"
)

// A bucket is a stream that keeps the last message of each subject, and a key is a subject.
const (
	stream  = "KV_ordeal"
	subject = "$KV.ordeal."
	api     = "$JS.API."
	// replicas is the replication factor, capped by the number of nodes.
	replicas = 3
)

type client struct {
	conn
	direct   bool
	replicas int
	// created is the set of stream and durable consumer creation requests that have succeeded.
	created  map[string]bool
	consumer orderedConsumer
}

func (adapter) Dial(_ context.Context, n *process.Node) (process.Client, error) { return dial(n), nil }

func dial(n *process.Node) *client {
	return &client{conn: conn{addr: n.Addr(clientPort)}, direct: n.Settings.Read == direct,
		replicas: min(replicas, len(n.All)), created: map[string]bool{}}
}

// apiError is an error response from JetStream.
type apiError struct {
	Code        int    `json:"err_code"`
	Description string `json:"description"`
}

func (e *apiError) Error() string { return fmt.Sprintf("nats: %s (%d)", e.Description, e.Code) }

// codeNoMessage is JetStream's error code for a subject that has no message.
const codeNoMessage = 10037

// noEffectCodes is the set of errors that a stream's leader returns before it proposes a write.
// After other errors, such as "store failed", the write may have been applied.
var noEffectCodes = map[int]bool{
	10002: true, // account resources exceeded
	10023: true, // server resources exceeded
	10054: true, // message too large
	10109: true, // stream is sealed
	10071: true, // wrong last sequence
	10164: true, // wrong last sequence, in newer versions
	10163: true, // last sequence unknown: another write is in flight
}

// call sends a JetStream request and decodes the response into out, unless out is nil.
func (c *client) call(ctx context.Context, to, head, data string, out any) error {
	m, err := c.request(ctx, to, head, data)
	if err != nil {
		return err
	}
	var a struct {
		Error *apiError `json:"error"`
	}
	if err := json.Unmarshal([]byte(m.data), &a); err != nil {
		return fmt.Errorf("nats: decode response %q: %w", m.data, err)
	}
	if a.Error != nil {
		if noEffectCodes[a.Error.Code] {
			return workloads.NoEffect(a.Error)
		}
		return a.Error
	}
	if out == nil {
		return nil
	}
	return json.Unmarshal([]byte(m.data), out)
}

// escapeKey encodes a key as a single subject token. Letters, digits, '/', '-' and '_' are kept. All
// other bytes, including the token separator '.', are escaped in hexadecimal.
func escapeKey(key string) string {
	var b strings.Builder
	for _, c := range []byte(key) {
		if c >= 'a' && c <= 'z' || c >= 'A' && c <= 'Z' || c >= '0' && c <= '9' || c == '/' || c == '-' || c == '_' {
			b.WriteByte(c)
		} else {
			fmt.Fprintf(&b, "=%02x", c)
		}
	}
	return b.String()
}

// deletedHeader is the header that marks the last message of a deleted key.
const deletedHeader = "KV-Operation: DEL"

func (c *client) Get(ctx context.Context, key string) (workloads.Value, error) {
	if c.direct {
		return c.getDirect(ctx, key)
	}
	v, _, err := c.read(ctx, key)
	return v, err
}

// read gets a key from the stream's leader. It also returns the sequence of the key's last write,
// or 0.
func (c *client) read(ctx context.Context, key string) (v workloads.Value, sequence uint64, err error) {
	var a struct {
		Message struct {
			Sequence uint64 `json:"seq"`
			Head     []byte `json:"hdrs"`
			Data     []byte `json:"data"`
		} `json:"message"`
	}
	err = c.callJSON(ctx, "STREAM.MSG.GET."+stream, map[string]string{"last_by_subj": subject + escapeKey(key)}, &a)
	if r := (*apiError)(nil); errors.As(err, &r) && r.Code == codeNoMessage {
		return v, 0, nil
	}
	if err != nil {
		return v, 0, err
	}
	if !strings.Contains(string(a.Message.Head), deletedHeader) {
		v = workloads.Some(string(a.Message.Data))
	}
	return v, a.Message.Sequence, nil
}

func (c *client) getDirect(ctx context.Context, key string) (workloads.Value, error) {
	m, err := c.request(ctx, api+"DIRECT.GET."+stream+"."+subject+escapeKey(key), "", "")
	switch {
	case err != nil:
		return workloads.Value{}, err
	case strings.HasPrefix(m.head, "NATS/1.0 404"), strings.Contains(m.head, deletedHeader):
		return workloads.Value{}, nil
	case !strings.HasPrefix(m.head, "NATS/1.0\r\n"):
		return workloads.Value{}, fmt.Errorf("nats: unexpected response to read: %q", m.head)
	}
	return workloads.Some(m.data), nil
}

func (c *client) Put(ctx context.Context, key, value string) error {
	return c.call(ctx, subject+escapeKey(key), "", value, nil)
}

func (c *client) Delete(ctx context.Context, key string) error {
	return c.call(ctx, subject+escapeKey(key), deletedHeader, "", nil)
}

// CompareAndSwap reads the key and then writes it, provided that no other write intervened.
func (c *client) CompareAndSwap(ctx context.Context, key string, old workloads.Value, value string) (workloads.Swap, error) {
	return c.swap(ctx, key, old, "", value)
}

// CompareAndDelete deletes the key if it holds old.
func (c *client) CompareAndDelete(ctx context.Context, key, old string) (workloads.Swap, error) {
	return c.swap(ctx, key, workloads.Some(old), "\r\n"+deletedHeader, "")
}

// errMismatch is returned if the key did not have the expected value. Reporting "not swapped" would be
// a claim about the current state, but a deposed leader may have served a stale read.
var errMismatch = workloads.NoEffect(errors.New("nats: comparison failed on a possibly stale value"))

func (c *client) swap(ctx context.Context, key string, old workloads.Value, head, data string) (workloads.Swap, error) {
	now, sequence, err := c.read(ctx, key)
	if err != nil {
		return workloads.Swap{}, workloads.NoEffect(err)
	}
	if now != old {
		return workloads.Swap{}, errMismatch
	}
	expect := "Nats-Expected-Last-Subject-Sequence: " + strconv.FormatUint(sequence, 10)
	err = c.call(ctx, subject+escapeKey(key), expect+head, data, nil)
	return workloads.Swap{Swapped: err == nil}, err
}
