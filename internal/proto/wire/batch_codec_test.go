package wire_test

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"ordeal/internal/proto/errorpb"
	"ordeal/internal/proto/kvrpcpb"
	"ordeal/internal/proto/metapb"
	"ordeal/internal/proto/tikvpb"
	"ordeal/internal/proto/wire"
)

// TestBatchesAreReadAsByProtobuf: protobuf reads what is written here. Whichever bit is flipped, both read the same, but
// for unknown fields.
func TestBatchesAreReadAsByProtobuf(t *testing.T) {
	t.Parallel()
	ctx := &kvrpcpb.Context{RegionId: 300, RegionEpoch: &metapb.RegionEpoch{Version: 2}, Peer: &metapb.Peer{Id: 4}, ClusterId: 1 << 60}
	calls, answers := &tikvpb.BatchCommandsRequest{}, &tikvpb.BatchCommandsResponse{}
	var encodedCalls, encodedAnswers []byte
	for i, pair := range [][2]proto.Message{
		{&kvrpcpb.RawGetRequest{Context: ctx, Key: []byte("k")}, &kvrpcpb.RawGetResponse{Value: []byte("v")}},
		{&kvrpcpb.RawGetRequest{Context: &kvrpcpb.Context{MaxExecutionDurationMs: 9}}, &kvrpcpb.RawGetResponse{NotFound: true}},
		{&kvrpcpb.RawPutRequest{Context: ctx, Key: []byte("k"), Value: []byte("v")}, &kvrpcpb.RawPutResponse{}},
		{&kvrpcpb.RawPutRequest{Context: ctx, Ttl: 1}, &kvrpcpb.RawPutResponse{RegionError: &errorpb.Error{Message: "no"}}},
		{&kvrpcpb.CommitRequest{StartVersion: 1}, &kvrpcpb.CommitResponse{}},
	} {
		id := uint64(100 * i)
		call, answer := wire.Wrap(&tikvpb.BatchCommandsRequest_Request{}, pair[0]), wire.Wrap(&tikvpb.BatchCommandsResponse_Response{}, pair[1])
		calls.Requests, calls.RequestIds = append(calls.Requests, call), append(calls.RequestIds, id)
		answers.Responses, answers.RequestIds = append(answers.Responses, answer), append(answers.RequestIds, id)
		encodedCalls, encodedAnswers = wire.AppendBatchCall(encodedCalls, id, call), wire.AppendBatchAnswer(encodedAnswers, id, answer)
	}
	readsAlike(t, calls, encodedCalls, wire.UnmarshalBatchCalls)
	readsAlike(t, answers, encodedAnswers, wire.UnmarshalBatchAnswers)
}

func readsAlike[M proto.Message](t *testing.T, m M, encoded []byte, read func([]byte, M) error) {
	known := func(b []byte) (proto.Message, error) {
		into := m.ProtoReflect().New().Interface()
		return into, proto.UnmarshalOptions{DiscardUnknown: true}.Unmarshal(b, into)
	}
	got, err := known(encoded)
	require.NoError(t, err)
	require.True(t, proto.Equal(m, got))
	for _, b := range [][]byte{encoded, wire.Marshal(m)} {
		for i := range b {
			for bit := range 8 {
				b := bytes.Clone(b)
				b[i] ^= 1 << bit
				ours := m.ProtoReflect().New().Interface().(M)
				want, err := known(b)
				require.Equal(t, err == nil, read(b, ours) == nil, "%x", b)
				if got, _ := known(wire.Marshal(ours)); err == nil && !proto.Equal(want, got) {
					t.Fatalf("%x is read as %v, want %v", b, got, want)
				}
			}
		}
	}
}
