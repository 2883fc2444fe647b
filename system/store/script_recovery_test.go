package store

import (
	"bytes"
	"fmt"
	"slices"

	"github.com/stretchr/testify/require"

	"ordeal/internal/kv/proto/metapb"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/region"
	"ordeal/internal/kv/proto/wire"
)

// recoveredVersion is the version of the regions that "recover" creates.
const recoveredVersion = 100

// recoverOnto implements "recover sN", which removes all other stores as failed. It takes the store
// through the steps of a removal, with a plan that replaces each of its replicas by a new region.
func (s *script) recoverOnto(m *machine) {
	s.inv.AllowLostHistory()
	plan := &ordealpb.RecoveryPlan{Attempt: s.pd.allocID()}
	for _, v := range m.node.Peers() {
		r := region.Clone(v.Region)
		r.Id = s.pd.allocID()
		r.RegionEpoch = &metapb.RegionEpoch{ConfVer: 1, Version: recoveredVersion}
		r.Peers = []*metapb.Peer{{Id: s.pd.allocID(), StoreId: uint64(m.id)}}
		plan.Regions = append(plan.Regions, &ordealpb.RecoveredRegion{Region: r, SourceRegionId: v.Region.GetId()})
		plan.EndedRegions = append(plan.EndedRegions, v.Region.GetId())
	}
	slices.SortFunc(plan.Regions, func(a, b *ordealpb.RecoveredRegion) int {
		return bytes.Compare(a.GetRegion().GetStartKey(), b.GetRegion().GetStartKey())
	})

	ctx := s.context(m, 0, nil)
	for _, step := range []*ordealpb.AdminRequest{
		wire.Wrap(&ordealpb.AdminRequest{Context: ctx}, &ordealpb.ReportReplicasRequest{Attempt: plan.GetAttempt()}),
		wire.Wrap(&ordealpb.AdminRequest{Context: ctx}, plan),
	} {
		s.send(m, "recover", wire.Wrap(&ordealpb.Request{}, step))
		s.settle()
	}
	s.out.Reset() // both responses only ask the caller to wait for the sync

	commit := &ordealpb.PDCheckpoint{
		Index:    plan.GetAttempt(),
		Recovery: &ordealpb.RecoveryRecord{Generation: plan.GetAttempt()},
	}
	s.deliver(pdNode, m.id, &ordealpb.StorePacket{Pd: &ordealpb.PDResponse{Checkpoint: commit}})
}

// suspend implements "suspend sN", which takes a store through the first step of a removal.
func (s *script) suspend(m *machine) {
	step := &ordealpb.ReportReplicasRequest{Attempt: s.pd.allocID()}
	s.send(m, "suspend", wire.Wrap(&ordealpb.Request{}, wire.Wrap(&ordealpb.AdminRequest{Context: s.context(m, 0, nil)}, step)))
}

// reportLogs implements "report sN". It prints the ends of the logs that the store reports to a
// recovery, which chooses the source of each range by them.
func (s *script) reportLogs(m *machine) {
	resp, err := m.node.recovery.report(&ordealpb.ReportReplicasRequest{BytesMax: packetMax})
	require.NoError(s.t, err)
	for _, r := range resp.GetReplicaReports().GetReplicas() {
		last := r.GetApplied()
		if unapplied := r.GetUnapplied(); len(unapplied) > 0 {
			last = unapplied[len(unapplied)-1]
		}
		fmt.Fprintf(&s.out, "s%d reports r%d up to %d\n", m.id, r.GetRegion().GetId(), last.GetIndex())
	}
}
