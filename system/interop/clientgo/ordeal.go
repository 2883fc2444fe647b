// This file and ordeal_serve.go are the part of a client for `ordeal test` that needs no changes.
// They compile with any version of Go in go.mod.

package main

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"
)

var (
	// errRejected means that a request had no effect and never will. The next node is tried.
	errRejected = errors.New("rejected")
	// errCompacted means that the server no longer has the next change of a watch.
	errCompacted = errors.New("compacted")
)

// redirect is like errRejected, but names the node to try next, as in redirect("10.0.0.2:8080"). That
// may be the same node, or one that the program's argument does not list.
type redirect string

func (r redirect) Error() string        { return "redirected to " + string(r) }
func (r redirect) Is(target error) bool { return target == errRejected }

// client holds connect or connectCluster, and any of the groups of functions that follow them. Each
// group enables a workload. Queues, streams and locks must be created on first use.
type client struct {
	// connect connects to one node. The connection is closed after an error and at a timeout.
	connect func(ctx context.Context, addr string) (conn, error)
	// connectCluster is for a library that finds the right node and reconnects by itself. Its result
	// is never closed, so that the test covers the library's state after errors. It must outlive ctx,
	// and its calls must end with their contexts.
	connectCluster func(ctx context.Context, addrs []string) (conn, error)

	get func(ctx context.Context, c conn, key string) (value string, found bool, err error)
	put func(ctx context.Context, c conn, key, value string) error
	// delete is optional.
	delete func(ctx context.Context, c conn, key string) error
	// cas is optional. It writes if the key holds *expect, or if expect is nil and the key is
	// absent.
	cas func(ctx context.Context, c conn, key string, expect *string, value string) (swapped bool, err error)
	// concat is optional. It appends to the key's value in one request; an absent key is empty.
	concat func(ctx context.Context, c conn, key, suffix string) error
	// increment is optional. It adds 1 to the key's decimal value in one request; an absent key is
	// 0.
	increment func(ctx context.Context, c conn, key string) error

	// scan returns the first pairs from start up to but excluding end, in ascending order, or if
	// reverse is set, the last ones in descending order. An empty end is no bound. It need not be
	// atomic, and also needs put.
	scan func(ctx context.Context, c conn, start, end string, limit int, reverse bool) ([]pair, error)

	// pipeline sends all commands at once, and returns a result for each. It also needs get.
	pipeline func(ctx context.Context, c conn, commands []command) []result
	// concurrent performs one command, while other goroutines do the same with c. It also needs get.
	concurrent func(ctx context.Context, c conn, cmd command) result

	// enqueue waits for the server's confirmation.
	enqueue func(ctx context.Context, c conn, queue, value string) error
	// take returns the value "" if there is no message. Without an ack, the message must return
	// after ttl, or when the connection closes.
	take func(ctx context.Context, c conn, queue string, ttl time.Duration) (value string, r receipt, err error)
	// ack reports whether the server has confirmed the acknowledgment.
	ack func(ctx context.Context, c conn, queue string, r receipt) (confirmed bool, err error)
	// release is optional. It returns the message to the queue.
	release func(ctx context.Context, c conn, queue string, r receipt) error
	// backlog is optional. It returns the number of messages, including those in flight.
	backlog func(ctx context.Context, c conn, queue string) (int, error)

	// append returns an offset of 1 or more.
	append func(ctx context.Context, c conn, stream, value string) (offset int64, err error)
	read   func(ctx context.Context, c conn, stream string, after int64, limit int) ([]record, error)

	// change returns a revision of 1 or more.
	change func(ctx context.Context, c conn, key, value string) (revision int64, err error)
	// watch may return errCompacted.
	watch func(ctx context.Context, c conn, key string, after int64, limit int) ([]record, error)

	// lock returns a fencing token or 0, and an error if the lock is taken. The lock must last for
	// ttl, even if the connection closes.
	lock func(ctx context.Context, c conn, name string, ttl time.Duration) (fence int64, err error)
	// renew returns an error unless this client has held the lock throughout.
	renew  func(ctx context.Context, c conn, name string, ttl time.Duration) error
	unlock func(ctx context.Context, c conn, name string) error

	// lead is for a library that renews a lock or a leadership by itself. It campaigns with a lease of ttl,
	// calls started once it leads, and calls ended as soon as an application would have to stop acting
	// as the leader. It should return then, or give up its leadership and return once ctx is done. It runs in the
	// background, and is called again afterward.
	lead func(ctx context.Context, c conn, name string, ttl time.Duration, started, ended func()) error

	// begin starts a transaction, which must outlive ctx. It returns the values of the keys, with
	// nil for an absent key. Transactions also need get.
	begin func(ctx context.Context, c conn, keys []string) ([]*string, error)
	// commit ends the transaction, and returns errRejected for a conflict. writes may be empty.
	commit func(ctx context.Context, c conn, writes map[string]string) error

	// call performs "call: NAME ARGS..." for the operations and views of ordeal.yaml, and is never
	// tried on another node. The result of a view is text, or a value that can be encoded as JSON.
	call func(ctx context.Context, c conn, name string, args []string) (result interface{}, err error)
}

