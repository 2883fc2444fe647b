package program

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"

	"ordeal/checker"
	"ordeal/servers"
	"ordeal/workloads"
)

// The methods below may dereference the results of a successful response, since parse has checked
// that they are present. With an error, do returns the zero response, which converts to no results.

var _ interface {
	Caller
	servers.Client
	servers.Ready
	servers.Redirected
	servers.Receiver
	servers.Router
	workloads.Partial
	workloads.Appender
	workloads.Incrementer
	workloads.Ranges
	workloads.Pipelines
	workloads.ConcurrentCalls
	workloads.Queues
	workloads.Releases
	workloads.Backlogs
	workloads.Streams
	workloads.Watches
	workloads.Locks
	workloads.Elections
	workloads.Transactions
} = (*client)(nil)

// Ready implements servers.Ready.
func (c *client) Ready(ctx context.Context, _ *servers.Node) error {
	c.probing = true
	defer func() { c.probing = false }()
	return servers.ProbeRead(ctx, c)
}

// Pin implements harness.Pinner.
func (c *client) Pin() { c.pinned = true }

// Asked implements servers.Router.
func (c *client) Asked() (address string, ok bool) { return c.asked, c.asked != "" }

// Redirected implements servers.Redirected.
func (c *client) Redirected() bool { return c.redirected }

// Receiver implements servers.Receiver.
func (c *client) Receiver() string { return c.receiver }

// write performs an operation that has a key and a value.
func (c *client) write(ctx context.Context, kind, key, value string) (response, error) {
	return c.do(ctx, request{Kind: kind, Key: checker.Text(key), Value: new(checker.Text(value))})
}

// Get implements workloads.KV.
func (c *client) Get(ctx context.Context, key string) (workloads.Value, error) {
	r, err := c.do(ctx, request{Kind: "get", Key: checker.Text(key)})
	if err != nil {
		return workloads.Value{}, err
	}
	return *r.seen(), nil
}

// Put implements workloads.KV.
func (c *client) Put(ctx context.Context, key, value string) error {
	_, err := c.write(ctx, "put", key, value)
	return err
}

// Delete implements workloads.KV.
func (c *client) Delete(ctx context.Context, key string) error {
	_, err := c.do(ctx, request{Kind: "delete", Key: checker.Text(key)})
	return err
}

// CompareAndSwap implements workloads.KV.
func (c *client) CompareAndSwap(
	ctx context.Context, key string, old workloads.Value, value string,
) (workloads.Swap, error) {
	op := request{Kind: "cas", Key: checker.Text(key), Value: new(checker.Text(value))}
	if old.Found {
		op.Expect = new(checker.Text(old.Value))
	}
	r, err := c.do(ctx, op)
	if err != nil {
		return workloads.Swap{}, err
	}
	return workloads.Swap{Swapped: *r.Swapped, Seen: r.seen()}, nil
}

// AppendValue implements workloads.Appender.
func (c *client) AppendValue(ctx context.Context, key, suffix string) error {
	_, err := c.write(ctx, "concat", key, suffix)
	return err
}

// Increment implements workloads.Incrementer.
func (c *client) Increment(ctx context.Context, key string) error {
	_, err := c.do(ctx, request{Kind: "increment", Key: checker.Text(key)})
	return err
}

// Scan implements workloads.Ranges.
func (c *client) Scan(ctx context.Context, start, end string, limit int, reverse bool) (pairs []checker.KV, err error) {
	op := request{Kind: "scan", Key: checker.Text(start), End: new(checker.Text(end)), Limit: limit, Reverse: reverse}
	r, err := c.do(ctx, op)
	for _, p := range r.Pairs {
		pairs = append(pairs, checker.KV{Key: string(p.Key), Value: string(p.Value)})
	}
	return pairs, err
}

// DeleteRange implements workloads.Ranges. The protocol has no such operation, as Supports reports.
func (c *client) DeleteRange(context.Context, string, string) (done string, err error) {
	return "", workloads.NoEffect(errors.ErrUnsupported)
}

// Pipeline implements workloads.Pipelines.
func (c *client) Pipeline(ctx context.Context, commands []workloads.Command) ([]workloads.CommandResult, error) {
	return sendCommands(ctx, c, "pipeline", commands)
}

// Concurrently implements workloads.ConcurrentCalls.
func (c *client) Concurrently(ctx context.Context, commands []workloads.Command) ([]workloads.CommandResult, error) {
	return sendCommands(ctx, c, "concurrent", commands)
}

// sendCommands performs an operation that has commands.
func sendCommands(
	ctx context.Context, c *client, kind string, commands []workloads.Command,
) (results []workloads.CommandResult, err error) {
	r, err := c.do(ctx, request{Kind: kind, Commands: commands})
	for _, result := range r.Results {
		results = append(results, workloads.CommandResult{Values: result.values(), Err: result.outcome()})
	}
	return results, err
}

// Enqueue implements workloads.Queues.
func (c *client) Enqueue(ctx context.Context, queue, value string) error {
	_, err := c.write(ctx, "enqueue", queue, value)
	return err
}

// Take implements workloads.Queues.
func (c *client) Take(ctx context.Context, queue string, redeliverAfter time.Duration) (workloads.Message, error) {
	r, err := c.do(ctx, request{Kind: "take", Key: checker.Text(queue), TTLMS: redeliverAfter.Milliseconds()})
	if err != nil || !*r.Found {
		return workloads.Message{}, err
	}
	return workloads.Message{Found: true, Value: string(*r.Read), Receipt: processPrefix(c) + r.Receipt}, nil
}

