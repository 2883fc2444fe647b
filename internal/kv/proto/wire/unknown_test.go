package wire

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"ordeal/internal/kv/proto/kvrpcpb"
	"ordeal/internal/kv/proto/metapb"
	"ordeal/internal/kv/proto/ordealpb"
)

// withVarint adds an undeclared varint field to m.
func withVarint[M proto.Message](m M, number protowire.Number) M {
	m.ProtoReflect().SetUnknown(protowire.AppendVarint(protowire.AppendTag(nil, number, protowire.VarintType), 1))
	return m
}

// TestUnknownParts checks that CheckKnown finds unknown fields, wire types and enum values at any
// depth, and that DropUnknown removes them.
func TestUnknownParts(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct {
		name    string
		message proto.Message
		// want is the error of CheckKnown.
		want string
		// isEnum is set if DropUnknown returns the same error.
		isEnum bool
	}{
		{
			name:    "field in a list element",
			message: &ordealpb.Command{Ops: []*ordealpb.Op{{}, withVarint(&ordealpb.Op{}, 99)}},
			want:    "unknown field 99 in ordeal.ordealpb.Op",
		},
		{
			name:    "oneof case",
			message: &ordealpb.Command{Admin: withVarint(&ordealpb.AdminCommand{}, 99)},
			want:    "unknown field 99 in ordeal.ordealpb.AdminCommand",
		},
		{
			name:    "changed type",
			message: withVarint(&ordealpb.Op{}, 2),
			want:    "unknown wire type 0 of ordeal.ordealpb.Op.key",
		},
		{
			name:    "nested enum",
			message: &ordealpb.SnapshotData{Region: &metapb.Region{Peers: []*metapb.Peer{{Role: -1}}}},
			want:    "unknown value -1 of ordeal.metapb.Peer.role",
			isEnum:  true,
		},
		{
			name:    "packed enum",
			message: &kvrpcpb.PrewriteRequest{PessimisticActions: []kvrpcpb.PrewriteRequest_PessimisticAction{1, 99}},
			want:    "unknown value 99 of ordeal.kvrpcpb.PrewriteRequest.pessimistic_actions",
			isEnum:  true,
		},
	} {
		t.Run(tc.name, func(t *testing.T) {
			d := tc.message.ProtoReflect().Descriptor()
			require.EqualError(t, CheckKnown(d, Marshal(tc.message)), tc.want)
			if err := DropUnknown(tc.message); tc.isEnum {
				require.EqualError(t, err, tc.want)
			} else {
				require.NoError(t, err)
			}
			require.NoError(t, CheckKnown(d, Marshal(tc.message)))
		})
	}
}

// BenchmarkDecodeEntry compares the check with the decoding that it precedes, for 32 puts.
func BenchmarkDecodeEntry(b *testing.B) {
	cmd := &ordealpb.Command{Epoch: &metapb.RegionEpoch{ConfVer: 5, Version: 7}}
	for range 32 {
		cmd.Ops = append(cmd.Ops, &ordealpb.Op{Key: []byte("key-0123456789"), Value: bytes.Repeat([]byte("v"), 256)})
	}
	data := Marshal(cmd)
	b.Run("check", func(b *testing.B) {
		for b.Loop() {
			_ = CheckKnown(cmd.ProtoReflect().Descriptor(), data)
		}
	})
	b.Run("unmarshal", func(b *testing.B) {
		for b.Loop() {
			_ = proto.Unmarshal(data, &ordealpb.Command{})
		}
	})
}
