package process

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"ordeal/checker"
	"ordeal/harness"
	"ordeal/harness/internal/network"
	"ordeal/nemesis"
	"ordeal/workloads"
)

// A Client may implement the interfaces of this file. Each enables a workload. Errors of calls that change something are
// those of a write. "A short wait" is ShortWait.

// ShortWait is how long a call should wait for a message, a record or a lock before it returns without one.
const ShortWait = 100 * time.Millisecond

// CompareAndDeleter is a Client that can delete a key if it holds old. Without it workloads delete less often, and seldom
// find values that come back.
type CompareAndDeleter interface {
	CompareAndDelete(ctx context.Context, key, old string) (workloads.Swap, error)
}

// Ranges is a Client for the workload scan. Each call reads or writes at one moment. An empty end is the end of the keys.
type Ranges interface {
	// Scan returns at most limit pairs of [start, end) in ascending order, or, if reverse, the last ones in descending order.
	Scan(ctx context.Context, start, end string, limit int, reverse bool) ([]checker.KV, error)
	DeleteRange(ctx context.Context, start, end string) error
}

// Batches is a Client for the workload batch, which needs Ranges too. Each call reads or writes at one moment.
type Batches interface {
	// BatchGet returns what the keys hold, in their order.
	BatchGet(ctx context.Context, keys []string) ([]workloads.Value, error)
	BatchPut(ctx context.Context, pairs []checker.KV) error
}

// Transactions is a Client that has transactions over several keys, for the workload txn. An adapter whose system promises
// less than strict serializability says so by harness.Isolated.
type Transactions interface {
	// Transact reads keys, in their order, and writes what change makes of their values, all in one transaction. Without change it
	// only reads. It returns what it read. Its error is that of a write; a conflict is workloads.NoEffect.
	Transact(ctx context.Context, keys []string, change func([]workloads.Value) []checker.KV) ([]workloads.Value, error)
}

// Queues is a Client for the workload queue. [workloads.Queues] describes the calls.
type Queues interface {
	Enqueue(ctx context.Context, queue, value string) error
	Take(ctx context.Context, queue string, redeliverAfter time.Duration) (workloads.Message, error)
	Acknowledge(ctx context.Context, queue string, m workloads.Message) error
	Backlog(ctx context.Context, queue string) (int, error)
}

// Streams is a Client for the workload stream. [workloads.Streams] describes the calls.
type Streams interface {
	Append(ctx context.Context, stream, value string) (offset int64, err error)
	Read(ctx context.Context, stream string, after int64, limit int) ([]workloads.Record, error)
}

// Watches is a Client for the workload watch. [workloads.Watches] describes the calls.
type Watches interface {
	Change(ctx context.Context, key, value string) (revision int64, err error)
	Watch(ctx context.Context, key string, after int64, limit int) ([]workloads.Record, error)
	Compact(ctx context.Context, revision int64) error
}

// Locks is a Client for the workload lock. [workloads.Locks] describes the calls.
type Locks interface {
	Lock(ctx context.Context, name string, ttl time.Duration) (fence int64, err error)
	Renew(ctx context.Context, name string, ttl time.Duration) error
	Unlock(ctx context.Context, name string) error
}

// Has implements workloads.Wrapper.
func (c *client) Has(a workloads.Ability) (ok bool) {
	switch a {
	case workloads.CanCompareAndDelete:
		_, ok = c.conn.(CompareAndDeleter)
	case workloads.CanRanges:
		_, ok = c.conn.(Ranges)
	case workloads.CanBatches:
		_, ok = c.conn.(Batches)
	case workloads.CanTransactions:
		_, ok = c.conn.(Transactions)
	case workloads.CanQueues:
		_, ok = c.conn.(Queues)
	case workloads.CanStreams:
		_, ok = c.conn.(Streams)
	case workloads.CanWatches:
		_, ok = c.conn.(Watches)
	case workloads.CanLocks:
		_, ok = c.conn.(Locks)
	}
	return ok
}

// chooseWorkloads resolves -workload=all and refuses a workload that the adapter's client can't run, before anything is
// built or started. If Dial needs a running node, the trial finds out.
func (t *test) chooseWorkloads(trial *harness.Config) error {
	if _, native := t.Adapter.(Native); native || trial.Workload == harness.DefaultWorkload {
		return nil
	}
	net, err := network.NewPlain()
	if err != nil {
		return err
	}
	defer func() { _ = net.Close() }() // no node was started
	n := &Node{ID: 1, Name: "n1", Role: nemesis.RoleStore, Settings: t.Settings, net: net}
	n.All = []*Node{n}
	var conn Client
	if asked(func(ctx context.Context) (err error) { conn, err = t.Adapter.Dial(ctx, n); return err }) != nil {
		return nil
	}
	defer conn.Close()
	supported := workloads.Supported(&client{conn: conn})
	if trial.Workload == "all" {
		trial.Workload = strings.Join(supported, ",")
	}
	for _, name := range workloads.Select(trial.Workload) {
		if !slices.Contains(supported, name) {
			return fmt.Errorf("-workload=%s: the client of this system can run only %s", name, strings.Join(supported, ", "))
		}
	}
	return nil
}

