package workloads

import (
	"context"
	"errors"

	"ordeal/checker"
)

// ErrNoEffect marks the error of a write that had no effect and never will have one. See NoEffect.
var ErrNoEffect = errors.New("no effect")

// KV is one client of the system under test. It belongs to one proc, which makes one blocking call
// at a time. A client of a real server must return by the deadline of the context. In a simulation
// the context has no deadline: the client limits its calls by the clock of its proc.
//
// An error of a write leaves three possibilities, and the verdict depends on telling them apart:
//
//   - nil: it was done, once;
//   - an error that wraps ErrNoEffect: it certainly had no effect, and never will have any: the connection was refused,
//     or the server said no;
//   - any other error: nobody knows. It may have taken effect, or may still do so. A time-out is such an error.
//
// A write of unknown outcome must not be sent again behind a workload's back. An error of a read says only that nothing
// was read.
type KV interface {
	Get(ctx context.Context, key string) (Value, error)
	Put(ctx context.Context, key, value string) error
	Delete(ctx context.Context, key string) error
	// CompareAndSwap writes value if the key holds what old says, absence included. Who can't do that returns an error
	// that wraps ErrNoEffect; workloads go on without it.
	CompareAndSwap(ctx context.Context, key string, old Value, value string) (Swap, error)
}

// Value is what a key holds. The zero value is that of an absent key.
type Value struct {
	Found bool
	Value string
}

// Some is the value of a key that is there.
func Some(value string) Value { return Value{Found: true, Value: value} }

// Swap is the answer to a compare: whether it took effect, and, if it did not, what the key held instead. Seen is nil
// for a system that says just "not swapped".
type Swap struct {
	Swapped bool
	Seen    *Value
}

// A client may have the following methods beside those of KV. abilities.go has more, and how workloads find them.

// CompareAndDeleter deletes a key if it holds old. Without it workloads delete less often: a blind delete of unknown
// outcome excuses any later absence.
type CompareAndDeleter interface {
	CompareAndDelete(ctx context.Context, key, old string) (Swap, error)
}

// Ranges is what the workloads scan and batch need. What a call reads or writes is one moment, unless Places names
// several.
type Ranges interface {
	// Scan returns at most limit pairs of [start, end), in ascending order, or, if reverse, the last ones in descending
	// order. An empty end is the end of the key space.
	Scan(ctx context.Context, start, end string, limit int, reverse bool) ([]checker.KV, error)
	// DeleteRange deletes the keys of [start, end). If it fails after deleting a part of the range,
	// all keys before done are deleted. A system that deletes the range atomically may leave done empty.
	DeleteRange(ctx context.Context, start, end string) (done string, err error)
}

// Batches is what the workload batch needs beside Ranges.
type Batches interface {
	// BatchGet returns what the keys hold, in their order.
	BatchGet(ctx context.Context, keys []string) ([]Value, error)
	// BatchPut writes all pairs at one moment, or none.
	BatchPut(ctx context.Context, pairs []checker.KV) error
}

// Transactions is required by the txn workload. A system that guarantees less than strict
// serializability reports its level through harness.Isolated.
type Transactions interface {
	// Transact reads keys and writes what change makes of their values, in one transaction. Without change it only reads. It
	// returns what it read. change may be called several times, but is not told so: all that counts is the last one.
	// The error is that of a write; a conflict wraps ErrNoEffect.
	Transact(ctx context.Context, keys []string, change func([]Value) []checker.KV) ([]Value, error)
}

// LogPositions returns the log positions at which the last call was answered: one, or several for an answer that was put
// together. A run compares them, so that a stale answer shows even if its value is right. The result may be
// overwritten by the next call.
type LogPositions interface {
	Places() []LogPosition
}

// LogPosition is a position in the log of a region, or Raft group.
type LogPosition struct {
	Region, Term, Index uint64
	Epoch               checker.Epoch
	// Store is the node that answered, 0 if the client does not know.
	Store uint64
	// Revision is the revision of the store in the response, or 0.
	Revision int64
}

// Revisions is implemented by the client of a store that numbers its changes. The history then
// records the revisions, and package checker/revision checks them.
type Revisions interface {
	// Revision returns the revision of the store in the response to the last call, or 0.
	Revision() int64
	// GetAt returns the value that a key had at a past revision.
	GetAt(ctx context.Context, key string, revision int64) (Value, error)
	// Compact discards the revisions before the given one. After it succeeds, GetAt must refuse them.
	Compact(ctx context.Context, revision int64) error
}

// NoEffect marks the error of a write that certainly had no effect. Its text stays as it is.
func NoEffect(err error) error {
	if err == nil || errors.Is(err, ErrNoEffect) {
		return err
	}
	return noEffect{err}
}

type noEffect struct{ error }

// Unwrap lets errors.Is and errors.As find the cause.
func (e noEffect) Unwrap() error { return e.error }

// Is says that the error is an ErrNoEffect as well.
func (e noEffect) Is(target error) bool { return target == ErrNoEffect }
