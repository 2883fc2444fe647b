package workloads

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"ordeal/checker"
	"ordeal/internal/xslices"
)

// capability is an optional interface of a client that a workload needs.
type capability struct {
	// description completes the sentence "the workload needs a client ...".
	description string
	supportedBy func(KV) bool
}

var (
	rangesCapability = capability{
		description: "that scans ranges (Ranges)",
		supportedBy: offers[Ranges]("Scan"),
	}
	batchesCapability = capability{
		description: "that reads and writes several keys at once (Batches)",
		supportedBy: offers[Batches]("BatchPut"),
	}
	txnCapability = capability{
		description: "with transactions (Transactions)",
		supportedBy: offers[Transactions]("Transact"),
	}
	queuesCapability = capability{
		description: "with queues (Queues)",
		supportedBy: offers[Queues]("Enqueue"),
	}
	streamsCapability = capability{
		description: "with streams (Streams)",
		supportedBy: offers[Streams]("Append"),
	}
	watchesCapability = capability{
		description: "with watches (Watches)",
		supportedBy: func(kv KV) bool { return offers[Watches]("Watch")(kv) || implements[Feeds](kv) },
	}
	requestsCapability = capability{
		description: "with general requests to a store with revisions (Requests)",
		supportedBy: implements[Requests],
	}
	locksCapability = capability{
		description: "with locks (Locks)",
		supportedBy: offers[Locks]("Lock"),
	}
	electionsCapability = capability{
		description: "with leader elections (Elections)",
		supportedBy: offers[Elections]("Campaign"),
	}
	pipelinesCapability = capability{
		description: "with pipelines (Pipelines)",
		supportedBy: offers[Pipelines]("Pipeline"),
	}
	concurrentCapability = capability{
		description: "that makes concurrent calls (ConcurrentCalls)",
		supportedBy: offers[ConcurrentCalls]("Concurrently"),
	}
)

// Partial is implemented by a client whose system supports only some of the client's methods.
// Workloads do not call the others.
type Partial interface {
	// Supports reports whether the system supports the method with the given name, such as
	// "Enqueue". The result must not change.
	Supports(method string) bool
}

// Supports reports whether a client supports all of the given methods, provided that it has them.
func Supports(kv KV, methods ...string) bool {
	p, ok := unwrap(kv).(Partial)
	return !ok || !slices.ContainsFunc(methods, func(m string) bool { return !p.Supports(m) })
}

// PartialSwaps is implemented by a client whose CompareAndSwap may work only for absent keys, or
// only for present ones.
type PartialSwaps interface {
	// SwapsFrom reports whether CompareAndSwap can expect old. The result must depend only on
	// old.Found.
	SwapsFrom(old Value) bool
}

// CanSwap reports whether a client supports a CompareAndSwap that expects old.
func CanSwap(kv KV, old Value) bool {
	p, ok := unwrap(kv).(PartialSwaps)
	return Supports(kv, "CompareAndSwap") && (!ok || p.SwapsFrom(old))
}

// HashTags is implemented by a client whose system may place keys by a part of their name, as Redis
// Cluster does. The method of a Wrapper counts, not that of the client that it wraps.
type HashTags interface {
	// HasHashTags reports whether keys that start with the same text in braces lie in one shard.
	// Workloads then use such tags for keys that one request uses together, and to give a shard both
	// old and new keys. The result must be the same for all clients of a run.
	HasHashTags() bool
}

func hasHashTags(kv KV) bool {
	h, ok := kv.(HashTags)
	return ok && h.HasHashTags()
}

func implements[A any](kv KV) bool {
	_, ok := unwrap(kv).(A)
	return ok
}

// offers returns a function that reports whether a client implements the interface A and supports
// one of its methods, which stands for all of them.
func offers[A any](method string) func(KV) bool {
	return func(kv KV) bool { return implements[A](kv) && Supports(kv, method) }
}

