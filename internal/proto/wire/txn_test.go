package wire

import (
	"testing"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"pgregory.net/rapid"

	"ordeal/internal/proto/kvrpcpb"
	"ordeal/internal/proto/ordealpb"
	"ordeal/internal/proto/tikvpb"
)

// fill draws the fields of m by its descriptor, so that a new field that is not written here fails the test.
func fill(t *rapid.T, m protoreflect.Message) {
	for i := range m.Descriptor().Fields().Len() {
		f := m.Descriptor().Fields().Get(i)
		if rapid.Bool().Draw(t, "absent") {
			continue
		}
		switch name := string(f.Name()); f.Kind() {
		case protoreflect.MessageKind:
			fill(t, m.Mutable(f).Message())
		case protoreflect.BytesKind:
			m.Set(f, protoreflect.ValueOfBytes(someBytes.Draw(t, name)))
		case protoreflect.BoolKind:
			m.Set(f, protoreflect.ValueOfBool(true))
		case protoreflect.EnumKind:
			m.Set(f, protoreflect.ValueOfEnum(protoreflect.EnumNumber(rapid.Int32().Draw(t, name))))
		default:
			m.Set(f, protoreflect.ValueOfUint64(someUint.Draw(t, name)))
		}
	}
}

func TestTxnKeys(t *testing.T) {
	agree(t, rapid.Custom(func(t *rapid.T) *ordealpb.TxnKey {
		m := &ordealpb.TxnKey{}
		fill(t, m.ProtoReflect())
		return m
	}), MarshalTxnKey, UnmarshalTxnKey)
}

func TestTxnRequests(t *testing.T) {
	agree(t, rapid.Custom(func(t *rapid.T) *ordealpb.Request {
		ctx, start, keys := someContext.Draw(t, "ctx"), someUint.Draw(t, "start"), rapid.SliceOfN(someBytes, 0, 3).Draw(t, "keys")
		prewrite := &kvrpcpb.PrewriteRequest{
			Context: ctx, PrimaryLock: someBytes.Draw(t, "primary"), StartVersion: start, LockTtl: someUint.Draw(t, "ttl"),
			TxnSize: someUint.Draw(t, "size"), MinCommitTs: someUint.Draw(t, "least"),
		}
		for i, k := range keys {
			prewrite.Mutations = append(prewrite.Mutations, &kvrpcpb.Mutation{Op: kvrpcpb.Op(i), Key: k, Value: someBytes.Draw(t, "value")})
		}
		if rare(t) {
			prewrite.ForUpdateTs = 7
		}
		call := []proto.Message{
			prewrite, &kvrpcpb.CommitRequest{Context: ctx, StartVersion: start, Keys: keys, CommitVersion: someUint.Draw(t, "commit")},
			&kvrpcpb.BatchGetRequest{Context: ctx, Keys: keys},
		}[rapid.IntRange(0, 2).Draw(t, "kind")]
		return &ordealpb.Request{Body: &ordealpb.Request_Txn{Txn: Wrap(&tikvpb.BatchCommandsRequest_Request{}, call)}}
	}), MarshalRequest, UnmarshalRequest)
}
