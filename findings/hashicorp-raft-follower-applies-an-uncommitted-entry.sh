#!/usr/bin/env bash
# github.com/hashicorp/raft v1.7.2: a follower applies an entry that was never committed, so its state
# machine differs from the others', although all logs end up equal.
#
# A follower advances its commit index to the smaller of the leader's commit index and its own last
# index. Raft allows only the last index that the request has matched. The difference matters if a
# request ends before the commit index that it carries. replicateTo sends such requests: it is given
# the last index before it backs off from an unreachable follower, and reads the commit index afterward.
#
# Here a deposed leader has one uncommitted entry. Its successor's first write to the log is slow, and
# the partition heals when that write ends. No message is altered or reordered.
#
# Seen:
#   the old leader has applied [first uncommitted last], the new leader [first last]
# Exit code 0 as long as that happens, 1 if it does not within 5 rounds.
set -euo pipefail
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work"
cat >go.mod <<'MOD'
module finding

go 1.25

require github.com/hashicorp/raft v1.7.2
MOD
cat >main.go <<'GO'
package main

import (
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

const rounds = 5

// slowLog takes a second to store the first entry of its own node's term.
type slowLog struct {
	*raft.InmemStore
	leads chan bool
}

func (l slowLog) StoreLogs(entries []*raft.Log) error {
	select {
	case leads := <-l.leads:
		if leads {
			time.Sleep(time.Second)
		}
	default:
	}
	return l.InmemStore.StoreLogs(entries)
}

// node is a member whose state is the list of the commands that it has applied.
type node struct {
	raft      *raft.Raft
	transport *raft.InmemTransport
	mu        sync.Mutex
	commands  []string
}

func (n *node) Apply(entry *raft.Log) any {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.commands = append(n.commands, string(entry.Data))
	return nil
}

func (n *node) Snapshot() (raft.FSMSnapshot, error) { return nil, errors.ErrUnsupported }
func (n *node) Restore(io.ReadCloser) error         { return errors.ErrUnsupported }

// await returns the node's state once it has applied a command.
func (n *node) await(command string) []string {
	for ; ; time.Sleep(time.Millisecond) {
		n.mu.Lock()
		commands := slices.Clone(n.commands)
		n.mu.Unlock()
		if slices.Contains(commands, command) {
			return commands
		}
	}
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func start() (nodes []*node) {
	var members raft.Configuration
	for _, id := range []raft.ServerID{"a", "b", "c"} {
		address, transport := raft.NewInmemTransport(raft.ServerAddress(id))
		members.Servers = append(members.Servers, raft.Server{ID: id, Address: address})
		log := slowLog{InmemStore: raft.NewInmemStore(), leads: make(chan bool, 10)}
		config := raft.DefaultConfig()
		config.LocalID = id
		config.LogOutput = io.Discard
		config.NotifyCh = log.leads
		n := &node{transport: transport}
		var err error
		n.raft, err = raft.NewRaft(config, n, log, log, raft.NewInmemSnapshotStore(), transport)
		check(err)
		nodes = append(nodes, n)
	}
	connect(nodes)
	check(nodes[0].raft.BootstrapCluster(members).Error())
	return nodes
}

func connect(nodes []*node) {
	for _, from := range nodes {
		for _, to := range nodes {
			from.transport.Connect(to.transport.LocalAddr(), to.transport)
		}
	}
}

// leader returns the first node that commits a barrier.
func leader(nodes []*node) *node {
	for ; ; time.Sleep(time.Millisecond) {
		for _, n := range nodes {
			if n.raft.Barrier(0).Error() == nil {
				return n
			}
		}
	}
}

// round reports whether two state machines have diverged.
func round() bool {
	nodes := start()
	old := leader(nodes)
	check(old.raft.Apply([]byte("first"), 0).Error())
	for _, n := range nodes {
		defer n.raft.Shutdown()
		n.await("first")
		n.transport.Disconnect(old.transport.LocalAddr())
	}
	old.transport.DisconnectAll()
	time.Sleep(200 * time.Millisecond) // the pipelines notice the partition
	if old.raft.Apply([]byte("uncommitted"), 0).Error() == nil {
		return false
	}

	successor := leader(nodes)
	connect(nodes)
	check(successor.raft.Apply([]byte("last"), 0).Error())
	got, want := old.await("last"), successor.await("last")
	fmt.Printf("the old leader has applied %v, the new leader %v\n", got, want)
	return !slices.Equal(got, want)
}

func main() {
	for range rounds {
		if round() {
			return
		}
	}
	os.Exit(1)
}
GO
go mod tidy >/dev/null 2>&1
go run .
