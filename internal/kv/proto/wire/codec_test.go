package wire_test

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"

	"ordeal/internal/apigen"
	"ordeal/internal/kv/proto/codec"
	"ordeal/internal/kv/proto/kvrpcpb"
	"ordeal/internal/kv/proto/metapb"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/wire"
)

// ownTypes returns all message types of internal/kv/proto, sorted by name.
func ownTypes() (all []protoreflect.MessageType) {
	protoregistry.GlobalTypes.RangeMessages(func(t protoreflect.MessageType) bool {
		if strings.HasPrefix(t.Descriptor().ParentFile().Path(), "ordeal/") {
			all = append(all, t)
		}
		return true
	})
	slices.SortFunc(all, func(a, b protoreflect.MessageType) int {
		return cmp.Compare(a.Descriptor().FullName(), b.Descriptor().FullName())
	})
	return all
}

// TestCodecsAgreeWithLibrary compares the generated code of every message with the protobuf library,
// on random messages and on truncated, corrupted and concatenated encodings.
func TestCodecsAgreeWithLibrary(t *testing.T) {
	t.Parallel()
	const samples = 20
	rng := rand.New(rand.NewPCG(1, 2))
	types := ownTypes()
	require.NotEmpty(t, types)
	for _, kind := range types {
		for i := range samples {
			generator := apigen.New(apigen.Swarm(i))
			generator.DeclaredEnums = i%2 == 0
			m := kind.New().Interface()
			generator.Fill(rng, m)
			data, err := proto.MarshalOptions{Deterministic: true}.Marshal(m)
			require.NoError(t, err)
			requireSameEncoding(t, m)
			requireSameDecoding(t, kind, data)
			if generator.DeclaredEnums {
				require.True(t, m.(codec.Message).IsKnown(), "%T", m)
				require.True(t, m.(codec.Message).DecodeKnown(data), "%T needs the library for %x", m, data)
			}
			if len(data) == 0 {
				continue
			}

			requireSameDecoding(t, kind, data[:rng.IntN(len(data))])
			requireSameDecoding(t, kind, slices.Concat(data, data))
			data[rng.IntN(len(data))] ^= 1 << rng.IntN(8)
			requireSameDecoding(t, kind, data)
		}
	}
}

// requireSameEncoding fails unless m is encoded as by the library.
func requireSameEncoding(t *testing.T, m proto.Message) {
	want, err := proto.MarshalOptions{Deterministic: true}.Marshal(m)
	require.NoError(t, err)
	require.Equal(t, string(want), string(wire.Marshal(m)), "%T", m)
	require.Equal(t, "prefix"+string(want), string(wire.Append([]byte("prefix"), m)), "%T", m)
	require.Equal(t, len(want), wire.Size(m), "%T", m)
}

// requireSameDecoding fails unless data is decoded as by the library, and only input that passes
// CheckKnown counts as known.
func requireSameDecoding(t *testing.T, kind protoreflect.MessageType, data []byte) {
	want := kind.New().Interface()
	got := kind.New().Interface()
	wantErr := proto.Unmarshal(data, want)
	if got.(codec.Message).DecodeKnown(data) {
		require.NoError(t, wire.CheckKnown(kind.Descriptor(), data), "%T %x", got, data)
	}
	err := wire.Unmarshal(data, got) // into a message that is not empty
	require.Equal(t, wantErr == nil, err == nil, "%T %x: %v", got, data, err)
	if err != nil {
		return
	}
	require.True(t, proto.Equal(want, got), "%T %x", got, data)
	requireSameEncoding(t, got)
	isKnown := wire.CheckKnown(kind.Descriptor(), wire.Marshal(got)) == nil
	require.Equal(t, isKnown, got.(codec.Message).IsKnown(), "%T %x", got, data)
}

func TestUnmarshalCopies(t *testing.T) {
	t.Parallel()
	data := wire.Marshal(&metapb.Region{StartKey: []byte("key")})
	r := &metapb.Region{}
	require.NoError(t, wire.Unmarshal(data, r))
	clear(data)
	require.Equal(t, "key", string(r.GetStartKey()))
}

func TestMarshalRejectsInvalidText(t *testing.T) {
	t.Parallel()
	require.Panics(t, func() { wire.Marshal(&metapb.Store{Address: "\xff"}) })
}

// TestLargeFieldsAliasTheirInput checks the exceptions that Unmarshal documents. Other fields must be copies,
// because gRPC reuses its buffers.
func TestLargeFieldsAliasTheirInput(t *testing.T) {
	t.Parallel()
	decodeAndErase := func(m proto.Message) {
		data := wire.Marshal(m)
		require.NoError(t, wire.Unmarshal(data, m))
		clear(data)
	}
	erased := []byte{0}

	op := &ordealpb.Op{Key: []byte("k"), Value: []byte("v")}
	decodeAndErase(op)
	require.Equal(t, [][]byte{[]byte("k"), erased}, [][]byte{op.GetKey(), op.GetValue()})

	message := &ordealpb.RaftMessage{StartKey: []byte("k"), Message: []byte("m")}
	decodeAndErase(message)
	require.Equal(t, [][]byte{[]byte("k"), erased}, [][]byte{message.GetStartKey(), message.GetMessage()})

	v := func() []byte { return []byte("v") }
	pair, logged := &kvrpcpb.KvPair{Key: v(), Value: v()}, &ordealpb.KeyValue{Value: v()}
	put, got := &kvrpcpb.RawPutRequest{Value: v()}, &kvrpcpb.RawGetResponse{Value: v()}
	for _, m := range []interface {
		proto.Message
		GetValue() []byte
	}{pair, logged, put, got} {
		decodeAndErase(m)
		require.Equal(t, erased, m.GetValue())
	}
	require.Equal(t, erased, pair.GetKey())
}
