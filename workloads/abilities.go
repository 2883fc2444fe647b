package workloads

import (
	"context"
	"errors"
	"fmt"
	"time"
)

// ability is an optional interface of a client that a workload needs.
type ability struct {
	// about completes the sentence "the workload needs a client ...".
	about string
	has   func(KV) bool
}

var (
	canRanges       = ability{"that scans and deletes ranges (Ranges)", has[Ranges]}
	canBatches      = ability{"that reads and writes several keys at once (Batches)", has[Batches]}
	canTransactions = ability{"with transactions (Transactions)", has[Transactions]}
	canQueues       = ability{"with queues (Queues)", has[Queues]}
	canStreams      = ability{"with streams (Streams)", has[Streams]}
	canWatches      = ability{"with watches (Watches)", has[Watches]}
	canLocks        = ability{"with locks (Locks)", has[Locks]}
)

// has reports whether a client implements the interface A.
func has[A any](kv KV) bool {
	_, ok := unwrap(kv).(A)
	return ok
}

// MissingFeature says why a client can't be used by a workload, "" if it can.
func (w Workload) MissingFeature(kv KV) string {
	for _, a := range w.needs {
		if !a.has(kv) {
			return fmt.Sprintf("workload %s needs a client %s", w.Name, a.about)
		}
	}
	return ""
}

// Supported returns the names of the workloads that a client can run.
func Supported(kv KV) []string {
	return namesOf(func(w Workload) bool { return w.MissingFeature(kv) == "" })
}

// In the interfaces below, the error of a call that changes something is that of a write (see KV).
// For a real server, "a short wait" is process.ShortWait.

// Queues is what the workload queue needs: queues that deliver each message at least once, in any order.
type Queues interface {
	Enqueue(ctx context.Context, queue, value string) error
	// Take returns a message, or none after a short wait. A message that is not acknowledged within redeliverAfter is
	// delivered again.
	Take(ctx context.Context, queue string, redeliverAfter time.Duration) (Message, error)
	// Acknowledge removes a message for good.
	Acknowledge(ctx context.Context, queue string, m Message) error
	// Backlog counts the messages that are not acknowledged, taken or not.
	Backlog(ctx context.Context, queue string) (int, error)
}

// Message is what Take returns. The zero value is no message.
type Message struct {
	Found bool
	Value string
	// Receipt is what the system needs to acknowledge it.
	Receipt string
}

// Streams is what the workload stream needs: logs that keep all their records.
type Streams interface {
	// Append returns the offset of the new record. Offsets are above 0 and rise; they may have gaps.
	Append(ctx context.Context, stream, value string) (offset int64, err error)
	// Read returns the next records behind an offset, at most limit, or none after a short wait.
	Read(ctx context.Context, stream string, after int64, limit int) ([]Record, error)
}

// Record is a record of a stream at its offset, or a change of a key at its revision.
type Record struct {
	Offset int64
	Value  string
}

// Watches is what the workload watch needs.
type Watches interface {
	// Change writes a watched key, and returns the revision of the change. Revisions are above 0 and rise.
	Change(ctx context.Context, key, value string) (revision int64, err error)
	// Watch returns the next changes behind a revision, at most limit, or none after a short wait. The watch stays open
	// while each call continues where the last one ended, and takes no more from the server than calls ask for.
	// The error wraps ErrCompacted if the system says that it no longer has the next change.
	Watch(ctx context.Context, key string, after int64, limit int) ([]Record, error)
	// Compact lets the system forget the changes before a revision. It need not do so.
	Compact(ctx context.Context, revision int64) error
}

// ErrCompacted says that a watch can't go on from its revision.
var ErrCompacted = errors.New("the revision is compacted")

// Locks is what the workload lock needs: locks with a lease. A client holds one lock at a time.
//
// If Lock or Renew succeeds, no other client may get the lock until ttl after the call began, or until Unlock.
type Locks interface {
	// Lock takes a lock, or fails after a short wait. The fence rises with each holder; 0 says that there are no fences.
	Lock(ctx context.Context, name string, ttl time.Duration) (fence int64, err error)
	// Renew extends the lease. It succeeds only if the client has held the lock all the time since Lock.
	Renew(ctx context.Context, name string, ttl time.Duration) error
	Unlock(ctx context.Context, name string) error
}
