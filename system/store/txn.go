package store

import (
	"fmt"

	"google.golang.org/protobuf/proto"

	"ordeal/internal/kv/event"
	"ordeal/internal/kv/proto/kvrpcpb"
	"ordeal/internal/kv/proto/metapb"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/region"
	"ordeal/internal/kv/proto/tikvpb"
	"ordeal/internal/kv/proto/wire"
	"ordeal/system/mvcc"
)

// apiName returns the value of the -api flag for the transactional or raw API.
func apiName(txn bool) string {
	if txn {
		return region.APITxn
	}
	return region.APIRaw
}

// checkAPI rejects requests for the API that the cluster does not use. The two APIs cannot coexist:
// they would read each other's data, and splits at raw keys would create boundaries that
// transactional clients cannot decode.
func (c *Config) checkAPI(body *ordealpb.Request) error {
	if txn := body.GetTxn() != nil; txn != c.Txn {
		return fmt.Errorf("cluster was started with -api=%s, %s%s", apiName(c.Txn), region.OtherAPI, apiName(txn))
	}
	return nil
}

// findTxnKeyOutside returns an encoded key of a transactional request that lies outside r, if any.
// Range reads are clipped to r instead.
func findTxnKeyOutside(r *metapb.Region, call proto.Message) (key []byte, out bool) {
	for _, k := range mvcc.Keys(call) {
		if key := mvcc.Encode(k); !region.Contains(r, key) {
			return key, true
		}
	}
	if c, ok := call.(*kvrpcpb.DeleteRangeRequest); ok {
		if end := mvcc.EncodeEnd(c.GetEndKey()); !region.EndsIn(r, end) {
			return end, true
		}
		key = mvcc.Encode(c.GetStartKey())
		return key, !region.Contains(r, key)
	}
	return nil, false
}

// txnLogOp returns the log operation for a transactional request, or nil for a read.
func txnLogOp(call *tikvpb.BatchCommandsRequest_Request) *ordealpb.Op {
	inner := wire.Inner(call)
	if mvcc.IsRead(inner) {
		return nil
	}
	// The operation's key serves only to check that the operation belongs to the region.
	op := &ordealpb.Op{Kind: ordealpb.Op_TXN, Value: encodeKnown(call)}
	if keys := mvcc.Keys(inner); len(keys) > 0 {
		op.Key = mvcc.Encode(keys[0])
	} else {
		op.Key = mvcc.Encode(call.GetDeleteRange().GetStartKey())
	}
	return op
}

// encodeKnown encodes a call without the fields and enum values that this build does not know.
// TiKV's clients send many. In the log, they would stop every replica; see wire.MustDecode.
func encodeKnown(call *tikvpb.BatchCommandsRequest_Request) []byte {
	if call.IsKnown() {
		return wire.Marshal(call)
	}
	known := proto.CloneOf(call) // a local caller shares the call
	// mvcc.Check has rejected unknown mutation types. The other enums are options, such as
	// assertion levels, and an unsupported option has the effect of the default.
	_ = wire.DropUnknown(known)
	return wire.Marshal(known)
}

// storeChoosesTimestamp reports whether a call requests one-phase or async commit.
func storeChoosesTimestamp(call *tikvpb.BatchCommandsRequest_Request) bool {
	return call.GetPrewrite().GetTryOnePc() || call.GetPrewrite().GetUseAsyncCommit()
}

