package pd

import (
	"cmp"
	"encoding/binary"

	"ordeal/internal/kv/engine"
	"ordeal/internal/kv/proto/metapb"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/wire"
)

// The cluster ID is random, so that no two clusters share one. The first PD leader generates it and
// appends it to the log before handling any request. Stores learn it when they register. Nodes
// persist the ID and reject peers that present a different one, so two clusters cannot corrupt each
// other even if a node is started with an address of the wrong cluster.

// clusterIDsDiffer reports whether a and b identify different clusters. A zero ID matches any
// cluster.
func clusterIDsDiffer(a, b uint64) bool { return a != 0 && b != 0 && a != b }

// ClusterID returns the cluster ID. Until the member has learned the ID, it returns the part
// derived from the configuration (Config.InitialCluster).
func (m *Member) ClusterID() uint64 { return cmp.Or(m.rep.clusterID, uint64(m.cfg.InitialCluster)) }

// loadClusterID reads the cluster ID from disk, unless the configuration sets one. Clusters that
// predate random IDs store it in their bootstrap record.
func (r *replica) loadClusterID() {
	r.clusterID = r.cfg.ClusterID
	if r.clusterID != 0 {
		return
	}
	if raw, ok := r.eng.Get(engine.PDKey(keyClusterID)); ok {
		r.clusterID = binary.BigEndian.Uint64(raw)
		return
	}
	raw, _ := r.eng.Get(engine.PDKey(keyCluster))
	r.clusterID = wire.MustDecode[metapb.Cluster](raw).GetId()
}

// initialClusterBits is the number of low bits of a generated ID that hold Config.InitialCluster.
const initialClusterBits = 32

// proposeClusterID proposes a cluster ID on a new leader if the group has none. The ID is derived
// from the nonce, so it consumes no further randomness.
func (r *replica) proposeClusterID() {
	if r.clusterID != 0 || !r.hasAppliedOwnTerm() || r.clusterIDProposalTerm == r.group.Term() {
		return
	}
	// The nonce must not yield 0, which means that there is no ID.
	id := max(r.nonce, 1)
	if r.cfg.InitialCluster != 0 {
		id = id<<initialClusterBits | uint64(r.cfg.InitialCluster)
	}
	w := &ordealpb.PDWrites{Writes: []*ordealpb.PDWrite{
		{Key: engine.PDKey(keyClusterID), Value: binary.BigEndian.AppendUint64(nil, id)},
	}}
	// No response waits for this entry, so it takes no new sequence number. If the proposal is
	// dropped, the next call retries.
	if err := r.group.Propose(r.appliedSeq, wire.Marshal(w)); err == nil {
		r.clusterIDProposalTerm = r.group.Term()
	}
}

// adoptClusterID adopts the cluster ID if w writes it.
func (r *replica) adoptClusterID(w *ordealpb.PDWrites) {
	if r.clusterID != 0 {
		return
	}
	if write := findWrite(w, keyClusterID); write != nil {
		r.clusterID = binary.BigEndian.Uint64(write.GetValue())
	}
}
