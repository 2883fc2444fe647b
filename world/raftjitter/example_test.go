package raftjitter_test

import (
	"fmt"
	"io"
	"log"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"

	"ordeal/world/raftjitter"
)

const electionTicks = 10

// newNode returns one of three voters. It never receives a message.
func newNode(id uint64) *raft.RawNode {
	storage := raft.NewMemoryStorage()
	err := storage.ApplySnapshot(&raftpb.Snapshot{Metadata: &raftpb.SnapshotMetadata{
		Index: new(uint64(1)), Term: new(uint64(1)), ConfState: &raftpb.ConfState{Voters: []uint64{1, 2, 3}},
	}})
	if err != nil {
		panic(err)
	}
	node, err := raft.NewRawNode(&raft.Config{
		ID: id, ElectionTick: electionTicks, HeartbeatTick: 1, Storage: storage,
		MaxSizePerMsg: 1 << 20, MaxInflightMsgs: 16, Logger: &raft.DefaultLogger{Logger: log.New(io.Discard, "", 0)},
	})
	if err != nil {
		panic(err)
	}
	return node
}

// A node campaigns after the same number of ticks in every run of a seed.
func ExampleSet() {
	const seed = 7 // an actor takes this from world.Env.Rand when it boots
	setTimeout := func(node *raft.RawNode) {
		status := node.BasicStatus()
		jitter := raftjitter.Hash(seed, status.ID, status.GetTerm()) % electionTicks
		raftjitter.Set(node, electionTicks+int(jitter))
	}
	for id := uint64(1); id <= 3; id++ {
		node := newNode(id)
		setTimeout(node)
		ticks := 0
		for node.BasicStatus().RaftState == raft.StateFollower {
			node.Tick()
			setTimeout(node)
			ticks++
		}
		fmt.Printf("node %d campaigns after %d ticks\n", id, ticks)
	}
	// Output:
	// node 1 campaigns after 14 ticks
	// node 2 campaigns after 16 ticks
	// node 3 campaigns after 16 ticks
}
