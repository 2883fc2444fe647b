package raft_test

import (
	"fmt"
	"log"

	"ordeal/internal/kv/engine/simdisk"
	"ordeal/raft"
)

// This example runs a group with a single voter: it elects itself, commits a proposal and returns
// the entry for application.
func Example() {
	disk := simdisk.New()
	eng, err := disk.Open()
	if err != nil {
		log.Fatal(err)
	}
	start := raft.ID{Index: raft.InitialIndex, Term: raft.InitialTerm}
	g, err := raft.Open(raft.Config{
		Region: 1, Peer: 1, ElectionTicks: 10, HeartbeatTicks: 1,
		Conf: &raft.ConfState{Voters: []uint64{1}}, Applied: start, Truncated: start,
	}, eng)
	if err != nil {
		log.Fatal(err)
	}

	handleReady := func() {
		for g.HasReady() {
			b := eng.NewBatch()
			rd := g.Ready(b)
			for _, e := range rd.Committed {
				fmt.Printf("apply %d: %q\n", e.GetIndex(), e.GetData())
				g.AppliedTo(raft.ID{Index: e.GetIndex(), Term: e.GetTerm()})
			}
			g.Applied(&rd)
			eng.Commit(b)
			// A real owner sends rd.Send now, and waits until the batch is durable before it
			// sends rd.Persisted.Send and calls Persisted.
			if rd.Persisted != nil {
				g.Persisted(rd.Persisted)
			}
		}
	}

	g.Campaign()
	handleReady()
	if err := g.Propose(1, []byte("hello")); err != nil {
		log.Fatal(err)
	}
	handleReady()
	if err := disk.Close(); err != nil {
		log.Fatal(err)
	}
	// Output:
	// apply 6: ""
	// apply 7: "hello"
}
