package store

import (
	"ordeal/internal/kv/proto/errorpb"
	"ordeal/internal/kv/proto/kvrpcpb"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/region"
	"ordeal/internal/kv/version"
	"ordeal/system/mvcc"
)

// checkRangeDeletion refuses a transactional range deletion while a replica might apply it by
// erasing all records. The error is retryable, because a new cluster also starts at the oldest
// version.
func (s *operations) checkRangeDeletion(body *ordealpb.Request) *errorpb.Error {
	if body.GetTxn().GetDeleteRange() == nil || s.store().ClusterVersion() >= version.V5 {
		return nil
	}
	return region.BusyWithBackoff("below cluster version 5, a range deletion could roll back "+
		"committed transactions: finish the upgrade first", storeBackoff)
}

// applyRangeDeletion deletes the first part of a transactional range, of about bytesMax bytes.
func (s *applier) applyRangeDeletion(p *peer, req *kvrpcpb.DeleteRangeRequest, bytesMax int) (opResult, error) {
	writes, next, err := mvcc.DeleteRange(overlayScanner{applier: s, p: p}, req, p.garbage.safePoint, bytesMax)
	if err != nil {
		return opResult{}, err
	}
	resp := &kvrpcpb.DeleteRangeResponse{}
	s.publishTxnApplied(p, req, resp)
	p.garbage.lastWriteTurn = s.turns
	s.applyTxnWrites(p, writes)
	return opResult{txn: resp, next: next}, nil
}
