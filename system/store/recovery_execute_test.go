package store

import (
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/internal/kv/proto/metapb"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/xslices"
	"ordeal/raft"
)

// A store executes a committed plan again at each start, so it must not vote for one that it cannot
// execute.
func TestMalformedPlanIsRefused(t *testing.T) {
	t.Parallel()
	s := newLoneLeader(t).s
	part := func(id uint64, start, end string) *ordealpb.RecoveredRegion {
		return &ordealpb.RecoveredRegion{
			SourceRegionId: FirstRegion,
			Region: &metapb.Region{
				Id:          id,
				StartKey:    []byte(start),
				EndKey:      []byte(end),
				RegionEpoch: &metapb.RegionEpoch{ConfVer: 1, Version: 100},
				Peers:       []*metapb.Peer{{Id: id + 1, StoreId: s.cfg.StoreID}},
			},
		}
	}
	validate := func(change func(*metapb.Region)) error {
		plan := &ordealpb.RecoveryPlan{
			EndedRegions: []uint64{FirstRegion},
			Regions:      []*ordealpb.RecoveredRegion{part(10, "", "m"), part(20, "m", "")},
		}
		change(plan.GetRegions()[1].GetRegion())
		return s.recovery.validate(plan)
	}
	require.NoError(t, validate(func(*metapb.Region) {}))
	require.Error(t, validate(func(r *metapb.Region) { r.Id = 0 }), "no ID")
	require.Error(t, validate(func(r *metapb.Region) { r.Id = 10 }), "repeated ID")
	require.Error(t, validate(func(r *metapb.Region) { r.RegionEpoch = nil }), "no epoch")
	require.Error(t, validate(func(r *metapb.Region) { r.EndKey = []byte("c") }), "reversed range")
	require.Error(t, validate(func(r *metapb.Region) { r.Peers[0].Id = 0 }), "no peer ID")
	require.Error(t, validate(func(r *metapb.Region) { r.Peers[0].Role = metapb.PeerRole_Learner }), "no voter")
}

func TestExtendLog(t *testing.T) {
	t.Parallel()
	entries := func(first uint64, terms ...uint64) (log []*raft.Entry) {
		for i, term := range terms {
			log = append(log, &raft.Entry{Index: new(first + uint64(i)), Term: new(term)})
		}
		return log
	}
	log := entries(11, 1, 1, 1)
	termsWith := func(committed []*raft.Entry) []uint64 {
		return xslices.Map(extendLog(10, log, committed), (*raft.Entry).GetTerm)
	}
	require.Equal(t, []uint64{1, 2}, termsWith(entries(12, 2)), "a conflict replaces the rest")
	require.Equal(t, []uint64{1, 1, 1, 2}, termsWith(entries(13, 1, 2)), "an overlap is added once")
	require.Equal(t, []uint64{1, 1, 1}, termsWith(entries(10, 1, 1)), "a match keeps the rest")
	require.Equal(t, []uint64{1, 1, 1}, termsWith(entries(15, 2)), "a gap ends the log")
}
