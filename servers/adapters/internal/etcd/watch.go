package etcd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/grpc"

	"ordeal/checker"
	"ordeal/servers"
	"ordeal/workloads"
)

// watchWindow is the flow control window of a watch stream, in bytes: the smallest that gRPC's
// clients use. It does not grow, so the server notices a slow watcher.
const watchWindow = 64 << 10

// watchRequestsMax bounds the requests that wait while a watch stream connects.
const watchRequestsMax = 64

// watchStream is a stream of watches on a dedicated connection. It neither requires a leader nor
// probes the member, so it outlasts partitions and pauses.
type watchStream struct {
	// requests holds the requests that run has yet to send.
	requests chan *pb.WatchRequest
	// responses is closed when the stream ends, after err is set.
	responses chan *pb.WatchResponse
	// err is the reason why the stream ended. It may be read only once responses is closed.
	err error
	// cancel ends the stream and its goroutines.
	cancel context.CancelFunc

	// Some servers ignore the ID that a client chooses, so the stream translates IDs. A server
	// confirms the creations in the order of the requests.

	// pending holds the IDs of the watches whose creation is unconfirmed, oldest first.
	pending []int64
	// clientIDs maps the server's IDs to the client's.
	clientIDs map[int64]int64
	// serverIDs is the inverse of clientIDs.
	serverIDs map[int64]int64
}

// changeOf returns the put that wrote kv, or nil if kv is nil.
func changeOf(kv *mvccpb.KeyValue) *checker.Change {
	if kv == nil {
		return nil
	}
	return &checker.Change{
		Span:     checker.Span{Key: string(kv.Key)},
		Value:    string(kv.Value),
		Revision: kv.ModRevision,
		Created:  kv.CreateRevision,
		Version:  kv.Version,
	}
}

// Commit implements workloads.Feeds. It derives the changes from the previous values.
//
// All writes go into one transaction, so the changes share a revision. A delete yields one change
// per key that it removed, which may be none.
func (c *client) Commit(ctx context.Context, writes []checker.Change) (changes []checker.Change, err error) {
	var txn pb.TxnRequest
	for _, w := range writes {
		var op *pb.RequestOp
		if w.Deleted {
			op = deleteOp(w.Key)
			op.GetRequestDeleteRange().RangeEnd = []byte(w.End)
			op.GetRequestDeleteRange().PrevKv = true
		} else {
			op = putOp(w.Key, w.Value)
			op.GetRequestPut().PrevKv = true
		}
		txn.Success = append(txn.Success, op)
	}
	r, err := kv(c).Txn(ctx, &txn)
	if err != nil {
		return nil, err
	}
	if len(r.Responses) != len(writes) {
		return nil, fmt.Errorf("etcd: transaction with %d writes returned %d results", len(writes), len(r.Responses))
	}

	for i, w := range writes {
		for _, kv := range r.Responses[i].GetResponseDeleteRange().GetPrevKvs() {
			changes = append(changes, checker.Change{
				Span:     checker.Span{Key: string(kv.Key)},
				Deleted:  true,
				Revision: c.revision,
				Prev:     changeOf(kv),
			})
		}
		if w.Deleted {
			continue
		}
		// A put creates the key unless there was a previous value.
		w.Revision = c.revision
		w.Created = c.revision
		w.Version = 1
		w.Prev = changeOf(r.Responses[i].GetResponsePut().GetPrevKv())
		if w.Prev != nil {
			w.Created = w.Prev.Created
			w.Version = w.Prev.Version + 1
		}
		changes = append(changes, w)
	}
	return changes, nil
}

// Compact implements workloads.Feeds. It does not wait for the physical removal of the old
// revisions.
func (c *client) Compact(ctx context.Context, revision int64) error {
	_, err := kv(c).Compact(ctx, &pb.CompactionRequest{Revision: revision})
	return err
}

// StartWatch implements workloads.Feeds. It only queues the request; a notification with Started
// set confirms the watch.
func (c *client) StartWatch(ctx context.Context, w checker.Watch) error {
	create := &pb.WatchCreateRequest{
		WatchId:        w.ID,
		Key:            []byte(w.Key),
		RangeEnd:       []byte(w.End),
		StartRevision:  w.From,
		PrevKv:         w.Prev,
		ProgressNotify: w.Progress,
		Fragment:       w.Fragment,
	}
	if w.NoPuts {
		create.Filters = append(create.Filters, pb.WatchCreateRequest_NOPUT)
	}
	if w.NoDeletes {
		create.Filters = append(create.Filters, pb.WatchCreateRequest_NODELETE)
	}
	request := &pb.WatchRequest_CreateRequest{CreateRequest: create}
	if err := sendOnStream(ctx, c, &pb.WatchRequest{RequestUnion: request}); err != nil {
		return err
	}
	c.watch.pending = append(c.watch.pending, w.ID)
	return nil
}

