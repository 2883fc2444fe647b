package store

import (
	"bytes"
	"errors"

	"ordeal/internal/kv/engine"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/region"
	"ordeal/internal/kv/proto/wire"
	"ordeal/internal/xslices"
)

// This file has the requests of a restore, apart from those of import.go.

// errNotRaw rejects a request that only a raw cluster serves.
var errNotRaw = errors.New("the cluster was started with -api=txn")

// putMissing proposes one entry that writes each pair whose key is absent. Its operations are ordinary
// swaps, which every cluster version can apply.
func (s *operations) putMissing(p *peer, req *request, pairs []*ordealpb.KeyValue) error {
	if s.cfg.Txn {
		return errNotRaw
	}
	if err := region.CheckBatchPut(pairs); err != nil {
		return err
	}
	if key, outside := firstOutside(p.region, pairs, (*ordealpb.KeyValue).GetKey); outside {
		return regionError{err: region.KeyNotInRegion(key, p.region)}
	}
	swaps := xslices.Map(pairs, func(kv *ordealpb.KeyValue) *ordealpb.Op {
		return &ordealpb.Op{
			Kind:         ordealpb.Op_COMPARE_AND_SWAP,
			Key:          kv.GetKey(),
			Value:        kv.GetValue(),
			ExpectAbsent: true,
		}
	})
	cmd := &ordealpb.Command{Epoch: p.region.GetRegionEpoch(), Ops: swaps}
	return asError(s.propose(p, wire.Marshal(cmd), proposal{admin: req}))
}

// checksum responds with the checksum of as many pairs as a scan could return. It reads the applied state
// without a read index, so the client must check the position in the response.
func (s *operations) checksum(p *peer, req *request, r *ordealpb.ChecksumRequest) error {
	if s.cfg.Txn {
		return errNotRaw
	}
	if !region.Contains(p.region, r.GetStartKey()) {
		return regionError{err: region.KeyNotInRegion(r.GetStartKey(), p.region)}
	}
	if err := region.CheckRange(r.GetStartKey(), r.GetEndKey()); err != nil {
		return err
	}
	s.store().commit() // the engine must have every applied entry

	resp := &ordealpb.AdminResponse{}
	size, keys := 0, 0
	lo, hi := engine.DataRange(r.GetStartKey(), clipEnd(r.GetEndKey(), p.region.GetEndKey()))
	err := s.eng.ReadRange(lo, hi, func(key, value []byte) bool {
		key = engine.UserKey(key)
		if size >= s.cfg.ScanBytesMax || keys == region.ScanLimitMax {
			resp.NextKey = bytes.Clone(key)
			return false
		}
		resp.Checksum += region.PairChecksum(key, value)
		size += len(key) + len(value)
		keys++
		return true
	})
	if err != nil {
		s.quarantines.handleReadError(p, err)
		return err
	}
	s.replyAdmin(req, p, resp)
	return nil
}
