#!/usr/bin/env bash
# github.com/seaweedfs/raft v1.2.4: a follower installs an old snapshot from a deposed leader over newer
# state. It keeps its commit index, so it never applies the writes in between again, and stays wrong.
#
# The two requests that transfer a snapshot carry no term of the sender. processSnapshotRequest refuses a
# snapshot only if the log still has its last entry, which is not so after a compaction or an earlier
# snapshot. Neither it nor processSnapshotRecoveryRequest compares the snapshot with the commit index.
#
# Here c is down while a and b take snapshots. The offer of a to c is slow. Meanwhile b replaces a, sends
# its own snapshot to c, and commits three writes with c. In the control, the offer of a never arrives.
#
# Seen:
#   late snapshot false: at commit index 257, b has [x y z last] and c has [x y z last]
#   late snapshot true: at commit index 257, b has [x y z last] and c has [last]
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
	dir                       string
	timeout                   time.Duration
	members, cut              sync.Map
	offered, arrive, answered atomic.Bool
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

func (c *cluster) SendSnapshotRequest(from raft.Server, to *raft.Peer, r *raft.SnapshotRequest) *raft.SnapshotResponse {
	if from.Name() == "a" && !c.offered.Swap(true) {
		await(c.arrive.Load)
		response := c.member(to.Name).RequestSnapshot(r)
		c.answered.Store(!response.Success)
		return response
	}
	if !c.connected(from, to) {
		return nil
	}
	return c.member(to.Name).RequestSnapshot(r)
}

func (c *cluster) SendSnapshotRecoveryRequest(from raft.Server, to *raft.Peer, r *raft.SnapshotRecoveryRequest) *raft.SnapshotRecoveryResponse {
	defer c.answered.Store(from.Name() == "a")
	return c.member(to.Name).SnapshotRecoveryRequest(r)
}

// round reports whether b and c end up with the same state.
func round(arrives bool) bool {
	const filler = 250 // a compaction keeps 200 entries
	c := found()
	c.member("c").Stop()
	for range filler - 1 {
		c.write("filler", "a")
	}
	c.settle("a", "b")
	check(c.member("a").TakeSnapshot())
	check(c.member("b").TakeSnapshot())
	await(c.offered.Load)

	c.cut.Store("a", true)
	c.timeout = time.Minute // c leaves the election to b
	c.start("c")
	for _, value := range []string{"x", "y", "z"} {
		c.write(value, "b")
	}
	c.settle("b", "c")
	if arrives {
		c.arrive.Store(true)
		await(c.answered.Load)
	}
	want := c.write("last", "b")[filler:]
	c.settle("b", "c")
	got := c.member("c").StateMachine().(*list).Values[filler:]
	fmt.Printf("late snapshot %v: at commit index %d, b has %v and c has %v\n", arrives, c.member("c").CommitIndex(), want, got)
	return slices.Equal(got, want)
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
