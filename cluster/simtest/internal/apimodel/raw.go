package apimodel

import (
	"bytes"
	"hash/crc64"
	"slices"

	"google.golang.org/protobuf/proto"

	kv "ordeal/internal/kv/proto/kvrpcpb"
	"ordeal/internal/kv/proto/region"
)

// raw returns the response to a call of the raw API, or nil for any other call. A raw key has at
// most one version and no lock, so raw reads share the transactional code by reading at latest.
func (pr *Prediction) raw() proto.Message {
	if r, ok := pr.call.(interface{ GetCf() string }); ok {
		pr.require(r.GetCf() == "" || r.GetCf() == "default", "another column family")
	}
	switch r := pr.call.(type) {
	case *kv.RawGetRequest:
		v := pr.key(r.Key).at(latest)
		return &kv.RawGetResponse{Value: v.value, NotFound: !v.exists}
	case *kv.RawGetKeyTTLRequest:
		return &kv.RawGetKeyTTLResponse{NotFound: !pr.key(r.Key).at(latest).exists}
	case *kv.RawBatchGetRequest:
		return &kv.RawBatchGetResponse{Pairs: pr.read(r.Keys, latest, nil, false /* needCommitTS */)}
	case *kv.RawPutRequest:
		pr.put(r.Key, r.Value, r.Ttl)
		return &kv.RawPutResponse{}
	case *kv.RawBatchPutRequest:
		pr.optional = len(r.Ttls) > 0
		var longestTTL uint64
		for _, ttl := range r.Ttls {
			longestTTL = max(longestTTL, ttl)
		}
		for _, p := range r.Pairs {
			pr.put(p.Key, p.Value, longestTTL)
		}
		return &kv.RawBatchPutResponse{}
	case *kv.RawDeleteRequest:
		pr.remove(r.Key)
		return &kv.RawDeleteResponse{}
	case *kv.RawBatchDeleteRequest:
		pr.InParts = true
		pr.remove(r.Keys...)
		return &kv.RawBatchDeleteResponse{}
	case *kv.RawDeleteRangeRequest:
		keys := pr.wholeRange(r.StartKey, r.EndKey)
		pr.remove(keys...)
		return &kv.RawDeleteRangeResponse{}
	case *kv.RawCASRequest:
		return pr.compareAndSwap(r)
	case *kv.RawScanRequest:
		return &kv.RawScanResponse{Kvs: pr.scan(r, latest)}
	case *kv.RawChecksumRequest:
		return pr.checksum(r)
	}
	return nil
}

// compareAndSwap writes or deletes a key if its value is the expected one. In any case, the
// response has the previous value.
func (pr *Prediction) compareAndSwap(r *kv.RawCASRequest) *kv.RawCASResponse {
	previous := pr.key(r.Key).at(latest)
	bothAbsent := !previous.exists && r.PreviousNotExist
	bothEqual := previous.exists && !r.PreviousNotExist && bytes.Equal(previous.value, r.PreviousValue)
	matches := bothAbsent || bothEqual
	pr.require(len(r.PreviousValue) <= region.MaxValueSize, "an oversized value")

	// The new value must be valid even if the comparison fails.
	pr.put(r.Key, r.Value, r.Ttl)
	if matches && r.Delete {
		pr.remove(r.Key)
	}
	pr.undoIf(!matches)
	return &kv.RawCASResponse{Succeed: matches, PreviousValue: previous.value, PreviousNotExist: !previous.exists}
}

// put replaces the value of a raw key. The store does not support TTLs, so any but 0 is invalid.
func (pr *Prediction) put(key, value []byte, ttl uint64) {
	pr.key(key)
	pr.require(len(value) <= region.MaxValueSize && ttl == 0, "an oversized value or a TTL")
	pr.Next.keys[string(key)] = keyState{versions: []version{{value: value, exists: true}}}
}

