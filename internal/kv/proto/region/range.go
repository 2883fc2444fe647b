// Package region provides helpers for the basic types of a multi-raft store: key ranges, epochs,
// peers, and the errors with which a region rejects a request.
//
// A region is a key range [start, end) replicated by one Raft group. An empty start or end means
// that the range is unbounded on that side, so the empty key belongs to the first region. The epoch
// identifies a configuration of the region: version increases when the range changes, and conf_ver
// when the membership changes. A client with a stale epoch may be sending the wrong keys to the
// wrong replicas, so its requests must be rejected.
//
// The package only reads and builds protocol messages. Functions do not modify their arguments
// unless documented otherwise.
package region

import (
	"bytes"

	"ordeal/internal/kv/proto/metapb"
)

// InRange reports whether key is in [start, end). An empty end means no upper bound.
func InRange(key, start, end []byte) bool {
	return bytes.Compare(key, start) >= 0 && beforeEnd(key, end)
}

// Contains reports whether r's range contains key.
func Contains(r *metapb.Region, key []byte) bool {
	return InRange(key, r.GetStartKey(), r.GetEndKey())
}

// EndsIn reports whether a key range with the given exclusive end key ends inside r, so that r
// contains the last keys of that range.
func EndsIn(r *metapb.Region, end []byte) bool {
	if len(end) == 0 {
		return len(r.GetEndKey()) == 0
	}
	return bytes.Compare(end, r.GetStartKey()) > 0 &&
		(len(r.GetEndKey()) == 0 || bytes.Compare(end, r.GetEndKey()) <= 0)
}

// Overlaps reports whether [aStart, aEnd) and [bStart, bEnd) have a key in common. Adjacent ranges
// do not overlap.
func Overlaps(aStart, aEnd, bStart, bEnd []byte) bool {
	return beforeEnd(aStart, bEnd) && beforeEnd(bStart, aEnd)
}

// beforeEnd reports whether start sorts before end, treating an empty end as infinite.
func beforeEnd(start, end []byte) bool {
	return len(end) == 0 || bytes.Compare(start, end) < 0
}

// PrevKey returns the largest key that is less than end; an empty end means no upper bound. Such a
// key exists because the key size is limited.
func PrevKey(end []byte) []byte {
	if len(end) == 0 {
		return bytes.Repeat([]byte{0xff}, MaxKeySize)
	}
	last := len(end) - 1
	if end[last] == 0 {
		// No key lies between k and k+"\x00".
		return end[:last:last]
	}
	// Decrement the last byte, and pad the key with 0xff to the maximum size.
	key := bytes.Repeat([]byte{0xff}, MaxKeySize)
	copy(key, end)
	key[last]--
	return key
}
