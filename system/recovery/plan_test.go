package recovery

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/internal/kv/proto/metapb"
	"ordeal/internal/kv/proto/ordealpb"
)

// newRegion returns a region with a voter on each store. A peer's ID is 10 * region + store.
func newRegion(id, version uint64, start, end string, stores ...uint64) *metapb.Region {
	r := &metapb.Region{
		Id:          id,
		StartKey:    []byte(start),
		EndKey:      []byte(end),
		RegionEpoch: &metapb.RegionEpoch{ConfVer: 1, Version: version},
	}
	for _, store := range stores {
		r.Peers = append(r.Peers, &metapb.Peer{Id: 10*id + store, StoreId: store})
	}
	return r
}

func at(index, term uint64) *ordealpb.LogPosition {
	return &ordealpb.LogPosition{Index: index, Term: term}
}

// on returns the replica of r on a store, which has applied its whole log up to index 10.
func on(store uint64, r *metapb.Region, changes ...func(*ordealpb.ReplicaReport)) replica {
	report := &ordealpb.ReplicaReport{Region: r, PeerId: 10*r.GetId() + store, Applied: at(10, 6)}
	for _, change := range changes {
		change(report)
	}
	return replica{ReplicaReport: report, store: store}
}

func withLog(applied *ordealpb.LogPosition, unapplied ...*ordealpb.LogPosition) func(*ordealpb.ReplicaReport) {
	return func(r *ordealpb.ReplicaReport) { r.Applied, r.Unapplied = applied, unapplied }
}

func withPending(next *metapb.Region) func(*ordealpb.ReplicaReport) {
	return func(r *ordealpb.ReplicaReport) { r.PendingConfigurations = append(r.PendingConfigurations, next) }
}

func merging(r *ordealpb.ReplicaReport) { r.Merging = true }

func quarantined(r *ordealpb.ReplicaReport) {
	r.DestroyedPeerId = r.GetPeerId()
	r.PeerId = 0
	r.Quarantined = true
}

func destroyed(r *ordealpb.ReplicaReport) {
	r.DestroyedPeerId = r.GetPeerId()
	r.PeerId = 0
	r.Region = &metapb.Region{Id: r.GetRegion().GetId()}
}

// TestLostComponents checks which key ranges recovery rebuilds, and from which replicas. Stores 1
// and 2 survive, and all higher stores have failed.
func TestLostComponents(t *testing.T) {
	t.Parallel()
	healthy := newRegion(1, 1, "", "", 1, 2, 3)
	lost := newRegion(1, 1, "", "", 1, 2, 3, 4, 5)
	healthyLeft := newRegion(1, 2, "", "m", 1, 2, 3)
	lostRight := newRegion(2, 2, "m", "", 2, 3, 4)
	for _, tc := range []struct {
		name     string
		replicas []replica
		// want lists each rebuilt range with its source region (r0 for none) and store.
		want []string
		// ended lists the IDs of the regions that are replaced.
		ended []uint64
	}{{
		name:     "a majority survives",
		replicas: []replica{on(1, healthy), on(2, healthy)},
	}, {
		name:     "a voter has yet to be created",
		replicas: []replica{on(1, healthy)},
	}, {
		name:     "a voter knows of its removal",
		replicas: []replica{on(1, healthy), on(2, healthy, destroyed)},
		want:     []string{"[,) r1 on s1"},
		ended:    []uint64{1},
	}, {
		name:     "a voter is corrupt",
		replicas: []replica{on(1, healthy, quarantined), on(2, healthy)},
		want:     []string{"[,) r1 on s2"},
		ended:    []uint64{1},
	}, {
		name:     "a pending change loses the majority",
		replicas: []replica{on(1, healthy, withPending(newRegion(1, 1, "", "", 1, 2, 3, 4))), on(2, healthy)},
		want:     []string{"[,) r1 on s1"},
		ended:    []uint64{1},
	}, {
		name:     "the longer log wins",
		replicas: []replica{on(1, lost), on(2, lost, withLog(at(8, 6), at(11, 6)))},
		want:     []string{"[,) r1 on s2"},
		ended:    []uint64{1},
	}, {
		name:     "a later term loses if it lacks an applied entry",
		replicas: []replica{on(1, lost), on(2, lost, withLog(at(8, 6), at(12, 7)))},
		want:     []string{"[,) r1 on s1"},
		ended:    []uint64{1},
	}, {
		name:     "a healthy neighbor is left alone",
		replicas: []replica{on(1, healthyLeft), on(2, healthyLeft), on(2, lostRight)},
		want:     []string{"[m,) r2 on s2"},
		ended:    []uint64{2},
	}, {
		name:     "a merging neighbor is replaced too",
		replicas: []replica{on(1, healthyLeft, merging), on(2, healthyLeft), on(2, lostRight)},
		want:     []string{"[,m) r1 on s1", "[m,) r2 on s2"},
		ended:    []uint64{1, 2},
	}, {
		name:     "a replica that missed a split provides the keys that no other has",
		replicas: []replica{on(1, lost), on(2, lostRight)},
		want:     []string{"[,m) r1 on s1", "[m,) r2 on s2"},
		ended:    []uint64{1, 2},
	}, {
		name:     "a range without replicas becomes empty",
		replicas: []replica{on(1, healthyLeft), on(2, healthyLeft)},
		want:     []string{"[m,) r0 on s1"},
	}} {
		t.Run(tc.name, func(t *testing.T) {
			t.Parallel()
			s := &survey{stores: []*metapb.Store{{Id: 1}, {Id: 2}}, replicas: map[uint64][]replica{}}
			for _, r := range tc.replicas {
				s.replicas[r.GetRegion().GetId()] = append(s.replicas[r.GetRegion().GetId()], r)
			}
			var got []string
			var ended []uint64
			for _, c := range s.lostComponents() {
				for _, r := range c.ranges {
					got = append(got, fmt.Sprintf("[%s,%s) r%d on s%d", r.Start, r.End, r.SourceRegion, r.Store))
				}
				ended = append(ended, c.ended...)
			}
			require.Equal(t, tc.want, got)
			require.Equal(t, tc.ended, ended)
		})
	}
}
