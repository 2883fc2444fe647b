package etcd

import (
	"context"
	"errors"
	"fmt"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"ordeal/harness/process"
	"ordeal/workloads"
)

// watchWindow is the flow control window of a watch, in bytes: the smallest that gRPC's clients
// use. It does not grow, so the server notices a slow watcher.
const watchWindow = 64 << 10

// watchProbeInterval is both the time between probes of a watch's connection and their timeout.
const watchProbeInterval = 3 * time.Second

// watch is an open watch of one key on a dedicated connection.
type watch struct {
	key string
	// after is the revision of the last change returned. buffered holds the later changes.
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
	_, err := c.kv().Compact(ctx, &pb.CompactionRequest{Revision: revision})
	return err
}

// Watch implements workloads.Watches.
func (c *client) Watch(_ context.Context, key string, after int64, limit int) ([]workloads.Record, error) {
	if c.watch == nil || c.watch.key != key || c.watch.after != after {
		c.closeWatch()
		ctx, cancel := context.WithCancel(context.Background())
		w := &watch{key: key, after: after, responses: make(chan []workloads.Record), cancel: cancel}
		go func() {
			defer close(w.responses)
			w.err = receive(ctx, c.addr, &pb.WatchCreateRequest{Key: []byte(key), StartRevision: after + 1}, w.responses)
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

// receive opens a watch and forwards the changes of each response until an error occurs.
func receive(ctx context.Context, addr string, create *pb.WatchCreateRequest, to chan<- []workloads.Record) error {
	conn := newConn(addr, grpc.WithStaticStreamWindowSize(watchWindow))
	defer func() { _ = conn.Close() }() // fails only if already closed
	go closeIfUnresponsive(ctx, conn)
	stream, err := pb.NewWatchClient(conn).Watch(ctx)
	if err != nil {
		return responseError(err)
	}
	// Recv returns the cause of a failure.
	_ = stream.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: create}})
	for {
		r, err := stream.Recv()
		switch {
		case err != nil:
			return fmt.Errorf("watch ended: %w", responseError(err))
		case r.CompactRevision != 0:
			return fmt.Errorf("watch ended: %w", workloads.ErrCompacted)
		case r.Canceled:
			return errors.New("watch ended: canceled by etcd")
		case len(r.Events) == 0:
			continue
		}
		var changes []workloads.Record
		for _, e := range r.Events {
			if e.Kv != nil {
				changes = append(changes, workloads.Record{Offset: e.Kv.ModRevision, Value: string(e.Kv.Value)})
			}
		}
		select {
		case to <- changes:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// closeIfUnresponsive probes conn until ctx ends, and closes conn if a probe times out. Any response
// counts, even an error. gRPC's own keep-alive pings are at least 10 s apart, which is too slow.
func closeIfUnresponsive(ctx context.Context, conn *grpc.ClientConn) {
	for err := error(nil); status.Code(err) != codes.DeadlineExceeded; {
		select {
		case <-ctx.Done():
			return
		case <-time.After(watchProbeInterval):
		}
		probe, cancel := context.WithTimeout(ctx, watchProbeInterval)
		_, err = pb.NewMaintenanceClient(conn).Status(probe, &pb.StatusRequest{})
		cancel()
	}
	_ = conn.Close() // fails only if already closed
}
