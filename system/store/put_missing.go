package store

import (
	"errors"

	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/region"
	"ordeal/internal/kv/proto/wire"
	"ordeal/internal/xslices"
)

// putMissing proposes one entry that writes each pair whose key is absent. Its operations are ordinary
// swaps, which every cluster version can apply.
func (s *operations) putMissing(p *peer, req *request, pairs []*ordealpb.KeyValue) error {
	if s.cfg.Txn {
		return errors.New("the cluster was started with -api=txn")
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
