#!/usr/bin/env bash
# github.com/seaweedfs/raft v1.2.4: a member that compacts its log and then replaces an uncommitted entry
# damages its log file. At its next restart, even a clean one, it silently drops all later entries, and the
# cluster can lose acknowledged writes.
#
# Log.compact copies the remaining entries to a new file, but takes the position of each from the old
# file, so all of them get the old file's size. Log.truncate then extends the new file with zeros instead
# of shortening it, and later entries follow the zeros. Log.open takes the zeros for a torn end, and
# deletes all that follows them. The entry that was to be replaced is back.
#
# Here the leader a is cut off with one uncommitted entry, and takes a snapshot. It rejoins, and commits
# three writes with its successor. Then it restarts, and goes on with the third member. The control
# takes no snapshot.
#
# Seen:
#   snapshot false: acknowledged [second x y z], finally [second x y z last]
#   snapshot true: acknowledged [second x y z], finally [second last]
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

// round reports whether the acknowledged writes survive.
func round(snapshot bool) bool {
	const filler = 250 // a compaction keeps 200 entries
	c := found()
	a := c.member("a")
	for range filler - 1 {
		c.write("filler", "a")
	}
	c.settle(names...)
	c.cut.Store("a", true)
	time.Sleep(100 * time.Millisecond) // requests that are under way end
	entries := len(a.LogEntries())
	go a.Do(&add{"uncommitted"})
	await(func() bool { return len(a.LogEntries()) > entries })
	if snapshot {
		check(a.TakeSnapshot())
	}

	c.write("second", "b", "c")
	leader, third := "b", "c"
	if c.member("c").State() == raft.Leader {
		leader, third = "c", "b"
	}
	c.cut.Delete("a")
	c.settle(names...)
	c.cut.Store(third, true)
	c.write("x", leader)
	c.write("y", leader)
	acknowledged := c.write("z", leader)
	c.settle(leader, "a")

	c.cut.Store(leader, true)
	a.Stop()
	c.start("a")
	c.cut.Delete(third)
	final := c.write("last", "a", third)
	fmt.Printf("snapshot %v: acknowledged %v, finally %v\n", snapshot, acknowledged[filler:], final[filler:])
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
