// This file is the part of a client for `ordeal test` that needs no changes. It compiles with any
// version of Go in go.mod.

package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log"
	"net"
	"os"
	"reflect"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

var (
	// errRejected means that a request had no effect and never will. The next node is tried.
	errRejected = errors.New("rejected")
	// errCompacted means that the server no longer has the next change of a watch.
	errCompacted = errors.New("compacted")
)

// redirect is like errRejected, but names the node to try next, as in redirect("10.0.0.2:8080").
// That may be the same node, or one that the program's argument does not list.
type redirect string

func (r redirect) Error() string        { return "redirected to " + string(r) }
func (r redirect) Is(target error) bool { return target == errRejected }

// client holds connect or connectCluster, and any of the groups of functions that follow them. Each
// group enables a workload. Queues, streams and locks must be created on first use.
type client struct {
	// connect connects to one node. The connection is closed after an error and at a timeout.
	connect func(ctx context.Context, addr string) (conn, error)
	// connectCluster is for a library that finds the right node and reconnects by itself. Its
	// result is never closed, so that the test covers the library's state after errors. It must
	// outlive ctx, and its calls must end with their contexts.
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
	// concurrent performs one command, while other goroutines do the same with c. It also needs
	// get.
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

	// lead is for a library that renews a lock or a leadership by itself. It campaigns with a lease
	// of ttl, calls started once it leads, and calls ended as soon as an application would have to
	// stop acting as the leader. It should return then, or give up its leadership and return once
	// ctx is done. It runs in the background, and is called again afterward.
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

// sendCommands performs a pipeline or concurrent calls, and returns the responses as encodeResults
// does.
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

// The rest of this file reads the operations of `ordeal test`, and chooses their nodes.

const (
	// redirectsMax bounds the redirects that one operation follows.
	redirectsMax = 16
	// redirectPause precedes each further attempt at a node that has rejected the operation.
	redirectPause = 20 * time.Millisecond
)

// checkReachable returns an error unless a node accepts connections.
func checkReachable(ctx context.Context, addr string) error {
	probe, err := new(net.Dialer).DialContext(ctx, "tcp", addr)
	if err != nil {
		return err
	}
	return probe.Close()
}

// program is the state of the process.
type program struct {
	client
	// addrs lists the nodes, the client's own first. Redirects may add more.
	addrs []string
	// sessions holds the open connections to single nodes, by address.
	sessions map[string]*session
	// cluster is nil until connectCluster has succeeded.
	cluster *session
}

// performInCluster performs an operation with connectCluster, and returns the response.
func (p *program) performInCluster(ctx context.Context, op operation) fields {
	if op.Probe {
		if err := checkReachable(ctx, p.addrs[0]); err != nil {
			return fields{"outcome": "failed", "err": err.Error()}
		}
	}
	if p.cluster == nil {
		connection, err := p.connectCluster(ctx, p.addrs)
		if err != nil {
			return fields{"outcome": "failed", "err": err.Error()}
		}
		p.cluster = &session{conn: connection, receipts: map[string]receipt{}}
	}
	if !p.cluster.accepts(op) {
		return fields{"outcome": "failed", "err": "its receipt or transaction has been used"}
	}
	if p.cluster.inTransaction && op.Kind != "commit" {
		_ = p.commit(ctx, p.cluster.conn, nil) // ends the abandoned transaction without an effect
		p.cluster.inTransaction = false
	}
	response, err := p.dispatch(ctx, p.cluster, op)
	p.cluster.inTransaction = p.cluster.inTransaction && op.Kind == "begin"
	if err != nil {
		return failure(err)
	}
	response["redirected"] = true // only the library knows the node
	return response
}

// open connects to a node, unless there is a connection.
func (p *program) open(ctx context.Context, addr string) error {
	if p.sessions[addr] != nil {
		return nil
	}
	// Many libraries connect lazily, and then hide whether a request was sent.
	if err := checkReachable(ctx, addr); err != nil {
		return err
	}
	connection, err := p.connect(ctx, addr)
	if err == nil {
		p.sessions[addr] = &session{conn: connection, receipts: map[string]receipt{}}
	}
	return err
}

// attempt performs an operation on the open connection to a node.
func (p *program) attempt(ctx context.Context, addr string, op operation) (fields, error) {
	s := p.sessions[addr]
	deadline, _ := ctx.Deadline()
	timer := time.AfterFunc(time.Until(deadline), s.close)
	response, err := p.dispatch(ctx, s, op)
	inTime := timer.Stop()
	if !inTime || s.broken || (err != nil && !errors.Is(err, errRejected)) {
		s.close() // a late reply must not be taken for that of the next operation
		delete(p.sessions, addr)
	}
	return response, err
}

// follow returns the nodes that are left to try after a redirect to addr.
func (p *program) follow(addr string, left []string) []string {
	known := false
	for _, a := range p.addrs {
		known = known || a == addr
	}
	if !known {
		p.addrs = append(p.addrs, addr) // a later commit or ack must find the connection
	}
	return append([]string{addr}, left...)
}

// postpone makes later operations try a node last, unless it is the client's own. Otherwise a node
// that does not respond would use up the time of each of them.
func (p *program) postpone(addr string) {
	if addr == p.addrs[0] {
		return
	}
	var others []string
	for _, a := range p.addrs {
		if a != addr {
			others = append(others, a)
		}
	}
	p.addrs = append(others, addr)
}

// performOnNodes tries the nodes until one does not reject the operation, and returns the response.
func (p *program) performOnNodes(ctx context.Context, op operation) fields {
	for _, addr := range p.addrs {
		if s := p.sessions[addr]; s != nil && s.inTransaction && op.Kind != "commit" {
			s.close() // rolls back
			delete(p.sessions, addr)
		}
	}
	left, redirects := p.addrs, redirectsMax
	if op.Kind == "call" {
		left, redirects = left[:1], 0
	}
	var reasons []string
	tried := map[string]bool{}
	for len(left) > 0 && ctx.Err() == nil {
		addr := left[0]
		left = left[1:]
		if !p.sessions[addr].accepts(op) {
			continue
		}
		if tried[addr] {
			time.Sleep(redirectPause)
		}
		tried[addr] = true
		if err := p.open(ctx, addr); err != nil {
			reasons = append(reasons, err.Error())
			p.postpone(addr)
			if op.Probe && addr == p.addrs[0] {
				break
			}
			continue
		}

		response, err := p.attempt(ctx, addr, op)
		if err == nil {
			response["redirected"] = addr != p.addrs[0]
			response["receiver"] = addr
			return response
		} else if !errors.Is(err, errRejected) {
			p.postpone(addr)
			return failure(err)
		}
		reasons = append(reasons, addr+": "+err.Error())
		var next redirect
		if errors.As(err, &next) && redirects > 0 && op.Kind != "commit" {
			redirects--
			left = p.follow(string(next), left)
		}
	}
	if reasons == nil {
		reasons = []string{"its connection has been closed"}
	}
	return fields{"outcome": "failed", "err": strings.Join(reasons, "; ")}
}

// perform returns the response to an operation.
func (p *program) perform(op operation) fields {
	ctx, cancel := context.WithTimeout(context.Background(), time.Duration(op.TimeoutMS)*time.Millisecond)
	defer cancel()
	if p.connectCluster != nil {
		return p.performInCluster(ctx, op)
	}
	response := p.performOnNodes(ctx, op)
	response["asked"] = p.addrs[0]
	return response
}

// campaign is one call of client.lead.
type campaign struct {
	// ctx is canceled when the client resigns. It then no longer counts as the leader.
	ctx    context.Context
	cancel context.CancelFunc
	// done is closed once the call has returned.
	done chan struct{}
	// period is the number of the current period of leadership, or 0. It is accessed atomically.
	period *int64
}

// periods counts the periods of leadership of this process. It is accessed atomically.
var periods int64

// campaigns holds the latest campaign for each leadership, through whichever node it has started.
var campaigns = map[string]*campaign{}

// pollCampaign starts a campaign unless one is running, or ends it if op says so. It returns the
// current period.
func (c client) pollCampaign(s *session, op operation) int64 {
	if running := campaigns[op.Key]; running != nil {
		if op.Resign {
			running.cancel()
		}
		select {
		case <-running.done:
		default:
			if running.ctx.Err() != nil {
				return 0
			}
			return atomic.LoadInt64(running.period)
		}
	}
	if op.Resign {
		return 0
	}

	ctx, cancel := context.WithCancel(context.Background())
	next := &campaign{ctx: ctx, cancel: cancel, done: make(chan struct{}), period: new(int64)}
	campaigns[op.Key] = next
	started := func() { atomic.StoreInt64(next.period, atomic.AddInt64(&periods, 1)) }
	ended := func() { atomic.StoreInt64(next.period, 0) }
	go func() {
		defer close(next.done)
		defer cancel()
		if err := c.lead(ctx, s.conn, op.Key, time.Duration(op.TTLMS)*time.Millisecond, started, ended); err != nil {
			log.Printf("campaign for %s: %v", op.Key, err)
		}
	}()
	return 0
}

// operations returns the names of the functions that are set, apart from those that connect.
func (c client) operations() []string {
	names := []string{}
	functions := reflect.ValueOf(c)
	for i := 0; i < functions.NumField(); i++ {
		name := functions.Type().Field(i).Name
		if !functions.Field(i).IsNil() && !strings.HasPrefix(name, "connect") {
			names = append(names, name)
		}
	}
	return names
}

// serve performs operations until stdin ends. The program's argument lists the nodes, its own
// first.
func serve(c client) {
	if (c.connect == nil) == (c.connectCluster == nil) {
		panic("set either connect or connectCluster")
	}
	addrs := strings.Split(strings.Trim(os.Args[1], ","), ",")
	p := &program{client: c, addrs: addrs, sessions: map[string]*session{}}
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
		response := p.perform(op)
		response["id"] = op.ID
		respond(response)
	}
}