// receipt is whatever the library needs to acknowledge a message.
type receipt = interface{}

// record is a record of a stream at its offset, or a change of a key at its revision.
type record struct {
	Offset int64  `json:"offset"`
	Value  string `json:"value"`
}

// pair is a key with its value.
type pair struct {
	Key   string `json:"key"`
	Value string `json:"value"`
}

// command appends Suffix to the only key, as concat does. If Suffix is "", it reads all keys, with
// one request if the server has such a request.
type command struct {
	Keys   []string
	Suffix string
}

// result is the outcome of a command.
type result struct {
	// values holds the values that were read, with nil for an absent key.
	values []*string
	// err may be errRejected only if this command had no effect.
	err error
}

// operation is one request from Ordeal.
type operation struct {
	ID        int
	Kind      string
	Key       string
	Value     string
	Expect    *string
	Receipt   string
	After     int64
	End       string
	Reverse   bool
	Limit     int
	Commands  []command
	Keys      []string
	Args      []string
	Writes    map[string]string
	Resign    bool
	Probe     bool
	TTLMS     int64 `json:"ttl_ms"`
	TimeoutMS int64 `json:"timeout_ms"`
}

// fields is a response to Ordeal.
type fields = map[string]interface{}

// session is the connection to one node or to the cluster, and the state that ends with it.
type session struct {
	conn conn
	// receipts holds the client's receipts, by those that Ordeal was given.
	receipts map[string]receipt
	// inTransaction is set from a begin until its commit has succeeded.
	inTransaction bool
	// broken is set after an error that is no rejection.
	broken bool
	// closing guards the call of Close.
	closing sync.Once
}

// close closes the connection, which also interrupts a call that ignores its context.
func (s *session) close() {
	s.closing.Do(func() {
		switch c := interface{}(s.conn).(type) {
		case interface{ Close() error }:
			_ = c.Close() // the connection is not used again
		case interface{ Close() }:
			c.Close()
		}
	})
}

// accepts reports whether an operation is valid in this session, or in a new one if s is nil.
func (s *session) accepts(op operation) bool {
	if s == nil {
		return op.Receipt == "" && op.Kind != "commit"
	}
	if op.Receipt != "" {
		_, known := s.receipts[op.Receipt]
		return known
	}
	return op.Kind != "commit" || s.inTransaction
}

// encodeResults returns the responses to commands. If all have failed, it returns an error instead,
// which is a rejection only if all are.
func encodeResults(results []result) (responses []fields, err error) {
	succeeded := false
	for _, r := range results {
		if r.err == nil {
			succeeded = true
			responses = append(responses, fields{"outcome": "ok", "values": r.values})
			continue
		}
		responses = append(responses, failure(r.err))
		if err == nil || errors.Is(err, errRejected) {
			err = r.err
		}
	}
	if succeeded {
		return responses, nil
	}
	return nil, err
}

// failure returns the response for an error.
func failure(err error) fields {
	if errors.Is(err, errRejected) {
		return fields{"outcome": "failed", "err": err.Error()}
	}
	return fields{"outcome": "unknown", "err": err.Error(), "compacted": errors.Is(err, errCompacted)}
}

