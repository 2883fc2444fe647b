// This file reads the operations of `ordeal test`, and chooses their nodes. It needs no changes.

package main

import (
	"context"
	"encoding/json"
	"errors"
	"log"
	"net"
	"os"
	"reflect"
	"strings"
	"sync/atomic"
	"time"
)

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

// postpone makes later operations try a node last, unless it is the client's own. Otherwise a node that does
// not respond would use up the time of each of them.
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
	return p.performOnNodes(ctx, op)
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

// pollCampaign starts a campaign unless one is running, or ends it if op says so. It returns the current period.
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