// CancelWatch implements workloads.Feeds. If the server has not confirmed the watch yet, the
// client's own ID is sent.
func (c *client) CancelWatch(ctx context.Context, id int64) error {
	id = cmp.Or(streamOf(ctx, c).serverIDs[id], id)
	request := &pb.WatchRequest_CancelRequest{CancelRequest: &pb.WatchCancelRequest{WatchId: id}}
	return sendOnStream(ctx, c, &pb.WatchRequest{RequestUnion: request})
}

// RequestProgress implements workloads.Feeds. The request applies to all watches of the stream.
func (c *client) RequestProgress(ctx context.Context) error {
	request := &pb.WatchRequest_ProgressRequest{ProgressRequest: &pb.WatchProgressRequest{}}
	return sendOnStream(ctx, c, &pb.WatchRequest{RequestUnion: request})
}

// sendOnStream queues r without waiting for it to be sent. NextNotification reports a failure of
// the stream.
func sendOnStream(ctx context.Context, c *client, r *pb.WatchRequest) error {
	select {
	case streamOf(ctx, c).requests <- r:
		return nil
	case <-ctx.Done():
		return fmt.Errorf("etcd: %w", ctx.Err())
	}
}

// NextNotification implements workloads.Feeds. etcd's ID for all watches equals
// workloads.AllWatches. The notification is nil if none arrives within servers.ShortWait.
func (c *client) NextNotification(ctx context.Context) (int64, *checker.Notification, error) {
	var r *pb.WatchResponse
	select {
	case r = <-streamOf(ctx, c).responses:
	case <-time.After(servers.ShortWait):
		return 0, nil, nil
	}
	if r == nil {
		// The channel is closed, so the stream has ended and its error is set.
		return 0, nil, fmt.Errorf("watch ended: %w", responseError(c.watch.err))
	}

	n := &checker.Notification{
		Started:   r.Created,
		Canceled:  r.Canceled,
		Compacted: r.CompactRevision,
		Revision:  r.Header.GetRevision(),
	}
	// etcd also uses this ID in the response to a creation that it refuses.
	if r.WatchId == workloads.AllWatches && !n.IsProgress() {
		return 0, nil, fmt.Errorf("etcd: watch refused: %s", r.CancelReason)
	}
	s := c.watch
	if r.Created && len(s.pending) > 0 {
		s.clientIDs[r.WatchId] = s.pending[0]
		s.serverIDs[s.pending[0]] = r.WatchId
		s.pending = s.pending[1:]
	}
	for _, e := range r.Events {
		change := changeOf(e.Kv)
		if change == nil {
			return 0, nil, errors.New("etcd: watch event without a key")
		}
		change.Deleted = e.Type == mvccpb.Event_DELETE
		change.Prev = changeOf(e.PrevKv)
		n.Events = append(n.Events, *change)
	}
	return cmp.Or(s.clientIDs[r.WatchId], r.WatchId), n, nil
}

// CloseWatches implements workloads.Feeds. It does not wait for the stream to end. The next watch
// opens a new stream.
func (c *client) CloseWatches() {
	if c.watch != nil {
		c.watch.cancel()
		c.watch = nil
	}
}

// streamOf returns the client's stream, and opens one if there is none. The stream connects in
// the background and outlives the call that opened it, so it has its own context.
func streamOf(ctx context.Context, c *client) *watchStream {
	if c.watch == nil {
		ctx, cancel := context.WithCancel(context.WithoutCancel(ctx))
		s := &watchStream{
			requests:  make(chan *pb.WatchRequest, watchRequestsMax),
			responses: make(chan *pb.WatchResponse),
			cancel:    cancel,
			clientIDs: map[int64]int64{},
			serverIDs: map[int64]int64{},
		}
		go func() {
			defer close(s.responses)
			conn := dialMember(c, grpc.WithStaticStreamWindowSize(watchWindow))
			s.err = s.run(ctx, conn)
		}()
		c.watch = s
	}
	return c.watch
}

// run forwards requests and responses until an error occurs, and then closes conn. It joins the
// fragments of a response.
func (s *watchStream) run(ctx context.Context, conn *grpc.ClientConn) error {
	defer func() { _ = conn.Close() }() // fails only if already closed
	stream, err := pb.NewWatchClient(conn).Watch(ctx)
	if err != nil {
		return err
	}
	go func() {
		for ctx.Err() == nil {
			select {
			case r := <-s.requests:
				_ = stream.Send(r) // Recv returns the cause of a failure
			case <-ctx.Done():
			}
		}
	}()

	var events []*mvccpb.Event // of the fragments so far
	for {
		r, err := stream.Recv()
		if err != nil {
			return err
		}
		events = append(events, r.Events...)
		if r.Fragment {
			continue
		}
		r.Events = events
		events = nil
		// responses has no buffer, so a slow watcher holds back the server through flow control.
		select {
		case s.responses <- r:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}