// MissingFeature returns the reason why kv cannot run the workload, or "" if it can.
func (w Workload) MissingFeature(kv KV) string {
	if !w.HasClients() {
		return fmt.Sprintf("workload %s tests a part of the built-in store; use it with `ordeal run`", w.Name)
	}
	isMissing := func(method string) bool { return !Supports(kv, method) }
	if missing := xslices.Filter(w.keyValueMethods(kv), isMissing); len(missing) > 0 {
		return fmt.Sprintf("workload %s needs a client with %s", w.Name, strings.Join(missing, " and "))
	}
	if w.swaps(kv) && !(CanSwap(kv, Value{}) && CanSwap(kv, Some(""))) {
		return fmt.Sprintf("workload %s needs a client with CompareAndSwap for both absent and present keys", w.Name)
	}
	for _, need := range w.needs {
		if !need.supportedBy(kv) {
			return fmt.Sprintf("workload %s needs a client %s", w.Name, need.description)
		}
	}
	return ""
}

// keyValueMethods returns the methods of KV without which the workload tests nothing through kv.
func (w Workload) keyValueMethods(kv KV) []string {
	switch {
	case !w.IsKeyValue():
		return nil
	case w.swaps(kv):
		return []string{"Get", "CompareAndSwap"}
	case w.Model != "":
		return []string{"Get"}
	}
	return []string{"Get", "Put"}
}

// swaps reports whether the workload updates objects through the CompareAndSwap of kv.
func (w Workload) swaps(kv KV) bool {
	return w.IsKeyValue() && w.Model != "" && !w.Transactions && !w.testsLibrary && !w.isNativeTo(kv)
}

// Swapping returns the names of the workloads that depend on the client's CompareAndSwap.
func Swapping(kv KV) []string {
	return namesOf(func(w Workload) bool { return w.swaps(kv) })
}

// Supported returns the names of the workloads that a client can run.
func Supported(kv KV) []string {
	return namesOf(func(w Workload) bool { return w.MissingFeature(kv) == "" })
}

// NonIdempotent returns the names of the workloads that detect a write that the client's server
// applies twice.
func NonIdempotent(kv KV) []string {
	return namesOf(func(w Workload) bool { return w.isNativeTo(kv) })
}

// isNativeTo reports whether kv updates the workload's objects without compare-and-swap.
func (w Workload) isNativeTo(kv KV) bool { return w.isNative != nil && w.isNative(kv) }

func canAppend(kv KV) bool { return offers[Appender]("AppendValue")(kv) }

func canIncrement(kv KV) bool { return offers[Incrementer]("Increment")(kv) }

// In the interfaces below, errors of mutating calls have the same meaning as errors of writes in
// KV. For a real server, "a short wait" is servers.ShortWait.

// Queues is required by the queue workload. Each message is delivered at least once, in any order.
type Queues interface {
	// Enqueue adds a message.
	Enqueue(ctx context.Context, queue, value string) error
	// Take returns a message, or none after a short wait. A message that is not acknowledged is
	// delivered again, either after redeliverAfter or once the client has been closed.
	Take(ctx context.Context, queue string, redeliverAfter time.Duration) (Message, error)
	// Acknowledge removes a message permanently. It returns ErrUnconfirmed if the protocol has no
	// confirmation, as in AMQP.
	Acknowledge(ctx context.Context, queue string, m Message) error
}

// ErrUnconfirmed is the result of a write that was sent, but that the server never confirms. Its
// outcome is unknown, although nothing has gone wrong.
var ErrUnconfirmed = checker.ErrUnconfirmed

// Backlogs is implemented by a client of Queues that can count messages. A lost message is then
// distinguished from one that is stuck.
type Backlogs interface {
	// Backlog returns the number of unacknowledged messages, including those in flight.
	Backlog(ctx context.Context, queue string) (int, error)
}

// Releases is implemented by a client of Queues that has negative acknowledgments.
type Releases interface {
	// Release returns a message to the queue, which delivers it again within the redelivery
	// timeout.
	Release(ctx context.Context, queue string, m Message) error
}