// sendCommands performs a pipeline or concurrent calls, and returns the responses as encodeResults does.
func (c client) sendCommands(ctx context.Context, s *session, op operation) ([]fields, error) {
	results := make([]result, len(op.Commands))
	if op.Kind == "pipeline" {
		results = c.pipeline(ctx, s.conn, op.Commands)
	} else {
		var calls sync.WaitGroup
		calls.Add(len(results))
		for i := range results {
			go func(i int) {
				defer calls.Done()
				results[i] = c.concurrent(ctx, s.conn, op.Commands[i])
			}(i)
		}
		calls.Wait()
	}
	for _, r := range results {
		s.broken = s.broken || (r.err != nil && !errors.Is(r.err, errRejected))
	}
	return encodeResults(results)
}

// dispatch calls the function of an operation, and returns the fields of a successful response.
func (c client) dispatch(ctx context.Context, s *session, op operation) (r fields, err error) {
	r = fields{"outcome": "ok"}
	ttl := time.Duration(op.TTLMS) * time.Millisecond
	records, pairs := []record(nil), []pair(nil)
	switch op.Kind {
	case "get":
		r["read"], r["found"], err = c.get(ctx, s.conn, op.Key)
	case "put":
		err = c.put(ctx, s.conn, op.Key, op.Value)
	case "delete":
		err = c.delete(ctx, s.conn, op.Key)
	case "cas":
		r["swapped"], err = c.cas(ctx, s.conn, op.Key, op.Expect, op.Value)
	case "concat":
		err = c.concat(ctx, s.conn, op.Key, op.Value)
	case "increment":
		err = c.increment(ctx, s.conn, op.Key)
	case "scan":
		pairs, err = c.scan(ctx, s.conn, op.Key, op.End, op.Limit, op.Reverse)
		r["pairs"] = append([]pair{}, pairs...)
	case "pipeline", "concurrent":
		r["results"], err = c.sendCommands(ctx, s, op)
	case "enqueue":
		err = c.enqueue(ctx, s.conn, op.Key, op.Value)
	case "take":
		err = c.takeMessage(ctx, s, op, r)
	case "ack":
		r["confirmed"], err = c.ack(ctx, s.conn, op.Key, s.receipts[op.Receipt])
	case "release":
		err = c.release(ctx, s.conn, op.Key, s.receipts[op.Receipt])
	case "backlog":
		r["count"], err = c.backlog(ctx, s.conn, op.Key)
	case "append":
		r["offset"], err = c.append(ctx, s.conn, op.Key, op.Value)
	case "read":
		records, err = c.read(ctx, s.conn, op.Key, op.After, op.Limit)
		r["records"] = append([]record{}, records...)
	case "change":
		r["offset"], err = c.change(ctx, s.conn, op.Key, op.Value)
	case "watch":
		records, err = c.watch(ctx, s.conn, op.Key, op.After, op.Limit)
		r["records"] = append([]record{}, records...)
	case "lock":
		r["fence"], err = c.lock(ctx, s.conn, op.Key, ttl)
	case "renew":
		err = c.renew(ctx, s.conn, op.Key, ttl)
	case "unlock":
		err = c.unlock(ctx, s.conn, op.Key)
	case "lead":
		r["period"] = c.pollCampaign(s, op)
	case "begin":
		r["values"], err = c.begin(ctx, s.conn, op.Keys)
		s.inTransaction = err == nil
	case "commit":
		err = c.commit(ctx, s.conn, op.Writes)
		s.inTransaction = err != nil
	case "call":
		r["result"], err = c.call(ctx, s.conn, op.Key, op.Args)
		if text, ok := r["result"].([]byte); ok {
			r["result"] = string(text)
		}
	}
	delete(s.receipts, op.Receipt)
	return r, err
}

// takeMessage performs a take, adds the fields of its response to r, and keeps the receipt.
func (c client) takeMessage(ctx context.Context, s *session, op operation, r fields) error {
	value, taken, err := c.take(ctx, s.conn, op.Key, time.Duration(op.TTLMS)*time.Millisecond)
	found := value != "" // no workload enqueues an empty value
	r["read"], r["found"] = value, found
	if found {
		r["receipt"] = fmt.Sprint(op.ID)
		s.receipts[fmt.Sprint(op.ID)] = taken
	}
	return err
}
