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
	// replicas is how many there are, if there are as many nodes.
	replicas = 3
)

type client struct {
	conn
	direct   bool
	replicas int
	// created has the requests by which this client has created a stream or a durable consumer.
	created map[string]bool
	ordered ordered
}

func (adapter) Dial(_ context.Context, n *process.Node) (process.Client, error) { return dial(n), nil }

func dial(n *process.Node) *client {
	return &client{conn: conn{addr: n.Addr(clientPort)}, direct: n.Settings.Read == direct,
		replicas: min(replicas, len(n.All)), created: map[string]bool{}}
}

// refusal is an error that JetStream answered.
type refusal struct {
	Code  int    `json:"err_code"`
	About string `json:"description"`
}

func (r *refusal) Error() string { return fmt.Sprintf("nats: %s (%d)", r.About, r.Code) }

// noMessage is JetStream's number for a subject without one.
const noMessage = 10037

// withoutEffect are the errors that a stream's leader finds before it gives a write to Raft. After others, such as "store
// failed", the write may be there.
var withoutEffect = map[int]bool{
	10002: true, // resources of the account
	10023: true, // resources of the server
	10054: true, // size of the message
	10109: true, // a sealed stream
	10071: true, // the last sequence is another one than expected
	10164: true, // the same, in newer versions
	10163: true, // the last sequence is not known yet, since another write of the key is on its way
}

// ask has JetStream do something, and reads the answer into out, if that is given.
func (c *client) ask(ctx context.Context, to, head, data string, out any) error {
	m, err := c.request(ctx, to, head, data)
	if err != nil {
		return err
	}
	var a struct {
		Error *refusal `json:"error"`
	}
	if err := json.Unmarshal([]byte(m.data), &a); err != nil {
		return fmt.Errorf("nats answered %q: %w", m.data, err)
	}
	if a.Error != nil {
		if withoutEffect[a.Error.Code] {
			return workloads.NoEffect(a.Error)
		}
		return a.Error
	}
	if out == nil {
		return nil
	}
	return json.Unmarshal([]byte(m.data), out)
}

// token makes a key one word of a subject: of letters, digits and what else is allowed in keys, but for dots, which part
// words. Other bytes become their number.
func token(key string) string {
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

// A deleted key has a last message, too, which says so in its head.
const deleted = "KV-Operation: DEL"

func (c *client) Get(ctx context.Context, key string) (workloads.Value, error) {
	if c.direct {
		return c.getDirect(ctx, key)
	}
	v, _, err := c.read(ctx, key)
	return v, err
}

// read asks the stream's leader. The sequence is that of the last write of the key, or 0.
func (c *client) read(ctx context.Context, key string) (v workloads.Value, sequence uint64, err error) {
	var a struct {
		Message struct {
			Sequence uint64 `json:"seq"`
			Head     []byte `json:"hdrs"`
			Data     []byte `json:"data"`
		} `json:"message"`
	}
	err = c.askJSON(ctx, "STREAM.MSG.GET."+stream, map[string]string{"last_by_subj": subject + token(key)}, &a)
	if r := (*refusal)(nil); errors.As(err, &r) && r.Code == noMessage {
		return v, 0, nil
	}
	if err != nil {
		return v, 0, err
	}
	if !strings.Contains(string(a.Message.Head), deleted) {
		v = workloads.Some(string(a.Message.Data))
	}
	return v, a.Message.Sequence, nil
}

func (c *client) getDirect(ctx context.Context, key string) (workloads.Value, error) {
	m, err := c.request(ctx, api+"DIRECT.GET."+stream+"."+subject+token(key), "", "")
	switch {
	case err != nil:
		return workloads.Value{}, err
	case strings.HasPrefix(m.head, "NATS/1.0 404"), strings.Contains(m.head, deleted):
		return workloads.Value{}, nil
	case !strings.HasPrefix(m.head, "NATS/1.0\r\n"):
		return workloads.Value{}, fmt.Errorf("nats answered a read with %q", m.head)
	}
	return workloads.Some(m.data), nil
}

func (c *client) Put(ctx context.Context, key, value string) error {
	return c.ask(ctx, subject+token(key), "", value, nil)
}

func (c *client) Delete(ctx context.Context, key string) error {
	return c.ask(ctx, subject+token(key), deleted, "", nil)
}

// CompareAndSwap reads, and then writes if no other write of the key came between.
func (c *client) CompareAndSwap(ctx context.Context, key string, old workloads.Value, value string) (workloads.Swap, error) {
	return c.swap(ctx, key, old, "", value)
}

// CompareAndDelete deletes the key if it holds old.
func (c *client) CompareAndDelete(ctx context.Context, key, old string) (workloads.Swap, error) {
	return c.swap(ctx, key, workloads.Some(old), "\r\n"+deleted, "")
}

// errOther is what there is to say if the key did not hold what was expected. "Not swapped" would be a claim about this
// moment, and what was read may be old: a former leader may have answered.
var errOther = workloads.NoEffect(errors.New("nats: the key holds another value, or did so a while ago"))

func (c *client) swap(ctx context.Context, key string, old workloads.Value, head, data string) (workloads.Swap, error) {
	now, sequence, err := c.read(ctx, key)
	if err != nil {
		return workloads.Swap{}, workloads.NoEffect(err)
	}
	if now != old {
		return workloads.Swap{}, errOther
	}
	expect := "Nats-Expected-Last-Subject-Sequence: " + strconv.FormatUint(sequence, 10)
	err = c.ask(ctx, subject+token(key), expect+head, data, nil)
	return workloads.Swap{Swapped: err == nil}, err
}