// remove drops the whole state of the keys, including their locks and old versions.
func (pr *Prediction) remove(keys ...[]byte) {
	for _, key := range keys {
		pr.key(key)
		delete(pr.Next.keys, string(key))
	}
}

// keyRange validates a range, and returns the keys in it. The range must begin in the region if
// begins is true, and end in the region if ends is true.
//
// The range is recorded in pr.scanned. If it is empty, or a bound exceeds the maximum key size, the
// call is marked as optional.
func (pr *Prediction) keyRange(start, end []byte, begins, ends bool) (keys [][]byte) {
	pr.scanned = Span{Start: string(start), End: string(end)}
	empty := len(end) > 0 && bytes.Compare(start, end) >= 0
	if empty || max(len(start), len(end)) > region.MaxKeySize {
		pr.optional = true
	}
	if empty {
		return nil
	}

	if begins {
		pr.require(pr.region.Has(string(start)), "a range that begins outside the region")
	}
	if ends {
		inside := pr.scanned.clip(pr.region)
		overlaps := len(end) == 0 || inside.Start < inside.End
		pr.require(inside.End == string(end) && overlaps, "a range that ends outside the region")
	}
	pr.touches = true
	for _, k := range pr.keysIn(pr.scanned) {
		keys = append(keys, []byte(k))
	}
	return keys
}

// wholeRange returns the keys in a range that must lie in the region.
func (pr *Prediction) wholeRange(start, end []byte) [][]byte {
	keys := pr.keyRange(start, end, true /* begins */, true /* ends */)
	pr.forbidOthersKeys()
	return keys
}

// forbidOthersKeys forbids the call if its last range extends beyond the model's prefix.
func (pr *Prediction) forbidOthersKeys() {
	own := Span{Start: pr.before.prefix, End: pr.before.prefix + "\xff"}
	pr.forbidIf(pr.scanned.clip(own) != pr.scanned)
}

// scanRequest has the methods that raw and transactional scans share. The start key of a reverse
// scan is its upper bound.
type scanRequest interface {
	GetContext() *kv.Context
	GetStartKey() []byte
	GetEndKey() []byte
	GetLimit() uint32
	GetReverse() bool
	GetKeyOnly() bool
}

// scan returns the result of a raw or transactional scan. Only a raw scan must start in the region.
func (pr *Prediction) scan(r scanRequest, ts uint64) []*kv.KvPair {
	_, raw := r.(*kv.RawScanRequest)
	var keys [][]byte
	switch {
	case r.GetLimit() == 0:
		// The scan reads nothing, so its range is not validated.
	case r.GetReverse():
		keys = pr.keyRange(r.GetEndKey(), r.GetStartKey(), false /* begins */, raw /* ends */)
		slices.Reverse(keys)
	default:
		keys = pr.keyRange(r.GetStartKey(), r.GetEndKey(), raw /* begins */, false /* ends */)
	}

	pairs := pr.read(keys, ts, r.GetContext(), false /* needCommitTS */)
	if r.GetKeyOnly() {
		for _, p := range pairs {
			p.Value = nil
		}
	}
	return pairs[:min(len(pairs), int(r.GetLimit()))]
}

// checksum returns the XOR of the CRC-64 of each key and its value. A pair that lies in several
// ranges counts once for each.
func (pr *Prediction) checksum(r *kv.RawChecksumRequest) *kv.RawChecksumResponse {
	sum := &kv.RawChecksumResponse{}
	for _, each := range r.Ranges {
		keys := pr.keyRange(each.StartKey, each.EndKey, true /* begins */, false /* ends */)
		pairs := pr.read(keys, latest, nil, false /* needCommitTS */)
		for _, p := range pairs {
			sum.Checksum ^= crc64.Checksum(slices.Concat(p.Key, p.Value), crc64.MakeTable(crc64.ECMA))
			sum.TotalKvs++
			sum.TotalBytes += uint64(len(p.Key) + len(p.Value))
		}
		pr.forbidOthersKeys()
	}
	return sum
}