// Message is the result of Take. The zero value means that there was no message.
type Message struct {
	// Found is set if there was a message.
	Found bool
	// Value is the value that was enqueued.
	Value string
	// Receipt is the system's handle for acknowledging the message.
	Receipt string
}

// Streams is required by the stream workload. A stream is a log that retains all its records.
type Streams interface {
	// Append appends a record and returns its offset. Offsets are positive and increasing, and may
	// have gaps.
	Append(ctx context.Context, stream, value string) (offset int64, err error)
	// Read returns up to limit records after an offset, or none after a short wait.
	Read(ctx context.Context, stream string, after int64, limit int) ([]Record, error)
}

// Record is a record of a stream at its offset, or a change of a key at its revision.
type Record struct {
	Offset int64
	Value  string
}

// Watches is required by the watch workload, unless the client implements Feeds.
type Watches interface {
	// Change writes a watched key and returns the revision of the change. Revisions are positive
	// and increasing.
	Change(ctx context.Context, key, value string) (revision int64, err error)
	// Watch returns up to limit changes after a revision, or none after a short wait. The watch
	// stays open as long as each call continues where the previous one ended, and consumes no more
	// from the server than the calls request. The error wraps ErrCompacted if the system reports
	// that it no longer has the next change.
	Watch(ctx context.Context, key string, after int64, limit int) ([]Record, error)
}

// Feeds replaces Watches for a store whose revisions count the changes of all keys, and whose
// watches cover ranges and deletes. A client has one stream of watches, which the first call that
// needs it opens. After an error on the stream, the caller calls CloseWatches.
type Feeds interface {
	// Commit applies writes of disjoint spans at one revision, and returns all resulting changes.
	Commit(ctx context.Context, writes []checker.Change) ([]checker.Change, error)
	// Compact allows the system to discard the changes before a revision.
	Compact(ctx context.Context, revision int64) error
	// StartWatch requests a watch, and does not wait for the response.
	StartWatch(ctx context.Context, w checker.Watch) error
	// CancelWatch requests the end of a watch, and does not wait for the response.
	CancelWatch(ctx context.Context, id int64) error
	// RequestProgress requests a progress notification for all watches, and does not wait for it.
	// The system may ignore the request.
	RequestProgress(ctx context.Context) error
	// NextNotification returns the next response and the ID of its watch, or nil after a short
	// wait. The client must not read far ahead, so that the server notices a slow watcher.
	NextNotification(ctx context.Context) (id int64, n *checker.Notification, err error)
	// CloseWatches closes the stream, if there is one.
	CloseWatches()
}

// AllWatches is the ID in the response to Feeds.RequestProgress.
const AllWatches = -1

// ErrCompacted indicates that a watch cannot continue because its revision was compacted.
var ErrCompacted = errors.New("the revision is compacted")

// Locks is required by the lock workload. Locks have leases, and a client holds one lock at a time.
//
// If Lock or Renew succeeds, no other client may acquire the lock until ttl after the call began,
// or until Unlock.
type Locks interface {
	// Lock acquires a lock, or fails after a short wait. The fencing token increases with each
	// holder, and is 0 if the system has none.
	Lock(ctx context.Context, name string, ttl time.Duration) (fence int64, err error)
	// Renew extends the lease. It succeeds only if the client has held the lock continuously since
	// Lock.
	Renew(ctx context.Context, name string, ttl time.Duration) error
	// Unlock releases the lock. After an error, the lock is freed when its lease expires.
	Unlock(ctx context.Context, name string) error
}

// Elections is required by the election workload. It is for a library that acquires and renews a lease by
// itself, and tells its application when the leadership starts and ends.
type Elections interface {
	// Campaign starts a campaign in the background unless one is running, and returns at once. period is ""
	// unless the client leads now. It is the same in two results only if the client has led in between too.
	// ttl is the lease that the library should use.
	Campaign(ctx context.Context, name string, ttl time.Duration) (period string, err error)
	// Resign ends the campaign and the leadership, if there are any. It need not wait for that.
	Resign(ctx context.Context, name string) error
}
