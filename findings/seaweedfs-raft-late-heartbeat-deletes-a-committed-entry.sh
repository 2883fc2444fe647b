#!/usr/bin/env bash
# github.com/seaweedfs/raft v1.2.4: a heartbeat that arrives late makes a follower delete an entry that it
# has acknowledged. If the leader then fails, the cluster loses an acknowledged write.
#
# processAppendEntriesRequest truncates the log after the request's previous index, whether or not the
# later entries conflict with the request. Raft allows that only for a conflict. A leader has one request
# to a follower under way at a time, but gives up on it after a timeout. The follower may still process
# it after later ones, since the gRPC server runs each call in its own goroutine and ignores its deadline.
#
# Here one heartbeat to b times out, and arrives after a and b have committed a write. Then b and c go on
# without a. No member restarts. In the control, that heartbeat never arrives.
#
# Seen:
#   late heartbeat false: acknowledged [first x], finally [first x last]
#   late heartbeat true: acknowledged [first x], finally [first last]
# Exit code 0 as long as that happens, 1 if it does not.
set -euo pipefail
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work"
cat >main.go <<'GO'
package main

import (
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/seaweedfs/raft"
)

var names = []string{"a", "b", "c"}

// list is the state machine: the values of all applied commands.
type list struct {
	sync.Mutex
	Values []string
}

func (l *list) Save() ([]byte, error) {
	l.Lock()
	defer l.Unlock()
	return json.Marshal(l)
}

func (l *list) Recovery(state []byte) error {
	l.Lock()
	defer l.Unlock()
	return json.Unmarshal(state, l)
}

// add appends a value, and returns the whole list.
type add struct{ Value string }

func (*add) CommandName() string { return "add" }

func (c *add) Apply(ctx raft.Context) (any, error) {
	l := ctx.Server().StateMachine().(*list)
	l.Lock()
	defer l.Unlock()
	l.Values = append(l.Values, c.Value)
	return slices.Clone(l.Values), nil
}

// cluster is three members in one process, and the transport between them.
type cluster struct {
	raft.Transporter // no snapshot is ever sent
	dir              string
	timeout          time.Duration
	members, cut     sync.Map
	delay            atomic.Bool
	late             atomic.Pointer[raft.AppendEntriesRequest]
}

func (c *cluster) member(name string) raft.Server {
	s, _ := c.members.Load(name)
	return s.(raft.Server)
}

func (c *cluster) connected(from raft.Server, to *raft.Peer) bool {
	_, first := c.cut.Load(from.Name())
	_, second := c.cut.Load(to.Name)
	return !first && !second
}

func (c *cluster) SendVoteRequest(from raft.Server, to *raft.Peer, r *raft.RequestVoteRequest) *raft.RequestVoteResponse {
	if !c.connected(from, to) {
		return nil
	}
	return c.member(to.Name).RequestVote(r)
}

func (c *cluster) SendAppendEntriesRequest(from raft.Server, to *raft.Peer, r *raft.AppendEntriesRequest) *raft.AppendEntriesResponse {
	if !c.connected(from, to) {
		return nil
	}
	if c.delay.Load() && to.Name == "b" {
		if c.late.CompareAndSwap(nil, r) {
			return nil // a timeout
		}
		if len(r.Entries) > 0 {
			defer c.cut.Store("a", true) // this is the last that b hears from a
		}
	}
	return c.member(to.Name).AppendEntries(r)
}

func (c *cluster) start(name string) {
	dir := c.dir + "/" + name
	check(os.MkdirAll(dir+"/snapshot", 0o700))
	s, err := raft.NewServer(name, dir, c, &list{}, nil, name)
	check(err)
	s.SetElectionTimeout(c.timeout)
	check(s.LoadSnapshot())
	check(s.Init())
	for _, peer := range names {
		check(s.AddPeer(peer, peer))
	}
	check(s.Start())
	c.members.Store(name, s)
}

// found starts a cluster whose leader is a.
func found() *cluster {
	dir, err := os.MkdirTemp(".", "cluster")
	check(err)
	c := &cluster{dir: dir, timeout: 2 * time.Second}
	for _, name := range names {
		c.start(name)
	}
	_, err = c.member("a").Do(&raft.DefaultJoinCommand{Name: "a", ConnectionString: "a"})
	check(err)
	c.write("first", "a")
	c.settle(names...)
	return c
}

// write commits a value through whichever of the members leads, and returns the list.
func (c *cluster) write(value string, members ...string) (values []string) {
	await(func() bool {
		for _, name := range members {
			if result, err := c.member(name).Do(&add{value}); err == nil {
				values = result.([]string)
				return true
			}
		}
		return false
	})
	return values
}

// settle waits until the members have the same commit index.
func (c *cluster) settle(members ...string) {
	await(func() bool {
		return !slices.ContainsFunc(members, func(name string) bool {
			return c.member(name).CommitIndex() != c.member(members[0]).CommitIndex()
		})
	})
}

func await(done func() bool) {
	for !done() {
		time.Sleep(5 * time.Millisecond)
	}
}

func check(err error) {
	if err != nil {
		fmt.Println(err)
		os.Exit(2)
	}
}

// round reports whether the acknowledged write survives.
func round(arrives bool) bool {
	c := found()
	c.cut.Store("c", true)
	time.Sleep(200 * time.Millisecond) // only heartbeats are left
	c.delay.Store(true)
	await(func() bool { return c.late.Load() != nil })
	acknowledged := c.write("x", "a")
	c.delay.Store(false)
	if arrives {
		c.member("b").AppendEntries(c.late.Load())
	}
	c.cut.Delete("c")
	final := c.write("last", "b", "c")
	fmt.Printf("late heartbeat %v: acknowledged %v, finally %v\n", arrives, acknowledged, final)
	return slices.Contains(final, "x")
}

func main() {
	raft.RegisterCommand(&add{})
	if !round(false) || round(true) {
		os.Exit(1)
	}
}
GO
go mod init finding 2>/dev/null
go get github.com/seaweedfs/raft@v1.2.4 2>/dev/null
go build -mod=mod -o finding .
timeout 120 ./finding
