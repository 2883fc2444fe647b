package pdcheck

import (
	"errors"
	"slices"

	"google.golang.org/protobuf/proto"

	"ordeal/cluster"
	"ordeal/internal/proto/metapb"
	"ordeal/internal/proto/ordealpb"
	"ordeal/internal/proto/pdpb"
	"ordeal/internal/proto/wire"
	"ordeal/internal/setting"
	"ordeal/internal/xrand"
	"ordeal/internal/xslices"
	"ordeal/pd"
	"ordeal/world"
)

// The amounts by which a store's checkpoint may lag behind PD's reservations.
const (
	checkpointLagIDs    = 1000
	checkpointLagMillis = 5000
)

// activeStores returns the stores that are not tombstones.
func (g *realGroup) activeStores() []*reportingStore {
	return xslices.Filter(g.stores, func(s *reportingStore) bool {
		return s.meta.GetState() != metapb.StoreState_Tombstone
	})
}

// id returns the ID of the store.
func (s *reportingStore) id() uint64 { return s.meta.GetId() }

// sendHeartbeats sends the heartbeats of the region and of all active stores. The responses must
// leave each store with a recent checkpoint.
func (g *realGroup) sendHeartbeats() {
	g.post(g.region)
	ids, millis := g.leader().Reserved()
	for _, s := range g.activeStores() {
		g.postAs(s, &pdpb.StoreHeartbeatRequest{Stats: &pdpb.StoreStats{StoreId: s.id()}})
	}
	g.collect(pdpb.ErrorType_OK)
	for _, s := range g.activeStores() {
		c := s.checkpoint
		g.require(ids < c.GetIdBound()+checkpointLagIDs && uint64(millis) < c.GetTimestampBound()+checkpointLagMillis,
			"a checkpoint reserves IDs up to %d and milliseconds up to %d, want about %d and %d",
			c.GetIdBound(), c.GetTimestampBound(), ids, millis)
		g.requireEqual("the recovery in a checkpoint", c.GetRecovery(), g.recovery)
	}
}

// verifyState makes every call that only reads, and compares the responses with the model.
func (g *realGroup) verifyState() {
	g.sendHeartbeats()
	header := &pdpb.ResponseHeader{ClusterId: g.clusterID}
	r, leader := g.region.GetRegion(), g.region.GetLeader()
	found := &pdpb.GetRegionResponse{Header: header, Region: r, Leader: leader}
	store := xrand.Pick(g.rng, g.activeStores()...)
	stores := xslices.Map(g.stores, func(s *reportingStore) *metapb.Store { return s.meta })
	reads := []struct{ request, want proto.Message }{
		{&pdpb.IsBootstrappedRequest{}, &pdpb.IsBootstrappedResponse{Header: header, Bootstrapped: true}},
		{&pdpb.GetMembersRequest{}, g.memberList()},
		{&pdpb.GetAllStoresRequest{}, &pdpb.GetAllStoresResponse{Header: header, Stores: stores}},
		{
			&pdpb.GetStoreRequest{StoreId: store.id()},
			&pdpb.GetStoreResponse{Header: header, Store: store.meta, Stats: &pdpb.StoreStats{StoreId: store.id()}},
		},
		{&pdpb.GetRegionRequest{}, found},
		{&pdpb.GetRegionByIDRequest{RegionId: r.GetId()}, found},
		{&pdpb.ScanRegionsRequest{}, &pdpb.ScanRegionsResponse{
			Header:      header,
			RegionMetas: []*metapb.Region{r},
			Leaders:     []*metapb.Peer{leader},
			Regions:     []*pdpb.Region{{Region: r, Leader: leader}},
		}},
		{&ordealpb.SafePointsRequest{}, &pdpb.GetGCStateResponse{Header: header, GcState: g.safePoints}},
		{&ordealpb.RecoveryRequest{}, &ordealpb.RecoveryResponse{Header: header, Record: g.recovery}},
	}
	for _, read := range reads {
		g.post(read.request)
	}
	for i, resp := range g.collect(pdpb.ErrorType_OK) {
		g.requireEqual("the response to "+wire.BodyName(resp), wire.Inner(resp), reads[i].want)
	}

	g.verifyVersion()
	want := g.settings.Values()
	delete(want, "pd.schedulers") // PD may add its checkers to the list
	changes := describeChanges(want, setting.Decode(g.call(&ordealpb.PolicyRequest{}).GetPolicy().GetSettings()))
	g.require(changes == "", "PD has other settings than expected: %s", changes)
}