// processPrefix identifies the current process in its receipts and its periods of leadership, because
// another process may use the same receipt or number for something else.
func processPrefix(c *client) string { return fmt.Sprintf("%d/%d ", c.node.ID, c.starts) }

// settle acknowledges or releases a message, provided that the current process has taken it.
func (c *client) settle(ctx context.Context, kind, queue string, m workloads.Message) (response, error) {
	if err := c.prepare(ctx); err != nil {
		return response{}, workloads.NoEffect(err)
	}
	receipt, ok := strings.CutPrefix(m.Receipt, processPrefix(c))
	if !ok {
		return response{}, workloads.NoEffect(errors.New("the process that took the message was replaced"))
	}
	return c.do(ctx, request{Kind: kind, Key: checker.Text(queue), Receipt: receipt})
}

// Acknowledge implements workloads.Queues.
func (c *client) Acknowledge(ctx context.Context, queue string, m workloads.Message) error {
	r, err := c.settle(ctx, "ack", queue, m)
	if err == nil && !r.Confirmed {
		return workloads.ErrUnconfirmed
	}
	return err
}

// Release implements workloads.Releases.
func (c *client) Release(ctx context.Context, queue string, m workloads.Message) error {
	_, err := c.settle(ctx, "release", queue, m)
	return err
}

// Backlog implements workloads.Backlogs.
func (c *client) Backlog(ctx context.Context, queue string) (int, error) {
	r, err := c.do(ctx, request{Kind: "backlog", Key: checker.Text(queue)})
	if err != nil {
		return 0, err
	}
	return *r.Count, nil
}

// Append implements workloads.Streams.
func (c *client) Append(ctx context.Context, stream, value string) (offset int64, err error) {
	r, err := c.write(ctx, "append", stream, value)
	return r.Offset, err
}

// Read implements workloads.Streams.
func (c *client) Read(ctx context.Context, stream string, after int64, limit int) ([]workloads.Record, error) {
	return poll(ctx, c, request{Kind: "read", Key: checker.Text(stream), After: &after, Limit: limit})
}

// Change implements workloads.Watches.
func (c *client) Change(ctx context.Context, key, value string) (revision int64, err error) {
	r, err := c.write(ctx, "change", key, value)
	return r.Offset, err
}

// Watch implements workloads.Watches.
func (c *client) Watch(ctx context.Context, key string, after int64, limit int) ([]workloads.Record, error) {
	return poll(ctx, c, request{Kind: "watch", Key: checker.Text(key), After: &after, Limit: limit})
}

// poll performs an operation that returns records.
func poll(ctx context.Context, c *client, op request) (records []workloads.Record, err error) {
	r, err := c.do(ctx, op)
	for _, record := range r.Records {
		records = append(records, workloads.Record{Offset: record.Offset, Value: string(record.Value)})
	}
	return records, err
}

// Lock implements workloads.Locks.
func (c *client) Lock(ctx context.Context, name string, ttl time.Duration) (fence int64, err error) {
	r, err := c.do(ctx, request{Kind: "lock", Key: checker.Text(name), TTLMS: ttl.Milliseconds()})
	return r.Fence, err
}

// Renew implements workloads.Locks.
func (c *client) Renew(ctx context.Context, name string, ttl time.Duration) error {
	_, err := c.do(ctx, request{Kind: "renew", Key: checker.Text(name), TTLMS: ttl.Milliseconds()})
	return err
}

// Unlock implements workloads.Locks.
func (c *client) Unlock(ctx context.Context, name string) error {
	_, err := c.do(ctx, request{Kind: "unlock", Key: checker.Text(name)})
	return err
}

// Campaign implements workloads.Elections.
func (c *client) Campaign(ctx context.Context, name string, ttl time.Duration) (period string, err error) {
	r, err := c.do(ctx, request{Kind: "lead", Key: checker.Text(name), TTLMS: ttl.Milliseconds()})
	if err != nil || *r.Period == 0 {
		return "", err
	}
	return fmt.Sprint(processPrefix(c), *r.Period), nil
}

// Resign implements workloads.Elections.
func (c *client) Resign(ctx context.Context, name string) error {
	_, err := c.do(ctx, request{Kind: "lead", Key: checker.Text(name), Resign: true})
	return err
}

// Transact implements workloads.Transactions with a begin and a commit. If the deadline passes in
// between, the program sees another operation instead of the commit, and must roll back.
func (c *client) Transact(
	ctx context.Context, keys []string, change func([]workloads.Value) []checker.KV,
) ([]workloads.Value, error) {
	r, err := c.do(ctx, request{Kind: "begin", Keys: keys})
	if err != nil {
		return nil, workloads.NoEffect(err) // nothing has been written yet
	}
	seen := r.values()

	writes := map[string]checker.Text{}
	if change != nil {
		for _, w := range change(seen) {
			writes[w.Key] = checker.Text(w.Value)
		}
	}
	_, err = c.do(ctx, request{Kind: "commit", Writes: writes})
	return seen, err
}

// Caller is implemented by the clients of a [Pool], for the operations and views of an ordeal.yaml.
type Caller interface {
	// Call performs the named call on the client's own node. The result is the program's string, or
	// the JSON of any other value. The error wraps errors.ErrUnsupported if the program has no
	// calls.
	Call(ctx context.Context, name string, args []string) (result string, err error)
}

// Call implements Caller.
func (c *client) Call(ctx context.Context, name string, args []string) (result string, err error) {
	// The list is present even if it is empty.
	r, err := c.do(ctx, request{Kind: "call", Key: checker.Text(name), Args: append([]string{}, args...)})
	if json.Unmarshal(r.Result, &result) != nil {
		result = string(r.Result)
	}
	return result, err
}
