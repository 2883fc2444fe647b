package store

import (
	"encoding/binary"
	"math"

	"github.com/cespare/xxhash/v2"

	"ordeal/internal/kv/proto/ordealpb"
)

// probeSeq is the sequence number of a probe. Builds of version 1 take a probe for a chunk after a
// gap, and likewise acknowledge it.
const probeSeq = math.MaxUint32

// appendPair appends a pair in chunk format: the key and the value, each prefixed with its varint
// length.
func appendPair(b, key, value []byte) []byte {
	b = binary.AppendUvarint(b, uint64(len(key)))
	b = append(b, key...)
	b = binary.AppendUvarint(b, uint64(len(value)))
	return append(b, value...)
}

// eachPair calls fn for each pair in a chunk's data. It returns false at the first malformed pair.
// The key and the value alias data.
func eachPair(data []byte, fn func(key, value []byte)) bool {
	for len(data) > 0 {
		key, rest, ok := cutField(data)
		if !ok {
			return false
		}
		value, rest, ok := cutField(rest)
		if !ok {
			return false
		}
		fn(key, value)
		data = rest
	}
	return true
}

// cutField splits data into its first length-prefixed field and the rest. ok is false if the length
// is malformed or exceeds the data.
func cutField(data []byte) (field, rest []byte, ok bool) {
	size, n := binary.Uvarint(data)
	if n <= 0 || size > uint64(len(data)-n) {
		return nil, nil, false
	}
	end := n + int(size)
	return data[n:end], data[end:], true
}

// chunkChecksum returns the checksum of a chunk's header and data.
func chunkChecksum(c *ordealpb.SnapshotChunk) uint64 {
	var d xxhash.Digest
	d.Reset()
	_, _ = d.Write(c.GetHeader()) // never fails
	_, _ = d.Write(c.GetData())
	return d.Sum64()
}

// streamSum computes a stream's checksum from the checksums of its chunks, in order. It detects a
// stream that was assembled from the wrong chunks, even if each of them is intact.
type streamSum struct{ digest *xxhash.Digest }

func newStreamSum() streamSum { return streamSum{digest: xxhash.New()} }

func (s streamSum) add(chunk uint64) {
	var b [8]byte
	binary.BigEndian.PutUint64(b[:], chunk)
	_, _ = s.digest.Write(b[:])
}

func (s streamSum) sum() uint64 { return s.digest.Sum64() }