// verifyVersion compares the cluster version with the model.
func (g *realGroup) verifyVersion() {
	g.requireEqual("the cluster version", g.call(&ordealpb.VersionsRequest{}).GetVersions().GetCluster(), g.version)
}

// memberList returns the correct response to get_members.
func (g *realGroup) memberList() *pdpb.GetMembersResponse {
	list := &pdpb.GetMembersResponse{Header: &pdpb.ResponseHeader{ClusterId: g.clusterID}}
	for _, m := range g.voters {
		urls := []string{world.Addr{Node: m.id}.String()}
		info := &pdpb.Member{Name: cluster.PDName(m.id), MemberId: uint64(m.id), ClientUrls: urls}
		list.Members = append(list.Members, info)
		if m == g.leader() {
			list.Leader, list.EtcdLeader = info, info
		}
	}
	return list
}

// verifyMembers checks the followers, the removed members, and the leader's list of the nodes.
func (g *realGroup) verifyMembers() {
	g.idle(schedulingTicks)
	g.awaitSettled(0)
	if len(g.voters) > 1 {
		g.verifyFollower(g.anyFollower())
	}
	for _, m := range g.retired {
		g.verifyRetired(m)
	}
	g.retired = nil

	versions := g.leader().Versions()
	got := xslices.Map(slices.Concat(versions.GetStores(), versions.GetMembers()), (*ordealpb.VersionReport).GetId)
	want := xslices.Map(g.activeStores(), (*reportingStore).id)
	for _, m := range g.voters {
		want = append(want, uint64(m.id))
	}
	g.require(slices.Equal(got, want), "PD lists the versions of the nodes %v, want %v", got, want)
}

// verifyFollower checks that m lists the members itself, and redirects other calls to the leader.
// Only a caller with an older list of the members gets the current one.
func (g *realGroup) verifyFollower(m *realMember) {
	members := g.leader().Members()
	known := xrand.Pick(g.rng, 0, members.GetVersion())
	listing := g.sendTo(m, adminNode, wire.Wrap(&ordealpb.PDRequest{}, &pdpb.GetMembersRequest{}))
	other := g.sendTo(m, adminNode, wire.Wrap(&ordealpb.PDRequest{MembersVersion: known}, &pdpb.AllocIDRequest{}))
	g.deliverAll()

	want := &ordealpb.PDResponse{
		Id:        other,
		NotLeader: &ordealpb.NotPDLeader{Leader: world.Addr{Node: g.leader().id}.String()},
	}
	if known < members.GetVersion() {
		want.PdMembers = members
	}
	g.requireEqual("a follower's redirection", g.responses[other], want)
	g.requireEqual("a follower's list of the members", g.responses[listing].GetGetMembers(), g.memberList())
}

// verifyRetired checks that a removed member stops, and does not start again.
func (g *realGroup) verifyRetired(m *realMember) {
	if m.Member == nil {
		return
	}
	// It queries the others once per heartbeat. If it has missed its removal, it first campaigns.
	limit := 2 * raftHeartbeatTicks
	if g.retryTicks > 0 {
		limit += failoverTicks
	}
	g.await(limit, func() bool { return m.Removed() && m.Fenced() }, "stopping the removed %s", mention(m.id))
	m.powerOff()
	err := g.tryStart(m)
	g.require(errors.Is(err, pd.ErrRemoved), "the start of the removed %s returned the error %v, want %v",
		mention(m.id), err, pd.ErrRemoved)
	m.powerOff()
}
