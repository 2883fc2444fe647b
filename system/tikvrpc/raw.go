package tikvrpc

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"hash/crc64"
	"slices"

	"google.golang.org/protobuf/proto"

	"ordeal/internal/kv/proto/errorpb"
	"ordeal/internal/kv/proto/kvrpcpb"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/region"
	"ordeal/internal/kv/proto/wire"
	"ordeal/internal/xslices"
)

// This file implements the raw calls that the store executes in several parts. Each part is atomic,
// but the call as a whole is not.

// scan returns fewer pairs than requested only if the region has no more, as TiKV does. After a
// short response clients continue with the next region, so they would miss any pairs that were cut
// off.
func (s *Store) scan(ctx context.Context, req *kvrpcpb.RawScanRequest, reserve Reserve) *kvrpcpb.RawScanResponse {
	all := &kvrpcpb.RawScanResponse{}
	if start, end := scanBounds(req); len(end) > 0 && bytes.Compare(start, end) >= 0 {
		return all // the range is empty
	}

	next := proto.CloneOf(req)
	size := 0
	for next.Limit > 0 {
		resp := s.sendAndWait(ctx, next)
		got := resp.GetScan()
		if resp.GetError() != "" {
			return &kvrpcpb.RawScanResponse{
				RegionError: region.Invalid(req.GetContext().GetRegionId(), resp.GetError()),
			}
		}
		if got.GetRegionError() != nil {
			return got
		}

		kvs := got.GetKvs()
		all.Kvs = append(all.Kvs, kvs...)
		if !resp.GetMore() || len(kvs) == 0 || uint32(len(kvs)) >= next.Limit {
			break
		}
		size += wire.Footprint(got)
		if err := reserve(size); err != nil {
			return &kvrpcpb.RawScanResponse{RegionError: err}
		}

		last := kvs[len(kvs)-1].GetKey()
		next.Limit -= uint32(len(kvs))
		// A forward scan resumes at the successor of the last key. The start of a reverse scan is
		// already exclusive.
		if !next.GetReverse() {
			last = append(bytes.Clone(last), 0)
		}
		next.StartKey = last
	}
	return all
}

// scanBounds returns the range of a scan in ascending order.
func scanBounds(req *kvrpcpb.RawScanRequest) (start, end []byte) {
	if req.GetReverse() {
		return req.GetEndKey(), req.GetStartKey()
	}
	return req.GetStartKey(), req.GetEndKey()
}

// checkBatchSize returns an error if a batch get or a batch delete has too many keys. TiKV's Rust client
// limits only their bytes.
func checkBatchSize(keys [][]byte) error {
	if len(keys) > region.BatchPairsMax {
		return fmt.Errorf("batch has %d keys, want 1 to %d", len(keys), region.BatchPairsMax)
	}
	return nil
}

// batchGet reads a batch, and splits it in half recursively if it does not fit into one request or
// response of the store.
func (s *Store) batchGet(
	ctx context.Context, req *kvrpcpb.RawBatchGetRequest, reserve Reserve,
) *kvrpcpb.RawBatchGetResponse {
	if len(req.GetKeys()) == 0 {
		return &kvrpcpb.RawBatchGetResponse{}
	}
	invalid := func(reason string) *kvrpcpb.RawBatchGetResponse {
		return &kvrpcpb.RawBatchGetResponse{RegionError: region.Invalid(req.GetContext().GetRegionId(), reason)}
	}
	if err := checkBatchSize(req.GetKeys()); err != nil {
		return invalid(err.Error())
	}
	half := len(req.GetKeys()) / 2
	if len(req.GetKeys()) <= region.BatchKeysMax {
		resp := s.sendAndWait(ctx, req)
		if resp.GetError() == "" {
			return resp.GetBatchGet()
		}
		// If the batch itself is valid, the error means that the response was too large.
		if half == 0 || region.CheckBatchGet(req.GetKeys()) != nil {
			return invalid(resp.GetError())
		}
	}
	part := func(keys [][]byte, bytesBefore int) *kvrpcpb.RawBatchGetResponse {
		next := &kvrpcpb.RawBatchGetRequest{Context: req.GetContext(), Keys: keys, Cf: req.GetCf()}
		if err := reserve(bytesBefore); err != nil {
			return &kvrpcpb.RawBatchGetResponse{RegionError: err}
		}
		return s.batchGet(ctx, next, func(bytes int) *errorpb.Error { return reserve(bytesBefore + bytes) })
	}
	first := part(req.GetKeys()[:half], 0)
	if first.GetRegionError() != nil {
		return first
	}
	second := part(req.GetKeys()[half:], wire.Footprint(first))
	if second.GetRegionError() != nil {
		return second
	}
	second.Pairs = append(first.GetPairs(), second.GetPairs()...)
	return second
}

