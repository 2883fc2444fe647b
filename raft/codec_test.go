package raft

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"ordeal/internal/apigen"
	"ordeal/internal/kv/proto/wire"
)

// TestCodecAgreesWithLibrary compares the encoding and the decoding of random messages with those of
// the protobuf library. The generator sets every field of the schema in some message, so the test
// fails if a new release of the Raft library adds a field that AppendMessage would drop.
func TestCodecAgreesWithLibrary(t *testing.T) {
	t.Parallel()
	rng := rand.New(rand.NewPCG(1, 2))
	for i := range 1000 {
		m := &Message{}
		apigen.New(apigen.Swarm(i)).Fill(rng, m)
		isCommon := i%4 != 0
		if isCommon {
			m.Snapshot = nil
			m.Vote = nil
			m.Responses = nil
		}
		data := wire.Marshal(m)
		require.Equal(t, data, AppendMessage([]byte{}, m))
		requireSameDecoding(t, data)
		if isCommon {
			require.NotNil(t, decodeCommonMessage(data), "%x needs the library", data)
		}
		if len(data) == 0 {
			continue
		}

		requireSameDecoding(t, data[:rng.IntN(len(data))])
		requireSameDecoding(t, slices.Concat(data, data))
		data[rng.IntN(len(data))] ^= 1 << rng.IntN(8)
		requireSameDecoding(t, data)
	}
}

// requireSameDecoding fails unless data is decoded as by the library, and its entries keep their
// unknown fields when they are encoded and decoded again.
func requireSameDecoding(t *testing.T, data []byte) {
	want := &Message{}
	wantErr := proto.Unmarshal(data, want)
	got, err := DecodeMessage(data)
	require.Equal(t, wantErr == nil, err == nil, "%x: %v", data, err)
	if err != nil {
		return
	}
	require.True(t, proto.Equal(want, got), "%x", data)
	for _, e := range got.GetEntries() {
		encoded := appendEntry([]byte{}, e)
		require.Equal(t, wire.Marshal(e), encoded)
		require.Len(t, encoded, encodedSize(e))
		again, err := decodeEntry(encoded)
		require.NoError(t, err)
		require.True(t, proto.Equal(e, again), "%x", encoded)
	}
}
