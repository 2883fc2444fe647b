package mvcc

import (
	"errors"
	"maps"
	"math"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"ordeal/internal/kv/proto/kvrpcpb"
)

// TestBrokenRecordCostsOneKey damages each record of the key "b" in turn.
func TestBrokenRecordCostsOneKey(t *testing.T) {
	t.Parallel()
	intact := memSnapshot{}
	for _, key := range []string{"a", "b", "c"} {
		commit(t, intact, 10, 11, key, strings.Repeat("long", 200))
	}
	execute[proto.Message](t, intact, &kvrpcpb.BatchRollbackRequest{StartVersion: 12, Keys: [][]byte{[]byte("b")}})

	for _, record := range intact.keysIn(Encode([]byte("b")), Encode([]byte("c"))) {
		_, kind, _ := splitRecord([]byte(record))
		if kind != recordOutcome { // nothing refers to an outcome
			missing := maps.Clone(intact)
			delete(missing, record)
			requireOnlyBIsBroken(t, missing)
		}
		if kind != recordValue { // any value is valid
			malformed := maps.Clone(intact)
			malformed[record] = []byte{0xff}
			requireOnlyBIsBroken(t, malformed)
		}
		stray := maps.Clone(intact)
		stray[record+"?"] = nil
		requireOnlyBIsBroken(t, stray)
	}
}

// requireOnlyBIsBroken checks that a scan for garbage names the key "b", that calls fail at most for
// that key, and that a range deletion repairs it.
func requireOnlyBIsBroken(t *testing.T, data memSnapshot) {
	t.Helper()
	whole := Region{Snapshot: data.reader(), BytesMax: math.MaxInt, StepsMax: math.MaxInt}
	found, _, err := FindGarbage(whole, nil, 5, 5)
	require.NoError(t, err)
	require.Len(t, found.Broken, 1)
	broken := found.Broken[0]
	require.Equal(t, "b", string(broken.Key()))
	require.False(t, broken.IsRepaired(whole))

	for _, key := range [][]byte{[]byte("a"), []byte("b"), []byte("c")} {
		lock := []*kvrpcpb.Mutation{{Op: kvrpcpb.Op_PessimisticLock, Key: key}}
		for _, call := range []proto.Message{
			&kvrpcpb.GetRequest{Key: key, Version: 10},
			&kvrpcpb.GetRequest{Key: key, Version: 20},
			&kvrpcpb.ScanRequest{StartKey: key, EndKey: successor(key), Version: 20, Limit: 9},
			&kvrpcpb.ScanRequest{StartKey: successor(key), EndKey: key, Version: 20, Limit: 9, Reverse: true},
			&kvrpcpb.PessimisticLockRequest{Mutations: lock, StartVersion: 20, ForUpdateTs: 20, ReturnValues: true},
			&kvrpcpb.CheckTxnStatusRequest{PrimaryKey: key, LockTs: 10},
			&kvrpcpb.CheckTxnStatusRequest{PrimaryKey: key, LockTs: 12},
		} {
			if IsRead(call) {
				_, _, err = Read(whole, call)
			} else {
				_, _, err = Execute(data, Layout{}, call)
			}
			if _, isBroken := errors.AsType[*BrokenError](err); !isBroken || string(key) != "b" {
				require.NoError(t, err, "%T of %s", call, key)
			}
		}
	}

	require.NoError(t, data.deleteRange(&kvrpcpb.DeleteRangeRequest{StartKey: []byte("b"), EndKey: []byte("b\x00")}, 0, 0))
	require.True(t, broken.IsRepaired(whole))
}

// TestKeyWithCommitsOutOfOrder uses the rules of cluster version 3 to commit a key below its last commit.
func TestKeyWithCommitsOutOfOrder(t *testing.T) {
	t.Parallel()
	data := memSnapshot{}
	key := []byte("b")
	applyLeniently := func(call proto.Message) {
		_, writes, err := Execute(data, Layout{Lenient: true}, call)
		require.NoError(t, err)
		require.NotEmpty(t, writes)
		data.write(writes)
	}
	commit(t, data, 30, 31, "b", "first")
	applyLeniently(&kvrpcpb.PrewriteRequest{
		Mutations:          []*kvrpcpb.Mutation{{Key: key}},
		PessimisticActions: make([]kvrpcpb.PrewriteRequest_PessimisticAction, 1),
		StartVersion:       10,
		ForUpdateTs:        10,
	})
	applyLeniently(&kvrpcpb.CommitRequest{Keys: [][]byte{key}, StartVersion: 10, CommitVersion: 20})

	t.Log("a collection keeps the version that reads return, even if it resumes there")
	served := timestampedKey(Encode(key), recordVersion, 20)
	found, _, err := FindGarbage(Region{Snapshot: data.reader()}, served, 40, 40)
	require.NoError(t, err)
	require.Empty(t, found.Ops)
	require.Len(t, found.Broken, 1)

	t.Log("earlier builds collect that version, and then still lock the key")
	delete(data, string(served))
	applyLeniently(&kvrpcpb.PessimisticLockRequest{
		Mutations:    []*kvrpcpb.Mutation{{Op: kvrpcpb.Op_PessimisticLock, Key: key}},
		StartVersion: 50,
		ForUpdateTs:  50,
		ReturnValues: true,
	})
}
