#!/usr/bin/env bash
# go.etcd.io/raft/v3 v3.7.0: a leader transfer right after a conf change fails, and blocks writes for an
# election timeout, although every member is healthy and no message is lost.
#
# The leader sends MsgTimeoutNow as soon as the target has its whole log. The target drops that message if
# it has committed a conf change but not yet applied it, as when both messages arrive before its next
# Ready. The leader does not repeat the message, and drops all proposals until the transfer times out.
#
# An application can step the message again after it has applied the conf change.
#
# Seen:
#   target applies before the request arrives: member 2 leads, proposals were dropped for 0 ticks
#   target applies after the request arrives: member 1 leads, proposals were dropped for 10 ticks
# The exit code is 0 as long as that is the output.
set -euo pipefail
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work"
cat >go.mod <<'MOD'
module finding

go 1.25

require go.etcd.io/raft/v3 v3.7.0
MOD
cat >main.go <<'GO'
package main

import (
	"fmt"
	"io"
	"log"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"
)

const electionTicks = 10

type member struct {
	*raft.RawNode
	storage *raft.MemoryStorage
	// late makes the member postpone each Ready that has committed entries.
	late bool
}

type group map[uint64]*member

func must(err error) {
	if err != nil {
		panic(err)
	}
}

// run handles the work of all members, and delivers each message at once.
func (g group) run() {
	for progress := true; progress; {
		progress = false
		for id := uint64(1); id <= 3; id++ {
			m := g[id]
			status := m.BasicStatus()
			if !m.HasReady() || (m.late && status.GetCommit() > status.Applied) {
				continue
			}
			progress = true
			ready := m.Ready()
			must(m.storage.Append(ready.Entries))
			for _, entry := range ready.CommittedEntries {
				if entry.GetType() == raftpb.EntryConfChange {
					change := &raftpb.ConfChange{}
					must(proto.Unmarshal(entry.GetData(), change))
					m.ApplyConfChange(change)
				}
			}
			for _, message := range ready.Messages {
				_ = g[message.GetTo()].Step(message) // fails only for a removed sender
			}
			m.Advance(ready)
		}
	}
}

// transfer removes member 3, and then transfers the leadership from member 1 to member 2.
func transfer(late bool) string {
	g := group{}
	for id := uint64(1); id <= 3; id++ {
		storage := raft.NewMemoryStorage()
		node, err := raft.NewRawNode(&raft.Config{
			ID: id, Storage: storage, ElectionTick: electionTicks, HeartbeatTick: 1,
			MaxSizePerMsg: 1 << 20, MaxInflightMsgs: 256,
			Logger: &raft.DefaultLogger{Logger: log.New(io.Discard, "", 0)},
		})
		must(err)
		must(node.Bootstrap([]raft.Peer{{ID: 1}, {ID: 2}, {ID: 3}}))
		g[id] = &member{RawNode: node, storage: storage}
	}
	g.run()
	must(g[1].Campaign())
	g.run()

	g[2].late = late
	must(g[1].ProposeConfChange(&raftpb.ConfChange{
		Type: raftpb.ConfChangeRemoveNode.Enum(), NodeId: proto.Uint64(3),
	}))
	g.run()
	g[1].TransferLeader(2)
	g.run()
	g[2].late = false
	g.run()

	leader := g[2].BasicStatus().Lead
	ticks := 0
	for ; g[leader].Propose([]byte("value")) != nil && ticks < 10*electionTicks; ticks++ {
		g[1].Tick()
		g[2].Tick()
		g.run()
	}
	return fmt.Sprintf("member %d leads, proposals were dropped for %d ticks", g[2].BasicStatus().Lead, ticks)
}

func main() {
	fmt.Println("target applies before the request arrives:", transfer(false))
	fmt.Println("target applies after the request arrives:", transfer(true))
}
GO
go mod tidy >/dev/null 2>&1
go run . | tee output
diff - output <<'SEEN'
target applies before the request arrives: member 2 leads, proposals were dropped for 0 ticks
target applies after the request arrives: member 1 leads, proposals were dropped for 10 ticks
SEEN
