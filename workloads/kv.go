package workloads

import (
	"context"
	"errors"
	"slices"

	"ordeal/checker"
)

// ErrNoEffect marks the error of a write that has not taken effect and never will. See NoEffect.
var ErrNoEffect = errors.New("no effect")

// KV is one client of the system under test. It belongs to one proc, which makes one blocking call
// at a time. A client of a real server must return by the context's deadline. In a simulation the
// context has no deadline, and the client must time out its calls with its proc's clock.
//
// The result of a write has one of three meanings, and the verdict depends on distinguishing them:
//
//   - nil: the write took effect exactly once.
//   - An error that wraps ErrNoEffect: the write definitely has not taken effect and never will,
//     for example because the connection was refused or the server rejected it.
//   - Any other error, such as a timeout: the write is indeterminate. It may have taken effect, or
//     may still do so.
//
// A client must not retry an indeterminate write. An error from a read means only that nothing was
// read.
type KV interface {
	// Get returns the key's value. An absent key is not an error.
	Get(ctx context.Context, key string) (Value, error)
	// Put writes value unconditionally.
	Put(ctx context.Context, key, value string) error
	// Delete removes the key. An absent key is not an error.
	Delete(ctx context.Context, key string) error
	// CompareAndSwap writes value if the key's current state, which may be absent, equals old. A
	// client without this operation declares so through Partial. If it returns
	// NoEffect(errors.ErrUnsupported) instead, it receives no further such calls, but the workloads
	// that depend on them are INCONCLUSIVE.
	CompareAndSwap(ctx context.Context, key string, old Value, value string) (Swap, error)
}

// NoKV is embedded by the client of a system that stores no keys, such as a message broker. It
// implements KV, and through Partial it declares that these four methods are unsupported.
type NoKV struct{}

var errNoKV = NoEffect(errors.ErrUnsupported)

// Supports implements Partial.
func (NoKV) Supports(method string) bool {
	return !slices.Contains([]string{"Get", "Put", "Delete", "CompareAndSwap"}, method)
}

// Get fails without effect.
func (NoKV) Get(context.Context, string) (Value, error) { return Value{}, errNoKV }

// Put fails without effect.
func (NoKV) Put(context.Context, string, string) error { return errNoKV }

// Delete fails without effect.
func (NoKV) Delete(context.Context, string) error { return errNoKV }

// CompareAndSwap fails without effect.
func (NoKV) CompareAndSwap(context.Context, string, Value, string) (Swap, error) {
	return Swap{}, errNoKV
}

// Value is the state of a key. The zero value means that the key is absent.
type Value struct {
	Found bool
	Value string
}

// Some returns the Value of a key that holds value.
func Some(value string) Value { return Value{Found: true, Value: value} }

// Swap is the result of a conditional write.
type Swap struct {
	// Swapped reports whether the write took effect.
	Swapped bool
	// Seen is the value that the key held if the write did not take effect. It is nil if the system
	// does not report that value.
	Seen *Value
}

// A client may implement the following interfaces in addition to KV. capabilities.go defines
// further interfaces and how workloads detect them.

// CompareAndDeleter is implemented by clients that can delete a key on the condition that it holds
// a given value. Without this interface, workloads delete less often, because an indeterminate
// unconditional delete can explain any later absence.
type CompareAndDeleter interface {
	CompareAndDelete(ctx context.Context, key, old string) (Swap, error)
}

// Appender is implemented by clients whose server appends to a value. Unlike a put or a
// compare-and-swap, an append that is applied twice leaves a trace.
type Appender interface {
	// AppendValue appends suffix to the key's value. An absent key counts as empty.
	AppendValue(ctx context.Context, key, suffix string) error
}

// Incrementer is implemented by clients whose server has counters. They reveal a repeated write
// too, unless an increment with an unknown outcome can explain it.
type Incrementer interface {
	// Increment adds 1 to the key's value, which Get returns in decimal. An absent key counts as 0.
	Increment(ctx context.Context, key string) error
}

