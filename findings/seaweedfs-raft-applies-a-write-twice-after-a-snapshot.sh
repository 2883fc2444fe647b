#!/usr/bin/env bash
# github.com/seaweedfs/raft v1.2.4: a write that commits while a snapshot begins is applied twice by a member
# that later loads that snapshot.
#
# TakeSnapshot reads the commit index, and then calls StateMachine.Save, while the event loop keeps applying
# entries; a comment in that function mentions the missing lock. The snapshot can thus contain entries beyond its
# index, which are applied again on top of it. The library's automatic snapshots take the same path. A lock in
# the state machine does not help, and Save is not told the index.
#
# Here x commits just before Save gets the state machine's lock, and then the only member restarts cleanly. In
# the control, x commits after the snapshot.
#
# Seen:
#   write during the snapshot false: acknowledged [first x], finally [first x last]
#   write during the snapshot true: acknowledged [first x], finally [first x x last]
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

// list is the state machine: the values of all applied commands.
type list struct {
	sync.Mutex
	Values []string
	delay  func() // stands for a delay of the goroutine that calls Save
}

func (l *list) Save() ([]byte, error) {
	if l.delay != nil {
		l.delay()
	}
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

// start starts the only member of a cluster, and waits until it leads.
func start(dir string) raft.Server {
	check(os.MkdirAll(dir+"/snapshot", 0o700))
	s, err := raft.NewServer("a", dir, raft.NewGrpcTransporter(), &list{}, nil, "a")
	check(err)
	check(s.LoadSnapshot())
	check(s.Start())
	if s.IsLogEmpty() {
		_, err = s.Do(&raft.DefaultJoinCommand{Name: "a", ConnectionString: "a"})
		check(err)
	}
	for s.State() != raft.Leader {
		time.Sleep(5 * time.Millisecond)
	}
	return s
}

// write commits the values, and returns the list.
func write(s raft.Server, values ...string) (all []string) {
	for _, value := range values {
		result, err := s.Do(&add{value})
		check(err)
		all = result.([]string)
	}
	return all
}

func check(err error) {
	if err != nil {
		fmt.Println(err)
		os.Exit(2)
	}
}

// round returns the final list.
func round(during bool) string {
	dir, err := os.MkdirTemp(".", "member")
	check(err)
	s := start(dir)
	write(s, "first")
	var acknowledged []string
	client := func() { acknowledged = write(s, "x") }
	if during {
		s.StateMachine().(*list).delay = client
	}
	check(s.TakeSnapshot())
	if !during {
		client()
	}
	s.Stop()
	s = start(dir)
	defer s.Stop()
	final := write(s, "last")
	fmt.Printf("write during the snapshot %v: acknowledged %v, finally %v\n", during, acknowledged, final)
	return fmt.Sprint(final)
}

func main() {
	raft.RegisterCommand(&add{})
	if round(false) != "[first x last]" || round(true) != "[first x x last]" {
		os.Exit(1)
	}
}
GO
go mod init finding 2>/dev/null
go get github.com/seaweedfs/raft@v1.2.4 2>/dev/null
go build -mod=mod -o finding .
timeout 120 ./finding