// query makes a call of ability A that returns a result.
func query[A, R any](c *client, f func(context.Context, A) (R, error)) (result R, err error) {
	err = c.ask(func(ctx context.Context, to Client) (err error) { result, err = f(ctx, to.(A)); return err })
	return result, err
}

// write makes a call of ability A that changes something.
func write[A any](c *client, f func(context.Context, A) error) error {
	return c.ask(func(ctx context.Context, to Client) error { return c.recordAck(true, f(ctx, to.(A))) })
}

// CompareAndDelete implements workloads.CompareAndDeleter.
func (c *client) CompareAndDelete(key, old string) (workloads.Swap, error) {
	return query(c, func(ctx context.Context, to CompareAndDeleter) (workloads.Swap, error) {
		s, err := to.CompareAndDelete(ctx, key, old)
		return s, c.recordAck(s.Swapped, err)
	})
}

// Scan implements workloads.Ranges.
func (c *client) Scan(start, end string, limit int, reverse bool) ([]checker.KV, error) {
	return query(c, func(ctx context.Context, to Ranges) ([]checker.KV, error) {
		return to.Scan(ctx, start, end, limit, reverse)
	})
}

// DeleteRange implements workloads.Ranges.
func (c *client) DeleteRange(start, end string) (done string, err error) {
	if err := write(c, func(ctx context.Context, to Ranges) error { return to.DeleteRange(ctx, start, end) }); err != nil {
		return start, err
	}
	return end, nil
}

// BatchGet implements workloads.Batches.
func (c *client) BatchGet(keys []string) ([]workloads.Value, error) {
	return query(c, func(ctx context.Context, to Batches) ([]workloads.Value, error) { return to.BatchGet(ctx, keys) })
}

// BatchPut implements workloads.Batches.
func (c *client) BatchPut(pairs []checker.KV) error {
	return write(c, func(ctx context.Context, to Batches) error { return to.BatchPut(ctx, pairs) })
}

// Transact implements workloads.Transactions.
func (c *client) Transact(keys []string, change func([]workloads.Value) []checker.KV) ([]workloads.Value, error) {
	return query(c, func(ctx context.Context, to Transactions) ([]workloads.Value, error) {
		seen, err := to.Transact(ctx, keys, change)
		return seen, c.recordAck(change != nil, err)
	})
}

// Enqueue implements workloads.Queues.
func (c *client) Enqueue(queue, value string) error {
	return write(c, func(ctx context.Context, to Queues) error { return to.Enqueue(ctx, queue, value) })
}

// Take implements workloads.Queues.
func (c *client) Take(queue string, redeliverAfter time.Duration) (workloads.Message, error) {
	return query(c, func(ctx context.Context, to Queues) (workloads.Message, error) {
		return to.Take(ctx, queue, redeliverAfter)
	})
}

// Acknowledge implements workloads.Queues.
func (c *client) Acknowledge(queue string, m workloads.Message) error {
	return write(c, func(ctx context.Context, to Queues) error { return to.Acknowledge(ctx, queue, m) })
}

// Backlog implements workloads.Queues.
func (c *client) Backlog(queue string) (int, error) {
	return query(c, func(ctx context.Context, to Queues) (int, error) { return to.Backlog(ctx, queue) })
}

// Append implements workloads.Streams.
func (c *client) Append(stream, value string) (offset int64, err error) {
	err = write(c, func(ctx context.Context, to Streams) (err error) {
		offset, err = to.Append(ctx, stream, value)
		return err
	})
	return offset, err
}

// Read implements workloads.Streams.
func (c *client) Read(stream string, after int64, limit int) ([]workloads.Record, error) {
	return query(c, func(ctx context.Context, to Streams) ([]workloads.Record, error) {
		return to.Read(ctx, stream, after, limit)
	})
}

// Change implements workloads.Watches.
func (c *client) Change(key, value string) (revision int64, err error) {
	err = write(c, func(ctx context.Context, to Watches) (err error) {
		revision, err = to.Change(ctx, key, value)
		return err
	})
	return revision, err
}

// Watch implements workloads.Watches.
func (c *client) Watch(key string, after int64, limit int) ([]workloads.Record, error) {
	return query(c, func(ctx context.Context, to Watches) ([]workloads.Record, error) {
		return to.Watch(ctx, key, after, limit)
	})
}

// Compact implements workloads.Watches.
func (c *client) Compact(revision int64) error {
	return write(c, func(ctx context.Context, to Watches) error { return to.Compact(ctx, revision) })
}

// Lock implements workloads.Locks.
func (c *client) Lock(name string, ttl time.Duration) (fence int64, err error) {
	err = write(c, func(ctx context.Context, to Locks) (err error) { fence, err = to.Lock(ctx, name, ttl); return err })
	return fence, err
}

// Renew implements workloads.Locks.
func (c *client) Renew(name string, ttl time.Duration) error {
	return write(c, func(ctx context.Context, to Locks) error { return to.Renew(ctx, name, ttl) })
}

// Unlock implements workloads.Locks.
func (c *client) Unlock(name string) error {
	return write(c, func(ctx context.Context, to Locks) error { return to.Unlock(ctx, name) })
}
