package apiclient

import (
	"slices"

	"ordeal/internal/event"
	"ordeal/internal/phrase"
	"ordeal/internal/proto/kvrpcpb"
	"ordeal/internal/proto/metapb"
	"ordeal/internal/proto/ordealpb"
	"ordeal/internal/proto/region"
	"ordeal/internal/proto/wire"
	"ordeal/internal/xrand"
	"ordeal/internal/xslices"
	"ordeal/system/kvclient"
	"ordeal/world"
)

const (
	// adminRegionsMin is the number of regions in the range below which splits are more frequent.
	adminRegionsMin = 3
	// adminRegionsMax is the number of regions in the range at which splits stop.
	adminRegionsMax = 6
	// One request in maintenanceOdds does not change its region.
	maintenanceOdds = 16
)

// AdminCaller sends generated admin requests to the regions of a key range, like administrators who
// do not coordinate. The requests may be valid, invalid or stale, and are not retried. Several procs
// may call Call at once.
//
// The caller checks that stale requests are rejected. The invariants check the other preconditions.
// A request may leave a region with one voter, so no disk may be damaged while the caller is in use.
type AdminCaller struct {
	// Env connects the caller to its run.
	Env Env
	// Start and End bound the key range. An empty End is the end of the key space.
	Start, End []byte
	// Kinds lists the requests to choose from. It must not be empty.
	Kinds []AdminKind
	// Allows reports whether the caller may send the requests of a fault family. It must accept Kinds.
	Allows func(family string) bool

	// used lists the descriptors on which earlier requests were based.
	used []*metapb.Region
	// explicit lists the regions that were requested to stay in a joint configuration.
	explicit []uint64
}

// Peers returns the running, initialized peers in the key range.
func (c *AdminCaller) Peers() []event.Peer {
	return xslices.Filter(c.Env.Cluster.Peers(nil), func(v event.Peer) bool {
		return v.Initialized && region.Overlaps(v.Region.GetStartKey(), v.Region.GetEndKey(), c.Start, c.End)
	})
}

// Call sends one request, usually to a leader, and waits for the response. It prefers the regions
// with the given IDs. It does nothing if no region in the range has a leader, or if it has chosen a
// request that is not allowed.
func (c *AdminCaller) Call(p world.Proc, log AdminLog, preferred ...uint64) {
	peers := c.Peers()
	leaders := xslices.Filter(peers, func(v event.Peer) bool { return v.Leader })
	if len(leaders) == 0 {
		return
	}
	g := c.newGenerator(p)
	receivers := xslices.Filter(leaders, func(v event.Peer) bool { return slices.Contains(preferred, v.Region.GetId()) })
	if len(receivers) == 0 {
		receivers = leaders
	}
	if g.isUnusual() {
		receivers = peers
	}
	to := xrand.Pick(g.rng, receivers...)

	g.region = to.Region
	g.nearby = xslices.Map(peers, func(v event.Peer) *metapb.Region { return v.Region })
	if !slices.Contains(c.used, to.Region) {
		c.used = append(c.used, to.Region)
	}
	if g.isUnusual() {
		earlier := xslices.Filter(c.used, func(r *metapb.Region) bool { return r.GetId() == to.Region.GetId() })
		g.region = xrand.Pick(g.rng, earlier...)
	}
	if g.isUnusual() {
		g.nearby = c.used
	}

	ctx := &kvrpcpb.Context{
		RegionId:    g.region.GetId(),
		RegionEpoch: g.region.GetRegionEpoch(),
		Peer:        &metapb.Peer{Id: to.Peer, StoreId: uint64(to.Store)},
	}
	kind := c.chooseKind(p, len(leaders))
	if !c.Allows(string(kind)) {
		return
	}
	req := wire.Wrap(&ordealpb.AdminRequest{Context: ctx}, g.body(kind))
	end := log(string(kind), describeRequest(to, req))
	end(c.send(p, to, req))
}

