#!/usr/bin/env bash
# github.com/seaweedfs/raft v1.2.4: a member that starts with a half-written last entry, as a crash can leave
# it, damages its log file. At its next restart, even a clean one, it silently drops all later entries.
#
# Log.open reads up to the end of the file. If the last entry lacks a part of its body, it truncates the
# file, but does not move its offset back, so later entries follow a hole of zeros. If the entry has only its
# header, Log.open takes the io.EOF for a clean end, and later entries follow that header. Either way, the
# next Log.open takes the damage for a torn end, and deletes all that follows it.
#
# Here the only member of a cluster stops, and its log gets the first bytes of an entry that was never
# acknowledged. It starts, commits three writes, and restarts. The control has no torn entry.
#
# An open pull request to goraft, from which this library is forked, has a title that describes the missing
# seek: https://github.com/goraft/raft/pull/225
#
# Seen:
#   torn entry of 0 bytes: acknowledged [first x y z], finally [first x y z last]
#   torn entry of 9 bytes: acknowledged [first x y z], finally [first last]
#   torn entry of 15 bytes: acknowledged [first x y z], finally [first last]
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
func round(torn int64) string {
	dir, err := os.MkdirTemp(".", "member")
	check(err)
	s := start(dir)
	for len(s.LogEntries()) < 2 { // the join and a no-op
		time.Sleep(5 * time.Millisecond)
	}
	write(s, "first")
	s.Stop()

	// This leaves the file as a crash during the next append would.
	before, err := os.Stat(s.LogPath())
	check(err)
	s = start(dir)
	for len(s.LogEntries()) < 4 { // the join, a no-op, "first", and the no-op of the new term
		time.Sleep(5 * time.Millisecond)
	}
	s.Stop()
	check(os.Truncate(s.LogPath(), before.Size()+torn))

	s = start(dir)
	acknowledged := write(s, "x", "y", "z")
	s.Stop()
	s = start(dir)
	defer s.Stop()
	final := write(s, "last")
	fmt.Printf("torn entry of %d bytes: acknowledged %v, finally %v\n", torn, acknowledged, final)
	return fmt.Sprint(final)
}

func main() {
	raft.RegisterCommand(&add{})
	if round(0) != "[first x y z last]" || round(9) != "[first last]" || round(15) != "[first last]" {
		os.Exit(1)
	}
}
GO
go mod init finding 2>/dev/null
go get github.com/seaweedfs/raft@v1.2.4 2>/dev/null
go build -mod=mod -o finding .
timeout 120 ./finding