// batchDelete deletes the keys individually and concurrently. After an error, some of them may have
// been deleted.
func (s *Store) batchDelete(ctx context.Context, req *kvrpcpb.RawBatchDeleteRequest) *kvrpcpb.RawBatchDeleteResponse {
	if err := checkBatchSize(req.GetKeys()); err != nil {
		return &kvrpcpb.RawBatchDeleteResponse{Error: err.Error()}
	}
	each := xslices.Map(req.GetKeys(), func(k []byte) wire.Call {
		return &kvrpcpb.RawDeleteRequest{Context: req.GetContext(), Key: k, Cf: req.GetCf()}
	})
	all := &kvrpcpb.RawBatchDeleteResponse{}
	var responses []*ordealpb.Response
	for part := range slices.Chunk(each, region.BatchKeysMax) {
		responses = append(responses, s.sendAllAndWait(ctx, part...)...)
	}
	for _, resp := range responses {
		one := resp.GetDelete()
		// If the outcome for any key is unknown, so is the outcome of the batch.
		if e := one.GetRegionError(); e != nil && (all.RegionError == nil || e.GetUndeterminedResult() != nil) {
			all.RegionError = e
		}
		all.Error = cmp.Or(one.GetError(), all.Error)
	}
	return all
}

// crcTable is the table for the CRC-64 checksum of TiKV's protocol.
var crcTable = crc64.MakeTable(crc64.ECMA)

// checksumPairs is the number of pairs read per request when computing a checksum.
const checksumPairs = 1000

// checksum returns the XOR of the CRC-64 of each pair in the ranges, as TiKV does. The result does
// not depend on the order of the pairs, so clients can combine those of several regions.
func (s *Store) checksum(
	ctx context.Context, req *kvrpcpb.RawChecksumRequest, reserve Reserve,
) *kvrpcpb.RawChecksumResponse {
	sum := &kvrpcpb.RawChecksumResponse{}
	for _, r := range req.GetRanges() {
		next := &kvrpcpb.RawScanRequest{
			Context:  req.GetContext(),
			StartKey: r.GetStartKey(),
			EndKey:   r.GetEndKey(),
			Limit:    checksumPairs,
		}
		for more := true; more; {
			resp := s.sendAndWait(ctx, next)
			got := resp.GetScan()
			if resp.GetError() != "" || got.GetRegionError() != nil {
				return &kvrpcpb.RawChecksumResponse{Error: resp.GetError(), RegionError: got.GetRegionError()}
			}
			if err := reserve(wire.Footprint(got)); err != nil {
				return &kvrpcpb.RawChecksumResponse{RegionError: err}
			}
			for _, kv := range got.GetKvs() {
				sum.Checksum ^= crc64.Update(crc64.Checksum(kv.GetKey(), crcTable), crcTable, kv.GetValue())
				sum.TotalKvs++
				sum.TotalBytes += uint64(len(kv.GetKey()) + len(kv.GetValue()))
				next.StartKey = append(bytes.Clone(kv.GetKey()), 0)
			}
			more = resp.GetMore()
		}
	}
	return sum
}
