package invariants

import (
	"testing"

	"ordeal/internal/kv/event"
	"ordeal/internal/kv/proto/kvrpcpb"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/pdpb"
	"ordeal/internal/kv/proto/wire"
	"ordeal/internal/phrase"
	"ordeal/system/mvcc"
)

// TestCommitAboveReads covers the invariant that a transaction commits above every timestamp at
// which its keys were read.
func TestCommitAboveReads(t *testing.T) {
	t.Parallel()
	key := []byte("k")
	read := func(v *Observer, ts uint64, err *kvrpcpb.KeyError) {
		event.Publish(&v.TxnRead, event.TxnRead{
			Request:  &kvrpcpb.GetRequest{Key: key, Version: ts},
			Response: &kvrpcpb.GetResponse{Error: err},
		})
	}
	commit := func(v *Observer, ts uint64) {
		event.Publish(&v.Wrote, event.Wrote{
			Value:  append(make([]byte, timestampBytes), deletionKind),
			Store:  1,
			Region: 7,
			Key:    append(mvcc.Encode(key), versionSuffix+timestampSuffix(ts)...),
		})
	}
	readUnverified := func(v *Observer, ts uint64) {
		event.Publish(&v.TxnRead, event.TxnRead{
			Store:      1,
			Request:    &kvrpcpb.GetRequest{Key: key, Version: ts},
			Response:   &kvrpcpb.GetResponse{},
			Unverified: true,
		})
	}
	rebuild := func(v *Observer) {
		event.Publish(&v.Configured, event.Configured{Store: 1})
		event.Publish(&v.CheckpointAdopted, event.CheckpointAdopted{Store: 1, Checkpoint: &ordealpb.PDCheckpoint{RebuiltAt: 5}})
	}
	runScenarios(t, []scenario{
		{
			name:  "commit after a rebuild, below a verified read",
			check: checkCommitAboveReads,
			do: func(v *Observer) {
				read(v, 9, nil)
				rebuild(v)
				commit(v, 8)
			},
		},
		{
			name:  "commit after a rebuild, below an unverified read",
			check: checkCommitAboveReads,
			do: func(v *Observer) {
				readUnverified(v, 9)
				rebuild(v)
				commit(v, 8)
			},
		},
		{
			name:  "commit below an unverified read after a rebuild, at such a timestamp of the lost PD",
			check: nil,
			do: func(v *Observer) {
				v.allocated = 9
				rebuild(v)
				readUnverified(v, 9)
				commit(v, 8)
			},
		},
		{
			name:  "commit below an unverified read after a rebuild, at such a timestamp of the new PD",
			check: checkCommitAboveReads,
			do: func(v *Observer) {
				rebuild(v)
				v.allocated = 9
				readUnverified(v, 9)
				commit(v, 8)
			},
		},
		{
			name:  "commit without a rebuild, below an unverified read",
			check: checkCommitAboveReads,
			do: func(v *Observer) {
				readUnverified(v, 9)
				commit(v, 8)
			},
		},
		{
			name:  "commit at the timestamp of a read",
			check: checkCommitAboveReads,
			do: func(v *Observer) {
				read(v, 8, nil)
				read(v, 7, nil)
				commit(v, 8)
			},
		},
		{
			name:  "timestamp chosen below a read of another key",
			check: checkCommitAboveReads,
			do: func(v *Observer) {
				read(v, 8, nil)
				event.Publish(&v.TxnApplied, event.TxnApplied{Region: 7, Index: 6, Response: &kvrpcpb.PrewriteResponse{},
					Request: &kvrpcpb.PrewriteRequest{UseAsyncCommit: true, MinCommitTs: 8, MaxCommitTs: 20}})
			},
		},
		{
			name:  "reads that are earlier, blocked, at the maximum, or before a replica's copy",
			check: nil,
			do: func(v *Observer) {
				read(v, 8, nil)
				read(v, 20, &kvrpcpb.KeyError{})
				read(v, 1<<64-1, nil)
				commit(v, 9)
				read(v, 10, nil)
				commit(v, 9)
			},
		},
	})
}

func TestCommitAboveReadsByKey(t *testing.T) {
	t.Parallel()
	commit := func(region uint64, key string) func(*Observer) {
		return func(ob *Observer) {
			event.Publish(&ob.TxnRead, event.TxnRead{
				Request:  &kvrpcpb.GetRequest{Key: []byte("k"), Version: 8},
				Response: &kvrpcpb.GetResponse{},
				ByKey:    true,
				Region:   7,
			})
			req := &kvrpcpb.PrewriteRequest{TryOnePc: true, MinCommitTs: 8, Mutations: []*kvrpcpb.Mutation{{Key: []byte(key)}}}
			event.Publish(&ob.TxnApplied,
				event.TxnApplied{Region: region, Index: 6, Request: req, Response: &kvrpcpb.PrewriteResponse{}})
		}
	}
	runScenarios(t, []scenario{
		{name: "same key", check: checkCommitAboveReads, do: commit(7, "k")},
		{name: "other leader", check: checkCommitAboveReads, do: commit(8, "other")},
		{name: "other key", do: commit(7, "other")},
	})
}

func TestCommitAheadOfPD(t *testing.T) {
	t.Parallel()
	acknowledge := func(ts uint64) func(*Observer) {
		return func(ob *Observer) {
			pd := ob.NewChild(phrase.Names{}, &event.Bus{})
			pd.commits = nil // its disks are not modeled
			resp := wire.Wrap(&ordealpb.PDResponse{}, &pdpb.TsoResponse{Timestamp: &pdpb.Timestamp{Logical: 8}})
			event.Publish(&pd.MessageDeparted, event.MessageDeparted{Format: event.FormatPDResponse, Payload: wire.Marshal(resp)})
			event.Publish(&ob.TxnReplied, event.TxnReplied{Response: &kvrpcpb.PrewriteResponse{OnePcCommitTs: ts}})
		}
	}
	runScenarios(t, []scenario{
		{name: "at the next timestamp", do: acknowledge(9)},
		{name: "beyond it", check: checkCommitReached, do: acknowledge(10)},
	})
}
