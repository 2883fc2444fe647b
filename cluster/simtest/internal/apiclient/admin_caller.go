package apiclient

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"

	"ordeal/cluster/internal/names"
	"ordeal/harness/calls"
	"ordeal/internal/kv/event"
	"ordeal/internal/kv/proto/kvrpcpb"
	"ordeal/internal/kv/proto/metapb"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/region"
	"ordeal/internal/kv/proto/wire"
	"ordeal/internal/phrase"
	"ordeal/internal/xrand"
	"ordeal/internal/xslices"
	"ordeal/nemesis/target"
	"ordeal/system/kvclient"
	"ordeal/workloads"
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
// do not coordinate. The requests may be valid, invalid or stale, and are not retried. Several
// procs may use a caller at once.
//
// The caller checks that stale requests are rejected. The invariants check the other preconditions.
// A request may leave a region with one voter, so no disk may be damaged while the caller is in
// use.
type AdminCaller struct {
	// Env connects the caller to its run.
	Env Env
	// Start and End bound the key range. An empty End is the end of the key space.
	Start, End []byte
	// Kinds lists the requests to choose from. It must not be empty.
	Kinds []AdminKind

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

// Next returns the call of a turn that runs in p. It goes to a leader, unless it is unusual, and
// prefers the regions with the given IDs. There is no call if no region in the range has a leader,
// or if the step does not allow the request that was chosen.
func (c *AdminCaller) Next(p world.Proc, turn calls.Turn, preferred ...uint64) (calls.Call, error) {
	peers := c.Peers()
	leaders := xslices.Filter(peers, func(v event.Peer) bool { return v.Leader })
	if len(leaders) == 0 {
		return calls.Call{}, calls.ErrNoCall
	}
	g := c.newGenerator(p, turn.Rand)
	receivers := xslices.Filter(leaders, func(v event.Peer) bool {
		return slices.Contains(preferred, v.Region.GetId())
	})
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
	kind := c.chooseKind(turn, len(leaders))
	if !turn.Step.Allows(string(kind)) {
		return calls.Call{}, calls.ErrNoCall
	}
	req := wire.Wrap(&ordealpb.AdminRequest{Context: ctx}, g.body(kind))
	return calls.Call{
		Variant:  string(kind),
		Describe: func() phrase.Text { return describeRequest(to, req) },
		Do:       func() (fmt.Stringer, error) { return nil, c.send(p, to, req) },
	}, nil
}

// StuckJoints returns the IDs of the regions whose joint configurations may not end by themselves.
func (c *AdminCaller) StuckJoints() []uint64 {
	isStuck := func(r target.Region) bool { return r.Joint && slices.Contains(c.explicit, r.ID) }
	return xslices.Select(c.Env.Cluster.Regions(), isStuck, func(r target.Region) uint64 { return r.ID })
}

// MayEnterJoint reports whether a region that was asked to stay in a joint configuration has no
// leader. Its next leader may commit such a change, even if the request has long timed out.
func (c *AdminCaller) MayEnterJoint() bool {
	return slices.ContainsFunc(c.Env.Cluster.Regions(), func(r target.Region) bool {
		return r.Leader == 0 && slices.Contains(c.explicit, r.ID)
	})
}

// newGenerator returns a generator that lacks only its regions.
func (c *AdminCaller) newGenerator(p world.Proc, rng *rand.Rand) *adminGenerator {
	cluster := c.Env.Cluster
	leaving := cluster.Decommissioning()
	inService := func(n world.NodeID) bool { return !slices.Contains(leaving, n) }
	return &adminGenerator{
		rng:    rng,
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
func (c *AdminCaller) chooseKind(turn calls.Turn, regions int) AdminKind {
	kind := xrand.Pick(turn.Rand, c.Kinds...)
	switch {
	case turn.Rand.IntN(maintenanceOdds) == 0 || (kind == adminSplit && regions >= adminRegionsMax):
		return adminMaintenance
	case kind == adminMerge && regions < adminRegionsMin && turn.Step.Allows(string(adminSplit)):
		return xrand.Pick(turn.Rand, adminMerge, adminSplit)
	}
	return kind
}

// send sends a request to a peer and checks the response, if one arrives. It returns the error of
// calls.Call.Do.
func (c *AdminCaller) send(p world.Proc, to event.Peer, req *ordealpb.AdminRequest) error {
	if req.GetChangePeerV2().GetExplicitLeave() {
		c.explicit = append(c.explicit, to.Region.GetId())
	}
	resp, err := kvclient.ProcCaller(p).CallStore(world.Addr{Node: to.Store}, req, apiCallTimeout)
	if err != nil {
		return err
	}
	c.Env.OnCheck()
	regionErr, invalid, ok := wire.Errors(req, resp)
	switch {
	case !ok:
		return errors.New("unexpected response")
	case invalid != "":
		return workloads.NoEffect(errors.New(invalid))
	case regionErr != nil:
		return regionRefusal(regionErr)
	}
	if isStaleRequest(req, to.Region.GetRegionEpoch()) {
		epoch := req.GetContext().GetRegionEpoch()
		return c.Env.Property.Violation(
			"%s executed a %s for conf_ver %d and version %d, although it already had %s",
			phrase.Store(to.Store), wire.Inner(req).ProtoReflect().Descriptor().Name(),
			epoch.GetConfVer(), epoch.GetVersion(), names.Region(to.Region))
	}
	for _, r := range resp.GetAdmin().GetRegions() {
		event.Publish(&c.Env.StoreEvents.AdminReplied, event.AdminReplied{Region: r})
	}
	return nil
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
