package wire

import (
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"ordeal/internal/kv/proto/kvrpcpb"
)

// largeValueBytes is the size from which copying a value costs more than a write of its own.
const largeValueBytes = 32 << 10

// The fields that AppendAround encodes.
const (
	// valueField is that of both RawGetResponse and KvPair.
	valueField protowire.Number = 3
	// pairsField is that of RawScanResponse.
	pairsField protowire.Number = 2
)

// AppendAround is like Append, but does not copy the large values of a raw get or scan. It passes each of them
// to skip, with the bytes that precede it, and continues in the slice that skip returns.
func AppendAround(b []byte, m proto.Message, skip func(before, value []byte) []byte) []byte {
	switch r := m.(type) {
	case *kvrpcpb.RawGetResponse:
		if len(r.GetValue()) >= largeValueBytes {
			b = Append(b, &kvrpcpb.RawGetResponse{RegionError: r.GetRegionError(), Error: r.GetError(), NotFound: r.GetNotFound()})
			return skip(appendPrefix(b, valueField, len(r.GetValue())), r.GetValue())
		}
	case *kvrpcpb.RawScanResponse:
		b = Append(b, &kvrpcpb.RawScanResponse{RegionError: r.GetRegionError()})
		for _, p := range r.GetKvs() {
			b = AppendAround(appendPrefix(b, pairsField, p.EncodedSize()), p, skip)
		}
		return b
	case *kvrpcpb.KvPair:
		if len(r.GetValue()) >= largeValueBytes {
			b = Append(b, &kvrpcpb.KvPair{Error: r.GetError(), Key: r.GetKey(), CommitTs: r.GetCommitTs()})
			return skip(appendPrefix(b, valueField, len(r.GetValue())), r.GetValue())
		}
	}
	return Append(b, m)
}

// appendPrefix appends the tag and the length of a field.
func appendPrefix(b []byte, field protowire.Number, size int) []byte {
	return protowire.AppendVarint(protowire.AppendTag(b, field, protowire.BytesType), uint64(size))
}
