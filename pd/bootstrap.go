package pd

import (
	"slices"

	"ordeal/internal/kv/event"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/pdpb"
	"ordeal/internal/kv/proto/region"
	"ordeal/internal/kv/proto/wire"
	"ordeal/internal/xslices"
	"ordeal/pd/core"
	"ordeal/world"
)

// bootstrap registers the first region and its store. It succeeds once per cluster. The region must
// cover all keys.
func (m *Member) bootstrap(req *pdpb.BootstrapRequest) error {
	r := req.GetRegion()
	switch {
	case m.bootstrapped:
		return requestErrorf(pdpb.ErrorType_ALREADY_BOOTSTRAPPED, "the cluster is already bootstrapped")
	case len(r.GetStartKey()) > 0 || len(r.GetEndKey()) > 0:
		return requestErrorf(pdpb.ErrorType_INVALID_VALUE, "the first region must cover all keys, got %s",
			region.Format(r))
	case region.FindPeer(r, req.GetStore().GetId()) == nil:
		return requestErrorf(pdpb.ErrorType_INVALID_VALUE, "store %d has no peer of %s",
			req.GetStore().GetId(), region.Format(r))
	}
	// Validate the region with a dry run, since a rejected request must have no effect.
	scratch := core.NewCluster(core.Liveness{})
	if _, err := scratch.ProcessHeartbeat(&core.RegionInfo{Region: r}); err != nil {
		return err
	}
	if err := m.putStore(req.GetStore()); err != nil {
		return err
	}
	_, err := m.cluster.ProcessHeartbeat(&core.RegionInfo{Region: r})
	wire.Must(err, "pd: add the first region") // it is valid, and there are no others
	first := &pdpb.RegionHeartbeatRequest{Region: r}
	event.Publish(&m.cfg.Events.RegionHandled, RegionHandled{Source: m.source(), Heartbeat: first})

	// The store chose these IDs, so they must never be allocated.
	m.ids.skip(r.GetId(), m.saveIDs)
	for _, p := range r.GetPeers() {
		m.ids.skip(p.GetId(), m.saveIDs)
	}
	m.outbox.put(numberedKey(prefixRegion, r.GetId()), wire.Marshal(r))
	m.saveCluster()
	m.bootstrapped = true
	return nil
}

// A PD that has lost its data looks like a new one. If a new store bootstrapped it, clients would
// find no keys, and the rebuild would later discard their writes. Only Config.FirstStores therefore
// create a cluster, and only together. A store that has data belongs to its cluster and cannot
// register, and a store that is added later has another ID. A flag that marks the first start would be
// simpler, but service managers repeat the flags at every start.
//
// The first stores may all be gone, and their IDs reused. An empty PD therefore also listens for the
// other stores during Config.BootstrapDelay, and admits no store while they call.

// AwaitedFirstStores returns the stores that have yet to register before this leader creates a cluster.
func (m *Member) AwaitedFirstStores() []uint64 {
	return xslices.Filter(m.cfg.FirstStores, func(id uint64) bool {
		_, isRegistered := m.cluster.Store(id, m.now)
		return !isRegistered && !m.bootstrapped && m.rebuild == nil
	})
}

// OtherCluster returns the ID of another cluster whose nodes are calling this member, or 0.
func (m *Member) OtherCluster() uint64 {
	if m.cfg.OtherCluster == nil {
		return 0
	}
	return m.cfg.OtherCluster(m.rep.clusterID)
}

// checkMayBootstrap returns a retryable error if req would begin a new cluster, and must wait.
func (m *Member) checkMayBootstrap(req *ordealpb.PDRequest) error {
	isEmpty := !m.bootstrapped && m.rebuild == nil
	addsStore := req.GetBootstrap() != nil || req.GetPutStore() != nil
	if !isEmpty || !addsStore {
		return nil
	}
	if other := m.OtherCluster(); other != 0 {
		return requestErrorf(pdpb.ErrorType_UNKNOWN,
			"the placement driver is empty, but nodes of cluster %d are calling it, "+
				"so it must be rebuilt; see `ordeal ctl doctor`", other)
	}
	awaited := m.AwaitedFirstStores()
	if len(awaited) > 0 && !slices.Contains(m.cfg.FirstStores, req.GetPutStore().GetStore().GetId()) {
		return requestErrorf(pdpb.ErrorType_UNKNOWN, "the placement driver is empty, and creates a cluster "+
			"only once the stores %v have started; see `ordeal ctl doctor`", awaited)
	}
	// Stores may register meanwhile. Until they have, PD cannot respond to them, and their search
	// for its leader would take several seconds.
	if req.GetBootstrap() != nil && m.now.Sub(m.startedAt) < m.cfg.BootstrapDelay {
		return requestErrorf(pdpb.ErrorType_UNKNOWN,
			"the placement driver has just started, and listens for the stores of an earlier cluster")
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
