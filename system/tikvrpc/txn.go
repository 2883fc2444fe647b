package tikvrpc

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"

	"google.golang.org/protobuf/proto"

	"ordeal/internal/kv/proto/errorpb"
	"ordeal/internal/kv/proto/kvrpcpb"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/region"
	"ordeal/internal/kv/proto/tikvpb"
	"ordeal/internal/kv/proto/wire"
	"ordeal/internal/xslices"
	"ordeal/system/mvcc"
)

// This file implements the transactional calls that need several requests to the store. The
// requests run at different times, but reads at a fixed timestamp always see the same data. Reads
// of the latest version (MaxUint64) do not: their parts may straddle a commit.

// readInParts executes a transactional read of several keys. It panics for an unsupported call
// type.
func (s *Store) readInParts(ctx context.Context, req wire.Call, reserve Reserve) proto.Message {
	var resp proto.Message
	var err *errorpb.Error
	switch r := req.(type) {
	case *kvrpcpb.ScanRequest:
		all := &kvrpcpb.ScanResponse{}
		next := proto.CloneOf(r)
		err = s.eachPart(ctx, next, reserve, func(part *tikvpb.BatchCommandsResponse_Response, from []byte) bool {
			all.Pairs = append(all.Pairs, part.GetScan().GetPairs()...)
			next.StartKey = from
			next.Limit = r.GetLimit() - uint32(len(all.GetPairs()))
			return next.GetLimit() > 0
		})
		resp = all
	case *kvrpcpb.BatchGetRequest:
		all := &kvrpcpb.BatchGetResponse{}
		next := proto.CloneOf(r)
		next.Keys = withoutRepetitions(next.Keys) // a part names the key at which to resume
		err = s.eachPart(ctx, next, reserve, func(part *tikvpb.BatchCommandsResponse_Response, from []byte) bool {
			all.Pairs = append(all.Pairs, part.GetBatchGet().GetPairs()...)
			// Skip to the resume key. done is 0 for the last part, which has no such key.
			done := 1 + slices.IndexFunc(next.Keys[1:], func(k []byte) bool { return bytes.Equal(k, from) })
			next.Keys = next.Keys[done:]
			return done > 0
		})
		resp = all
	case *kvrpcpb.ScanLockRequest:
		all := &kvrpcpb.ScanLockResponse{}
		err = s.eachLock(ctx, proto.CloneOf(r), reserve, func(locks []*kvrpcpb.LockInfo) *errorpb.Error {
			all.Locks = append(all.Locks, locks...)
			return nil
		})
		resp = all
	default:
		panic(fmt.Sprintf("tikvrpc: unexpected multi-part read %T", req))
	}
	if err != nil {
		return wire.Reject(req, err, "")
	}
	return resp
}

// withoutRepetitions removes all but the first occurrence of each key, in place.
func withoutRepetitions(keys [][]byte) [][]byte {
	seen := make(map[string]bool, len(keys))
	return slices.DeleteFunc(keys, func(key []byte) bool {
		repeated := seen[string(key)]
		seen[string(key)] = true
		return repeated
	})
}

// ReserveNothing is the Reserve of a read that needs no limit on its memory.
func ReserveNothing(int) *errorpb.Error { return nil }

// executeInParts executes any other transactional call that needs several requests. It panics for
// an unsupported call type.
func (s *Store) executeInParts(ctx context.Context, req wire.Call) proto.Message {
	switch r := req.(type) {
	case *kvrpcpb.SplitRegionRequest:
		return s.splitRegion(ctx, r)
	case *kvrpcpb.PessimisticLockRequest:
		return s.pessimisticLock(ctx, r)
	case *kvrpcpb.PessimisticRollbackRequest:
		return s.pessimisticRollback(ctx, r)
	case *kvrpcpb.DeleteRangeRequest:
		return s.deleteRange(ctx, r)
	}
	panic(fmt.Sprintf("tikvrpc: unexpected multi-part call %T", req))
}

// eachPart requests the parts of a call in sequence. It passes each part and the continuation key
// to fn, which updates req for the next part, or returns false to stop. The key is nil for the last
// part. eachPart returns the first region error, which may be that of reserve.
func (s *Store) eachPart(ctx context.Context, req wire.Call, reserve Reserve,
	fn func(part *tikvpb.BatchCommandsResponse_Response, from []byte) bool) *errorpb.Error {
	size := 0
	for {
		resp := s.sendAndWait(ctx, req)
		if err := wire.Inner(resp).(interface{ GetRegionError() *errorpb.Error }).GetRegionError(); err != nil {
			return err
		}
		if !resp.GetMore() {
			fn(resp.GetTxn(), nil)
			return nil
		}
		if !fn(resp.GetTxn(), resp.GetNextKey()) {
			return nil
		}
		size += wire.Footprint(wire.Inner(resp))
		if err := reserve(size); err != nil {
			return err
		}
	}
}

// deleteRange deletes a range of one region. After an error, its first parts may be deleted.
func (s *Store) deleteRange(ctx context.Context, req *kvrpcpb.DeleteRangeRequest) *kvrpcpb.DeleteRangeResponse {
	var last *kvrpcpb.DeleteRangeResponse
	rest := proto.CloneOf(req)
	err := s.eachPart(ctx, rest, ReserveNothing, func(part *tikvpb.BatchCommandsResponse_Response, from []byte) bool {
		last = part.GetDeleteRange()
		rest.StartKey = from
		return true
	})
	if err != nil {
		return &kvrpcpb.DeleteRangeResponse{RegionError: err}
	}
	return last
}

