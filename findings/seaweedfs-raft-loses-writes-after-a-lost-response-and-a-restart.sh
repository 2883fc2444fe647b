#!/usr/bin/env bash
# github.com/seaweedfs/raft v1.2.4: one lost response makes a follower damage its log file. At its next
# restart, even a clean one, it silently drops all later entries, and the cluster can lose acknowledged writes.
#
# LogEntry.Encode returns the size of an entry without its header of 9 bytes. Log.appendEntries adds up
# these sizes, so in a batch it records too small a file position for each entry but the first. If the
# leader repeats a part of the batch, Log.truncate cuts the file inside the preceding entry. The log in
# memory stays right. Log.open later takes the damage for a torn end, and deletes all that follows it.
#
# Here b catches up by one batch, and its response is lost. Then a and b commit three writes, b restarts,
# and b and c go on without a. The control loses no response.
#
# Seen:
#   lost response false: acknowledged [first second third x y z]; b restarts with 8 of 8 entries; finally [first second third x y z last]
#   lost response true: acknowledged [first second third x y z]; b restarts with 5 of 8 entries; finally [first second third last]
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
	loseResponse     atomic.Bool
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
	response := c.member(to.Name).AppendEntries(r)
	if c.loseResponse.Swap(false) {
		return nil
	}
	return response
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

// round reports whether the acknowledged writes survive.
func round(lose bool) bool {
	c := found()
	a := c.member("a")
	c.cut.Store("b", true)
	c.write("second", "a")
	c.write("third", "a")
	c.cut.Store("c", true)
	time.Sleep(100 * time.Millisecond) // requests that are under way end

	// The batch for b has two committed entries, and one that is not committed yet.
	entries := len(a.LogEntries())
	go a.Do(&add{"x"})
	await(func() bool { return len(a.LogEntries()) > entries })
	c.loseResponse.Store(lose)
	c.cut.Delete("b")
	c.write("y", "a")
	acknowledged := c.write("z", "a")
	c.settle("a", "b")

	c.cut.Store("a", true)
	before := len(c.member("b").LogEntries())
	c.member("b").Stop()
	c.start("b")
	after := len(c.member("b").LogEntries())
	c.cut.Delete("c")
	final := c.write("last", "b", "c")
	fmt.Printf("lost response %v: acknowledged %v; b restarts with %d of %d entries; finally %v\n",
		lose, acknowledged, after, before, final)
	return slices.Contains(final, "z")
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
