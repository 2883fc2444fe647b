package etcd

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"

	"google.golang.org/protobuf/encoding/protowire"

	"ordeal/harness/process"
	"ordeal/workloads"
)

// Watches use gRPC. The JSON gateway buffers megabytes, so the server would never notice a slow
// watcher.

// watchWindow is the flow control window of a watch, in bytes: the smallest that gRPC's clients
// use.
const watchWindow = 64 << 10

// watchResponseMax is the maximum response size in bytes. A response holds the events of up to 1000
// revisions.
const watchResponseMax = 64 << 20

// watchPingAfter is both the idle time before a ping and the timeout for its reply.
const watchPingAfter = 3 * time.Second

// watch is an open watch of one key on a dedicated connection.
type watch struct {
	key string
	// after is the revision of the last change returned. ready buffers the later changes.
	after    int64
	buffered []workloads.Record
	// responses is closed when the watch ends, after err is set.
	responses chan []workloads.Record
	err       error
	cancel    context.CancelFunc
}

// Change implements workloads.Watches.
func (c *client) Change(ctx context.Context, key, value string) (int64, error) {
	err := c.Put(ctx, key, value)
	return c.revision, err
}

// Compact implements workloads.Watches and workloads.Revisions.
func (c *client) Compact(ctx context.Context, revision int64) error {
	return c.call(ctx, "kv/compaction", map[string]int64{"revision": revision}, nil)
}

// Watch implements workloads.Watches.
func (c *client) Watch(_ context.Context, key string, after int64, limit int) ([]workloads.Record, error) {
	if c.watch == nil || c.watch.key != key || c.watch.after != after {
		c.closeWatch()
		ctx, cancel := context.WithCancel(context.Background())
		w := &watch{key: key, after: after, responses: make(chan []workloads.Record), cancel: cancel}
		go func() {
			defer close(w.responses)
			w.err = receive(ctx, c.addr, watchRequest(key, after+1), w.responses)
		}()
		c.watch = w
	}
	w := c.watch
	for wait := process.ShortWait; wait > 0 && len(w.buffered) < limit; {
		if len(w.buffered) > 0 {
			wait = time.Millisecond // only drain buffered responses
		}
		select {
		case changes, open := <-w.responses:
			if !open && len(w.buffered) == 0 {
				c.closeWatch()
				return nil, w.err
			}
			if w.buffered = append(w.buffered, changes...); !open {
				wait = 0
			}
		case <-time.After(wait):
			wait = 0
		}
	}
	changes := w.buffered[:min(limit, len(w.buffered))]
	if w.buffered = w.buffered[len(changes):]; len(changes) > 0 {
		w.after = changes[len(changes)-1].Offset
	}
	return changes, nil
}

func (c *client) closeWatch() {
	if c.watch != nil {
		c.watch.cancel()
		c.watch = nil
	}
}

// Field numbers of etcd's rpc.proto and kv.proto.
const (
	requestCreate                                      = 1
	createKey, createStartRevision                     = 1, 3
	responseCanceled, responseCompacted, responseEvent = 4, 5, 11
	eventKV                                            = 2
	kvModRevision, kvValue                             = 3, 5
)

// watchRequest returns a gRPC-framed WatchRequest.
func watchRequest(key string, from int64) []byte {
	create := protowire.AppendString(protowire.AppendTag(nil, createKey, protowire.BytesType), key)
	create = protowire.AppendVarint(protowire.AppendTag(create, createStartRevision, protowire.VarintType), uint64(from))
	request := protowire.AppendBytes(protowire.AppendTag(nil, requestCreate, protowire.BytesType), create)
	return append(binary.BigEndian.AppendUint32([]byte{0}, uint32(len(request))), request...)
}

// receive opens a watch and forwards the changes of each response until an error occurs.
func receive(ctx context.Context, addr string, request []byte, to chan<- []workloads.Record) error {
	transport := &http.Transport{Protocols: new(http.Protocols), HTTP2: &http.HTTP2Config{
		MaxReceiveBufferPerStream: watchWindow, SendPingTimeout: watchPingAfter, PingTimeout: watchPingAfter}}
	transport.Protocols.SetUnencryptedHTTP2(true)
	conn, err := transport.NewClientConn(ctx, "http", addr)
	if err != nil {
		return err
	}
	defer func() { _ = conn.Close() }() // the watch has ended
	// The server keeps the watch open after the request stream ends.
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://"+addr+"/etcdserverpb.Watch/Watch", bytes.NewReader(request))
	if err != nil {
		return err
	}
	req.Header = http.Header{"Content-Type": {"application/grpc"}, "Te": {"trailers"}}
	resp, err := conn.RoundTrip(req)
	if err != nil {
		return err
	}
	defer func() { _ = resp.Body.Close() }() // the watch has ended
	for {
		changes, err := nextResponse(resp.Body)
		if err != nil {
			return fmt.Errorf("watch ended: %w", err)
		}
		if len(changes) == 0 {
			continue
		}
		select {
		case to <- changes:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// nextResponse reads a gRPC-framed WatchResponse.
func nextResponse(r io.Reader) (changes []workloads.Record, err error) {
	var head [5]byte
	if _, err := io.ReadFull(r, head[:]); err != nil {
		return nil, err
	}
	size := binary.BigEndian.Uint32(head[1:])
	if size > watchResponseMax {
		return nil, fmt.Errorf("response has %d bytes, want at most %d", size, watchResponseMax)
	}
	response := make([]byte, size)
	if _, err := io.ReadFull(r, response); err != nil {
		return nil, err
	}
	switch {
	case varintField(response, responseCompacted) != 0:
		return nil, workloads.ErrCompacted
	case varintField(response, responseCanceled) != 0:
		return nil, errors.New("canceled by etcd")
	}
	for _, event := range fieldValues(response, responseEvent) {
		for _, kv := range fieldValues(event, eventKV) {
			changes = append(changes, workloads.Record{Offset: varintField(kv, kvModRevision), Value: string(bytes.Join(fieldValues(kv, kvValue), nil))})
		}
	}
	return changes, nil
}

// fieldValues returns the values that a protobuf message has for a field, without their tags and
// lengths.
func fieldValues(message []byte, want protowire.Number) (values [][]byte) {
	for {
		field, kind, size := protowire.ConsumeField(message)
		if size < 0 {
			return values
		}
		if field == want {
			_, _, tag := protowire.ConsumeTag(message)
			value := message[tag:size]
			if kind == protowire.BytesType {
				value, _ = protowire.ConsumeBytes(value)
			}
			values = append(values, value)
		}
		message = message[size:]
	}
}

// varintField returns the value of a varint field, or 0 if it is absent.
func varintField(message []byte, field protowire.Number) int64 {
	n, _ := protowire.ConsumeVarint(bytes.Join(fieldValues(message, field), nil))
	return int64(n)
}
