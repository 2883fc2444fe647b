package pd

import (
	"cmp"
	"encoding/binary"
	"slices"

	"ordeal/internal/engine"
	"ordeal/internal/proto/metapb"
	"ordeal/internal/proto/ordealpb"
	"ordeal/internal/proto/pdpb"
	"ordeal/internal/proto/wire"
	"ordeal/world"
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
	if r.clusterID != 0 || !r.hasCaughtUp() || r.clusterIDProposalTerm == r.group.Term() {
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
	// If the proposal is dropped, the next call retries.
	if err := r.group.Propose(r.appliedSeq, wire.Marshal(w)); err == nil {
		r.clusterIDProposalTerm = r.group.Term()
	}
}

// adoptClusterID adopts the cluster ID if w writes it.
func (r *replica) adoptClusterID(w *ordealpb.PDWrites) {
	if r.clusterID != 0 {
		return
	}
	key := engine.PDKey(keyClusterID)
	for _, write := range w.GetWrites() {
		if slices.Equal(write.GetKey(), key) {
			r.clusterID = binary.BigEndian.Uint64(write.GetValue())
		}
	}
}

// A PD that has lost its data looks like a new one. If a new store bootstrapped it, clients would
// find no keys, and the rebuild would later discard their writes. The difference is that the stores
// of the lost PD keep calling. An empty PD therefore listens for them during Config.BootstrapDelay,
// and admits no store while they call. A new store then joins the cluster after the rebuild.

// OtherCluster returns the ID of another cluster whose nodes are calling this member, or 0.
func (m *Member) OtherCluster() uint64 {
	if m.cfg.OtherCluster == nil {
		return 0
	}
	return m.cfg.OtherCluster(m.rep.clusterID)
}

// checkMayBootstrap returns a retryable error if req would begin a new cluster, and must wait.
func (m *Member) checkMayBootstrap(req *ordealpb.PDRequest) error {
	if m.bootstrapped || m.rebuild != nil || (req.GetBootstrap() == nil && req.GetPutStore() == nil) {
		return nil
	}
	if other := m.OtherCluster(); other != 0 {
		return requestErrorf(pdpb.ErrorType_UNKNOWN, "the placement driver is empty, but nodes of cluster %d "+
			"are calling it, so it must be rebuilt; see `ordeal ctl doctor`", other)
	}
	// Stores may register meanwhile. Until they have, PD cannot respond to them, and their search for
	// its leader would take several seconds.
	if req.GetBootstrap() != nil && m.now.Sub(m.startedAt) < m.cfg.BootstrapDelay {
		return requestErrorf(pdpb.ErrorType_UNKNOWN, "the placement driver has just started, and listens for "+
			"the stores of an earlier cluster")
	}
	return nil
}

// postponeBootstrap makes a store repeat its offer of the first region if that must wait, and
// reports whether it has done so. A store takes any error as the sign that another store has
// bootstrapped the cluster, so the response is a redirection without a target.
func (m *Member) postponeBootstrap(ev *world.Event, req *ordealpb.PDRequest) bool {
	if ev.Kind != world.EventMessage || req.GetBootstrap() == nil || m.checkMayBootstrap(req) == nil {
		return false
	}
	m.replyNow(ev, m.notLeaderResponse(req.GetId()))
	return true
}