// applyTxn evaluates a transactional command and applies its writes.
func (s *applier) applyTxn(p *peer, op *ordealpb.Op) (opResult, error) {
	call := wire.MustDecode[tikvpb.BatchCommandsRequest_Request](op.GetValue())
	if op.GetPartBytes() > 0 {
		return s.applyRangeDeletion(p, call.GetDeleteRange(), int(op.GetPartBytes()))
	}
	inner := wire.Inner(call)
	if rejection := mvcc.CheckSafePoint(inner, p.garbage.safePoint); rejection != nil {
		return opResult{txn: rejection}, nil
	}

	if storeChoosesTimestamp(call) {
		mvcc.ChooseAbove(call.GetPrewrite(), op.GetMaxTs())
	}
	layout := mvcc.Layout{
		InlineBytes: int(op.GetInlineBytes()),
		SafePoint:   p.garbage.safePoint,
		Lenient:     !op.GetStrict(),
	}
	resp, writes, err := mvcc.Execute(overlayReader{applier: s}, layout, inner)
	if err != nil {
		rejection, err := s.store().rejectIfBroken(p, inner, err)
		return opResult{txn: rejection}, err
	}
	if len(writes) > 0 {
		s.recovery.observeTimestamp(mvcc.WriteTimestamp(inner))
		p.garbage.lastWriteTurn = s.turns
	}
	s.publishTxnApplied(p, inner, resp)
	resp = qualifyCollected(inner, resp, p.garbage.safePoint)
	s.applyTxnWrites(p, writes)
	return opResult{txn: resp}, nil
}

// publishTxnApplied publishes a command of the entry that is being applied, before its writes.
func (s *applier) publishTxnApplied(p *peer, req, resp proto.Message) {
	event.Publish(&s.cfg.Events.TxnApplied, event.TxnApplied{
		Store:     s.id(),
		Region:    p.region.GetId(),
		Index:     p.applied.Index,
		Request:   req,
		Response:  resp,
		SafePoint: p.garbage.safePoint,
	})
}

// qualifyCollected returns resp, unless resp suggests that a transaction from before the safe point
// has not committed. Garbage collection may have removed the record of that commit, so the result
// then reports an unknown outcome instead. It may modify resp.
func qualifyCollected(call, resp proto.Message, safePoint uint64) proto.Message {
	switch c := call.(type) {
	case *kvrpcpb.CommitRequest:
		lockNotFound := resp.(*kvrpcpb.CommitResponse).GetError().GetTxnLockNotFound() != nil
		if lockNotFound && c.GetStartVersion() < safePoint {
			const reason = "transaction has finished, and its outcome may have been garbage collected"
			return &kvrpcpb.CommitResponse{RegionError: region.UndeterminedResult(reason)}
		}
	case *kvrpcpb.CheckSecondaryLocksRequest:
		r := resp.(*kvrpcpb.CheckSecondaryLocksResponse)
		seemsRolledBack := len(r.GetLocks()) == 0 && r.GetCommitTs() == 0
		if seemsRolledBack && c.GetStartVersion() < safePoint {
			// Not a region error, because a client that resolves a remaining lock must proceed.
			r.Error = &kvrpcpb.KeyError{Abort: "the transaction's outcome may have been garbage collected"}
		}
	}
	return resp
}

// readTxn serves a transactional read.
func (s *operations) readTxn(p *peer, req *request, reader *regionReader) (*ordealpb.Response, error) {
	call := req.body.GetTxn()
	data := mvcc.Region{
		Snapshot:  reader,
		Start:     p.region.GetStartKey(),
		End:       p.region.GetEndKey(),
		BytesMax:  s.cfg.ScanBytesMax,
		StepsMax:  s.cfg.ScanKeysPerTurn,
		SafePoint: p.garbage.safePoint,
	}
	resp, next, err := mvcc.Read(data, wire.Inner(call))
	if err != nil {
		rejection, err := s.store().rejectIfBroken(p, wire.Inner(call), err)
		if err != nil {
			return nil, err
		}
		return wire.Wrap(&ordealpb.Response{}, rejection), nil
	}
	event.Publish(&s.cfg.Events.TxnRead, event.TxnRead{
		Store:      s.id(),
		Request:    wire.Inner(call),
		Response:   resp,
		Unverified: req.unverified,
		ByKey:      req.recordedByKey,
		Region:     p.region.GetId(),
		Term:       p.group.Term(),
	})
	return &ordealpb.Response{
		Body:    &ordealpb.Response_Txn{Txn: wire.Wrap(&tikvpb.BatchCommandsResponse_Response{}, resp)},
		More:    next.More,
		NextKey: next.Key,
	}, nil
}

// splitKeyFor returns the split key for a record, so that the records of one key stay in one
// region.
func (c *Config) splitKeyFor(record []byte) []byte {
	if c.Txn {
		return mvcc.EncodedPrefix(record)
	}
	return record
}
