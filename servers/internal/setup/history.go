package setup

import (
	"context"
	"errors"
	"slices"
	"time"

	"ordeal/checker"
	"ordeal/servers"
	"ordeal/workloads"
)

// callTimeoutMin is the least timeout of a call that is expected to succeed.
const callTimeoutMin = 5 * time.Second

// recorder is a client that records its reads and writes of single keys. They become a part of the
// run's history only through Check.submit. It is not safe for concurrent use.
type recorder struct {
	servers.Client
	check *Check
	// node is the store that the client has dialed.
	node *servers.Node
	// id is the number of the client in the history.
	id  int
	ops []checker.Op
}

// newRecorder returns the recorder for a short-lived client of n.
func (c *Check) newRecorder(client servers.Client, n *servers.Node) *recorder {
	return &recorder{Client: client, check: c, node: n, id: n.ID - 1}
}

// callTimeout returns the timeout of a call that is expected to succeed.
func (c *Check) callTimeout() time.Duration { return max(callTimeoutMin, c.params.RequestTimeout) }

// submit adds operations to the history that the run checks. It is for calls that the client
// evidently makes correctly.
func (c *Check) submit(ops []checker.Op) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.history = append(c.history, ops...)
}

// record performs and records one operation. call sets its results.
func (r *recorder) record(ctx context.Context, op checker.Op, call func(context.Context, *checker.Op) error) error {
	ctx, cancel := context.WithTimeout(ctx, r.check.callTimeout())
	defer cancel()
	op.Client, op.Invoke = r.id, r.check.now()
	completed := op
	err := call(ctx, &completed)
	switch {
	case err == nil:
		op = completed
		op.Outcome, op.Store = checker.Ok, r.responder()
	case op.Kind.Writes() && !errors.Is(err, workloads.ErrNoEffect):
		op.Outcome, op.Err = checker.Unknown, err.Error()
	default:
		op.Outcome, op.Err = checker.Failed, err.Error()
	}
	op.Return = r.check.now()
	r.ops = append(r.ops, op)
	return err
}

// responder returns the ID of the node that has sent the last response, or 0 if that is unknown.
func (r *recorder) responder() uint64 {
	_, routes := r.Client.(workloads.LogPositions)
	if client, ok := r.Client.(servers.Redirected); routes || (ok && client.Redirected()) {
		return 0
	}
	return uint64(r.node.ID)
}

// hasWritten reports whether the client has tried to write a value to a key.
func (r *recorder) hasWritten(key, value string) bool {
	return slices.ContainsFunc(r.ops, func(op checker.Op) bool {
		return (op.Kind == checker.Put || op.Kind == checker.CAS) && op.Key == key && op.Value == value
	})
}

// Get implements servers.Client.
func (r *recorder) Get(ctx context.Context, key string) (v workloads.Value, err error) {
	err = r.record(ctx, checker.Op{Kind: checker.Get, Key: key}, func(ctx context.Context, op *checker.Op) error {
		v, err = r.Client.Get(ctx, key)
		op.Found, op.Read = v.Found, v.Value
		return err
	})
	return v, err
}

// Put implements servers.Client.
func (r *recorder) Put(ctx context.Context, key, value string) error {
	op := checker.Op{Kind: checker.Put, Key: key, Value: value}
	return r.record(ctx, op, func(ctx context.Context, _ *checker.Op) error { return r.Client.Put(ctx, key, value) })
}

// Delete implements servers.Client.
func (r *recorder) Delete(ctx context.Context, key string) error {
	op := checker.Op{Kind: checker.Delete, Key: key}
	return r.record(ctx, op, func(ctx context.Context, _ *checker.Op) error { return r.Client.Delete(ctx, key) })
}

// replace changes a key from old to next by a compare-and-swap or, if next is absent, by a
// compare-and-delete, which the client must support.
func (r *recorder) replace(ctx context.Context, key string, old, next workloads.Value) (workloads.Swap, error) {
	op := checker.Op{Kind: checker.CAD, Key: key, Value: next.Value}
	if next.Found {
		op.Kind = checker.CAS
	}
	if old.Found {
		op.Expect = &old.Value
	}
	var swap workloads.Swap
	err := r.record(ctx, op, func(ctx context.Context, op *checker.Op) (err error) {
		if next.Found {
			swap, err = r.CompareAndSwap(ctx, key, old, next.Value)
		} else {
			swap, err = r.Client.(workloads.CompareAndDeleter).CompareAndDelete(ctx, key, old.Value)
		}
		op.Swapped, op.ReadUnknown = swap.Swapped, !swap.Swapped && swap.Seen == nil
		if !op.Swapped && !op.ReadUnknown {
			op.Found, op.Read = swap.Seen.Found, swap.Seen.Value
		}
		return err
	})
	return swap, err
}
