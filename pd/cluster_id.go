package pd

import (
	"cmp"
	"encoding/binary"
	"slices"

	"google.golang.org/protobuf/proto"

	"ordeal/internal/engine"
	"ordeal/internal/proto/metapb"
	"ordeal/internal/proto/ordealpb"
	"ordeal/internal/proto/wire"
)

// The id of a cluster is a random number, so that no two clusters have the same one. The first leader of PD's group draws
// it and puts it into the log before it handles any request. Stores learn it when they are registered. Nodes keep it on
// their disks, and whoever shows another one is refused: nodes of two clusters can't harm each other, even if one is
// started with an address of the other.

// differ says whether two ids are those of different clusters. Who has no id yet may belong to any.
func differ(a, b uint64) bool { return a != 0 && b != 0 && a != b }

// ClusterID is the id of the cluster. As long as this member does not know it, it is the part that follows from the
// configuration.
func (m *Member) ClusterID() uint64 { return cmp.Or(m.rep.clusterID, uint64(m.cfg.InitialCluster)) }

// loadClusterID reads the id, unless the configuration has one. Clusters that are older than drawn ids have it with what
// says that they are bootstrapped.
func (r *replica) loadClusterID() error {
	if r.clusterID = r.cfg.ClusterID; r.clusterID != 0 {
		return nil
	}
	if raw, ok := r.eng.Get(engine.PDKey(keyClusterID)); ok {
		r.clusterID = binary.BigEndian.Uint64(raw)
		return nil
	}
	raw, _ := r.eng.Get(engine.PDKey(keyCluster))
	old := &metapb.Cluster{}
	err := proto.Unmarshal(raw, old)
	r.clusterID = old.GetId()
	return err
}

// proposeClusterID has a new leader draw the id if the group has none. The nonce is the world's randomness, and nothing
// else is drawn from it.
func (r *replica) proposeClusterID() {
	if r.clusterID != 0 || !r.hasCaughtUp() || r.idProposed == r.group.Term() {
		return
	}
	id := max(r.nonce, 1)
	if r.cfg.InitialCluster != 0 {
		id = id<<32 | uint64(r.cfg.InitialCluster)
	}
	w := &ordealpb.PDWrites{Writes: []*ordealpb.PDWrite{
		{Key: engine.PDKey(keyClusterID), Value: binary.BigEndian.AppendUint64(nil, id)},
	}}
	if r.group.Propose(r.reached, wire.Marshal(w)) == nil {
		r.idProposed = r.group.Term()
	}
}

// noteClusterID takes over the id if w has it.
func (r *replica) noteClusterID(w *ordealpb.PDWrites) {
	if r.clusterID != 0 {
		return
	}
	key := engine.PDKey(keyClusterID)
	for _, one := range w.GetWrites() {
		if slices.Equal(one.GetKey(), key) {
			r.clusterID = binary.BigEndian.Uint64(one.GetValue())
		}
	}
}
