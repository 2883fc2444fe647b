// This file is the part of a client for `ordeal test` that needs no changes. It compiles with any
// version of Go in go.mod.

package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"os"
	"reflect"
	"strings"
	"sync"
	"time"
)

var (
	// errRejected means that a request had no effect and never will. The next node is tried.
	errRejected = errors.New("rejected")
	// errCompacted means that the server no longer has the next change of a watch.
	errCompacted = errors.New("compacted")
)

// client holds connect, and any of the groups of functions that follow it. Each group enables a
// workload. Queues, streams and locks must be created on first use.
type client struct {
	connect func(ctx context.Context, addr string) (conn, error)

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

	// begin starts a transaction, which must outlive ctx. It returns the values of the keys, with
	// nil for an absent key. Transactions also need get.
	begin func(ctx context.Context, c conn, keys []string) ([]*string, error)
	// commit returns errRejected for a conflict. writes may be empty.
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

// operation is one request from Ordeal.
type operation struct {
	ID        int
	Kind      string
	Key       string
	Value     string
	Expect    *string
	Receipt   string
	After     int64
	Limit     int
	Keys      []string
	Args      []string
	Writes    map[string]string
	Probe     bool
	TTLMS     int64 `json:"ttl_ms"`
	TimeoutMS int64 `json:"timeout_ms"`
}

// fields is a response to Ordeal.
type fields = map[string]interface{}

// session is the connection to one node, and the state that ends with it.
type session struct {
	conn conn
	// receipts holds the client's receipts, by those that Ordeal was given.
	receipts map[string]receipt
	// inTransaction is set from a begin until its commit has succeeded.
	inTransaction bool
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

// open connects to a node.
func (c client) open(ctx context.Context, addr string) (*session, error) {
	// Many libraries connect lazily, and then hide whether a request was sent.
	probe, err := new(net.Dialer).DialContext(ctx, "tcp", addr)
	if err != nil {
		return nil, err
	}
	probe.Close()
	connection, err := c.connect(ctx, addr)
	if err != nil {
		return nil, err
	}
	return &session{conn: connection, receipts: map[string]receipt{}}, nil
}

// dispatch calls the function of an operation, and returns the fields of a successful response.
func (c client) dispatch(ctx context.Context, s *session, op operation) (r fields, err error) {
	r = fields{"outcome": "ok"}
	ttl := time.Duration(op.TTLMS) * time.Millisecond
	var records []record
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
	case "enqueue":
		err = c.enqueue(ctx, s.conn, op.Key, op.Value)
	case "take":
		var taken receipt
		r["read"], taken, err = c.take(ctx, s.conn, op.Key, ttl)
		found := r["read"] != "" // no workload enqueues an empty value
		r["found"] = found
		if found {
			r["receipt"] = fmt.Sprint(op.ID)
			s.receipts[fmt.Sprint(op.ID)] = taken
		}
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

// perform tries the nodes in order until one does not reject the operation, and returns the
// response. sessions has an element for each address, which is nil without a connection.
func (c client) perform(addrs []string, sessions []*session, op operation) fields {
	deadline := time.Now().Add(time.Duration(op.TimeoutMS) * time.Millisecond)
	ctx, cancel := context.WithDeadline(context.Background(), deadline)
	defer cancel()
	if op.Kind == "call" {
		addrs = addrs[:1]
	}
	err := errors.New("its connection has been closed")
	for i, addr := range addrs {
		if !sessions[i].accepts(op) || ctx.Err() != nil {
			continue
		}
		if sessions[i] == nil {
			sessions[i], err = c.open(ctx, addr)
			if err != nil && op.Probe && i == 0 {
				break
			} else if err != nil {
				continue
			}
		}

		timer := time.AfterFunc(time.Until(deadline), sessions[i].close)
		var response fields
		response, err = c.dispatch(ctx, sessions[i], op)
		inTime := timer.Stop()
		rejected := errors.Is(err, errRejected)
		if !inTime || (err != nil && !rejected) {
			sessions[i].close() // a late reply must not be taken for that of the next operation
			sessions[i] = nil
		}
		if err == nil {
			response["redirected"] = i > 0
			return response
		}
		if !rejected {
			return fields{"outcome": "unknown", "err": err.Error(), "compacted": errors.Is(err, errCompacted)}
		}
	}
	return fields{"outcome": "failed", "err": err.Error()}
}

// operations returns the names of the functions that are set, apart from connect.
func (c client) operations() []string {
	names := []string{}
	functions := reflect.ValueOf(c)
	for i := 1; i < functions.NumField(); i++ {
		if !functions.Field(i).IsNil() {
			names = append(names, functions.Type().Field(i).Name)
		}
	}
	return names
}

// serve performs operations until stdin ends. The program's argument lists the nodes, its own
// first.
func serve(c client) {
	addrs := strings.Split(strings.Trim(os.Args[1], ","), ",")
	sessions := make([]*session, len(addrs))
	in := json.NewDecoder(os.Stdin)
	out := json.NewEncoder(os.Stdout)
	os.Stdout = os.Stderr // printing writes logs
	respond := func(response fields) {
		if err := out.Encode(response); err != nil {
			panic(err)
		}
	}

	respond(fields{"operations": c.operations()})
	for in.More() {
		var op operation
		if err := in.Decode(&op); err != nil {
			panic(err)
		}
		for i, s := range sessions {
			if s != nil && s.inTransaction && op.Kind != "commit" {
				s.close() // rolls back
				sessions[i] = nil
			}
		}
		response := c.perform(addrs, sessions, op)
		response["id"] = op.ID
		respond(response)
	}
}