// LeaveJoints makes one attempt to end each joint configuration that may not end by itself.
func (c *AdminCaller) LeaveJoints(p world.Proc, log AdminLog) {
	for _, r := range c.Env.Cluster.Regions() {
		if r.Joint && slices.Contains(c.explicit, r.ID) {
			end := log("" /* family */, phrase.Format("ends the joint configuration of %s", phrase.Region(r.ID)))
			if err := c.Env.Cluster.LeaveJoint(p, r.ID); err != nil {
				end(err.Error(), false /* inert */) // the region may stay joint until the next attempt
			}
		}
	}
}

// newGenerator returns a generator that lacks only its regions.
func (c *AdminCaller) newGenerator(p world.Proc) *adminGenerator {
	cluster := c.Env.Cluster
	leaving := cluster.Decommissioning()
	inService := func(n world.NodeID) bool { return !slices.Contains(leaving, n) }
	return &adminGenerator{
		rng:    p.Rand(),
		stores: xslices.Select(cluster.Stores(), inService, func(n world.NodeID) uint64 { return uint64(n) }),
		allocID: func() uint64 {
			id, _ := cluster.AdminClient(p).AllocID() // without an ID, the request is merely invalid
			return id
		},
		extendKey: func(boundary []byte, suffix string) []byte {
			return cluster.Boundary(append(slices.Clip(cluster.UserKey(boundary)), suffix...))
		},
	}
}

// chooseKind returns the kind of the next request. It keeps the number of regions high enough for
// merges, and low enough for requests to conflict.
func (c *AdminCaller) chooseKind(p world.Proc, regions int) AdminKind {
	kind := xrand.Pick(p.Rand(), c.Kinds...)
	switch {
	case p.Rand().IntN(maintenanceOdds) == 0 || (kind == adminSplit && regions >= adminRegionsMax):
		return adminMaintenance
	case kind == adminMerge && regions < adminRegionsMin && c.Allows(string(adminSplit)):
		return xrand.Pick(p.Rand(), adminMerge, adminSplit)
	}
	return kind
}

// send sends a request to a peer and checks the response, if one arrives. It returns the result as
// AdminLog needs it.
func (c *AdminCaller) send(p world.Proc, to event.Peer, req *ordealpb.AdminRequest) (result string, inert bool) {
	if req.GetChangePeerV2().GetExplicitLeave() {
		c.explicit = append(c.explicit, to.Region.GetId())
	}
	resp, err := kvclient.ProcCaller(p).CallStore(world.Addr{Node: to.Store}, req, apiCallTimeout)
	if err != nil {
		return err.Error(), false
	}
	c.Env.OnCheck()
	regionErr, invalid, ok := wire.Errors(req, resp)
	switch {
	case !ok:
		return "unexpected response", false
	case invalid != "":
		return "rejected: " + invalid, true
	case regionErr != nil:
		return describeRegionError(regionErr)
	}
	if isStaleRequest(req, to.Region.GetRegionEpoch()) {
		epoch := req.GetContext().GetRegionEpoch()
		c.Env.Violate(nil, "store %d executed a %s for conf_ver %d and version %d, although it already had %s",
			to.Store, wire.Inner(req).ProtoReflect().Descriptor().Name(),
			epoch.GetConfVer(), epoch.GetVersion(), region.Format(to.Region))
	}
	for _, r := range resp.GetAdmin().GetRegions() {
		c.Env.StoreEvents.AdminReplied.Publish(event.AdminReplied{Region: r})
	}
	return "ok", false
}

// isStaleRequest reports whether req depends on a part of the epoch that is older than in applied.
func isStaleRequest(req *ordealpb.AdminRequest, applied *metapb.RegionEpoch) bool {
	epoch := req.GetContext().GetRegionEpoch()
	staleMembers := epoch.GetConfVer() < applied.GetConfVer()
	switch wire.Inner(req).(type) {
	case *ordealpb.SplitRequest, *ordealpb.MergeRequest:
		return staleMembers || epoch.GetVersion() < applied.GetVersion()
	case *ordealpb.ChangePeerRequest, *ordealpb.ChangePeerV2Request:
		return staleMembers
	}
	return false
}