// eachLock calls fn with each batch of the locks that req finds. A limit of 0 means no limit. It
// overwrites the start key and limit of req, and stops at the first error from the scan or from fn.
func (s *Store) eachLock(ctx context.Context, req *kvrpcpb.ScanLockRequest, reserve Reserve,
	fn func([]*kvrpcpb.LockInfo) *errorpb.Error) *errorpb.Error {
	left := cmp.Or(req.GetLimit(), math.MaxUint32)
	var fnErr *errorpb.Error
	err := s.eachPart(ctx, req, reserve, func(part *tikvpb.BatchCommandsResponse_Response, from []byte) bool {
		locks := part.GetScanLock().GetLocks()
		fnErr = fn(locks)
		left -= uint32(len(locks))
		req.StartKey = from
		req.Limit = left
		return fnErr == nil && left > 0
	})
	if err != nil {
		return err
	}
	return fnErr
}

// resolveLock resolves the locks of the given transactions in the whole region. That is not atomic: after
// an error, other batches may be resolved.
func (s *Store) resolveLock(ctx context.Context, req *kvrpcpb.ResolveLockRequest) *kvrpcpb.ResolveLockResponse {
	if err := mvcc.CheckTimestamps(req); err != nil {
		return wire.Reject(req, nil, err.Error()).(*kvrpcpb.ResolveLockResponse)
	}
	var keyErr *kvrpcpb.KeyError
	outcomes := append(req.GetTxnInfos(), &kvrpcpb.TxnInfo{Txn: req.GetStartVersion(), Status: req.GetCommitVersion()})
	all := &kvrpcpb.ScanLockRequest{Context: req.GetContext(), MaxVersion: math.MaxUint64}
	regionErr := s.eachLock(ctx, all, ReserveNothing, func(locks []*kvrpcpb.LockInfo) *errorpb.Error {
		for _, outcome := range outcomes {
			err := s.forEachKeyBatch(locks, outcome.GetTxn(), func(keys [][]byte) *errorpb.Error {
				resp := s.sendAndWait(ctx, &kvrpcpb.ResolveLockRequest{
					Context:       req.GetContext(),
					StartVersion:  outcome.GetTxn(),
					CommitVersion: outcome.GetStatus(),
					Keys:          keys,
				}).GetTxn().GetResolveLock()
				keyErr = cmp.Or(keyErr, resp.GetError())
				return resp.GetRegionError()
			})
			if err != nil {
				return err
			}
		}
		return nil
	})
	return &kvrpcpb.ResolveLockResponse{RegionError: regionErr, Error: keyErr}
}

// pessimisticRollback releases a transaction's pessimistic locks, either on the request's keys or
// in the whole region.
func (s *Store) pessimisticRollback(
	ctx context.Context, req *kvrpcpb.PessimisticRollbackRequest,
) *kvrpcpb.PessimisticRollbackResponse {
	if len(req.GetKeys()) > 0 {
		return s.sendAndWait(ctx, req).GetTxn().GetPessimisticRollback()
	}
	all := &kvrpcpb.ScanLockRequest{Context: req.GetContext(), MaxVersion: req.GetStartVersion()}
	regionErr := s.eachLock(ctx, all, ReserveNothing, func(locks []*kvrpcpb.LockInfo) *errorpb.Error {
		return s.forEachKeyBatch(locks, req.GetStartVersion(), func(keys [][]byte) *errorpb.Error {
			return s.sendAndWait(ctx, &kvrpcpb.PessimisticRollbackRequest{
				Context:      req.GetContext(),
				StartVersion: req.GetStartVersion(),
				ForUpdateTs:  req.GetForUpdateTs(),
				Keys:         keys,
			}).GetTxn().GetPessimisticRollback().GetRegionError()
		})
	})
	return &kvrpcpb.PessimisticRollbackResponse{RegionError: regionErr}
}

// forEachKeyBatch calls fn with each batch of the keys locked by the transaction with the
// given start timestamp. A batch has at most region.BatchKeysMax keys. It stops at the first error.
func (s *Store) forEachKeyBatch(
	locks []*kvrpcpb.LockInfo, start uint64, fn func(keys [][]byte) *errorpb.Error,
) *errorpb.Error {
	own := xslices.Filter(locks, func(l *kvrpcpb.LockInfo) bool { return l.GetLockVersion() == start })
	keys := xslices.Map(own, (*kvrpcpb.LockInfo).GetKey)
	for chunk := range slices.Chunk(keys, region.BatchKeysMax) {
		if err := fn(chunk); err != nil {
			return err
		}
	}
	return nil
}

// startCleanup executes KvCleanup, with which older clients determine the outcome of a transaction
// at its primary key. It is translated into its successor, KvCheckTxnStatus, so the log needs no
// new command.
//
// Unlike in TiKV, it rolls back neither a secondary key nor an async commit. Both may belong to a
// committed transaction.
func (s *Store) startCleanup(ctx context.Context, req *kvrpcpb.CleanupRequest, callback func(proto.Message)) {
	check := &kvrpcpb.CheckTxnStatusRequest{
		Context:            req.GetContext(),
		PrimaryKey:         req.GetKey(),
		LockTs:             req.GetStartVersion(),
		CurrentTs:          cmp.Or(req.GetCurrentTs(), math.MaxUint64),
		RollbackIfNotExist: true,
		VerifyIsPrimary:    true,
	}
	s.send(ctx, check, func(resp *ordealpb.Response) {
		status := resp.GetTxn().GetCheckTxnStatus()
		result := &kvrpcpb.CleanupResponse{
			RegionError:   status.GetRegionError(),
			Error:         status.GetError(),
			CommitVersion: status.GetCommitVersion(),
		}
		if lock := status.GetLockInfo(); lock != nil && status.GetAction() != kvrpcpb.Action_TTLExpireRollback {
			result.Error = &kvrpcpb.KeyError{Locked: lock}
		}
		callback(result)
	})
}
