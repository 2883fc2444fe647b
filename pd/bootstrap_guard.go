package pd

import (
	"ordeal/internal/proto/ordealpb"
	"ordeal/internal/proto/pdpb"
	"ordeal/world"
)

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