// Ranges is required by the scan and batch workloads. Each call must be atomic, unless
// [LogPositions] reports several positions for it. The scan workload does not rely on that, and omits
// DeleteRange if the client declares through [Partial] that it lacks it.
type Ranges interface {
	// Scan returns up to limit pairs in [start, end) in ascending order or, if reverse is set, the
	// last pairs in descending order. An empty end means the end of the key space.
	Scan(ctx context.Context, start, end string, limit int, reverse bool) ([]checker.KV, error)
	// DeleteRange deletes the keys of [start, end). If it fails after deleting a part of the range,
	// all keys before done are deleted. A system that deletes the range atomically may leave done
	// empty.
	DeleteRange(ctx context.Context, start, end string) (done string, err error)
}

// Batches is required by the batch workload, in addition to Ranges.
type Batches interface {
	// BatchGet returns the values of keys, in the same order.
	BatchGet(ctx context.Context, keys []string) ([]Value, error)
	// BatchPut writes all pairs atomically.
	BatchPut(ctx context.Context, pairs []checker.KV) error
}

// Transactions is required by the txn workload. A system that guarantees less than strict
// serializability reports its level through harness.Isolated.
type Transactions interface {
	// Transact runs one transaction that reads the keys, passes their values to the change
	// function, and writes the pairs that the function returns. Transact returns the values read.
	// If the function is nil, the transaction is read-only. The function may be called several
	// times, and only its last call counts. Errors have the same meaning as for writes, and a
	// conflict wraps ErrNoEffect.
	Transact(ctx context.Context, keys []string, change func([]Value) []checker.KV) ([]Value, error)
}

// LogPositions is implemented by clients that report the log positions at which the last call was
// served. There are several if the response was assembled from parts. A run compares the positions
// to detect stale responses even if their values are correct. The next call may overwrite the
// result.
type LogPositions interface {
	Positions() []LogPosition
}

// Routes is implemented by clients that choose nodes by keys. A report can then show the node of an operation
// that has failed, or that has involved several nodes.
type Routes interface {
	// TakeRoutes returns the requests to nodes since it was last called, in order.
	TakeRoutes() []checker.Route
}

// LogPosition is a position in the log of a region, or Raft group.
type LogPosition struct {
	// Region is the ID of the region, or 0 if the system has none.
	Region uint64
	// Term is the Raft term in which the request was served.
	Term uint64
	// Index is the applied index at which the request was served.
	Index uint64
	// Epoch is the region's epoch, whose version changes with its range.
	Epoch checker.Epoch
	// Store is the node that served the request, or 0 if the client does not know.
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
}

// NoEffect marks err as the error of a write that definitely had no effect. The message is
// unchanged, and NoEffect(nil) is nil.
func NoEffect(err error) error {
	if err == nil || errors.Is(err, ErrNoEffect) {
		return err
	}
	return noEffect{err}
}

type noEffect struct{ error }

// Unwrap lets errors.Is and errors.As find the cause.
func (e noEffect) Unwrap() error { return e.error }

// Is reports whether target is ErrNoEffect.
func (e noEffect) Is(target error) bool { return target == ErrNoEffect }

// Declined is like NoEffect, for a request that a healthy system refuses by design. Its failure is no
// sign of an outage.
func Declined(err error) error {
	if err == nil {
		return nil
	}
	return declined{noEffect{err}}
}

type declined struct{ noEffect }

// ErrClientCrashed is the error of a transaction whose client the test has crashed on purpose, so
// that other clients find its locks. Such errors do not count toward the warning that most
// operations failed.
var ErrClientCrashed = checker.ErrClientCrashed

// ErrWithheld is the error of a request that the test did not send on purpose, so that a part of
// the system stays idle. It indicates no problem with the system or its client.
var ErrWithheld = checker.ErrWithheld
