package tikvrpc

import (
	"cmp"
	"context"
	"math"

	"google.golang.org/protobuf/proto"

	"ordeal/internal/proto/kvrpcpb"
	"ordeal/internal/proto/ordealpb"
)

// startCleanup executes KvCleanup, with which older clients determine the outcome of a transaction at its
// primary key. It is translated into its successor, KvCheckTxnStatus, so the log needs no new command.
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
