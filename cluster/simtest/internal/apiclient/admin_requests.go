package apiclient

import (
	"bytes"
	"math/rand/v2"
	"slices"

	"google.golang.org/protobuf/proto"

	"ordeal/internal/kv/proto/metapb"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/pdpb"
	"ordeal/internal/kv/proto/region"
	"ordeal/internal/xrand"
	"ordeal/internal/xslices"
)

// AdminKind is a kind of admin request. It is named after the fault variant that makes such
// requests.
type AdminKind string

// The kinds of admin request.
const (
	adminSplit       AdminKind = "split/single"
	adminMerge       AdminKind = "merge"
	adminConfChange  AdminKind = "conf-change/simple"
	adminJoint       AdminKind = "conf-change/joint"
	adminTransfer    AdminKind = "transfer-leader/store"
	adminMaintenance AdminKind = "admin/command"
)

// AdminKinds returns the kinds of request that change a region. Merges are listed several times,
// because they have the most preconditions.
func AdminKinds() []AdminKind {
	return []AdminKind{adminMerge, adminMerge, adminMerge, adminSplit, adminConfChange, adminJoint, adminTransfer}
}

const (
	// One in unusualOdds of a request's values is chosen without regard to validity.
	unusualOdds = 6
	// adminListMax is the usual bound on the keys of a split and the changes of a joint request.
	adminListMax = 3
	// splitInfix separates a region's start key from the character that makes it a split key.
	splitInfix = "~cut"
)

// adminGenerator generates one admin request for a region. Any request that a correct store accepts
// leaves a cluster that PD can repair.
type adminGenerator struct {
	rng *rand.Rand
	// region is the descriptor on which the request is based. It may be stale.
	region *metapb.Region
	// nearby lists descriptors of the region and of others around it. It is not empty.
	nearby []*metapb.Region
	// stores lists the stores that may receive a new peer.
	stores []uint64
	// allocID returns an ID that is higher than those of all earlier peers, or 0.
	allocID func() uint64
	// extendKey returns the region boundary whose user key is that of boundary, followed by suffix.
	extendKey func(boundary []byte, suffix string) []byte
}

// isUnusual decides whether the next value is chosen without regard to validity.
func (g *adminGenerator) isUnusual() bool { return g.rng.IntN(unusualOdds) == 0 }

// body returns the body of a request of the given kind.
func (g *adminGenerator) body(kind AdminKind) proto.Message {
	switch kind {
	case adminSplit:
		return &ordealpb.SplitRequest{SplitKeys: g.splitKeys(), RightDerive: g.rng.IntN(2) == 0}
	case adminMerge:
		return &ordealpb.MergeRequest{Target: g.mergeTarget()}
	case adminConfChange:
		return g.change()
	case adminJoint:
		return &ordealpb.ChangePeerV2Request{Changes: g.changes(), ExplicitLeave: g.rng.IntN(2) == 0}
	case adminTransfer:
		return &ordealpb.TransferLeaderRequest{Peer: g.member()}
	}
	// The safe point is 0, because only the garbage collector may advance it.
	collect := &ordealpb.CollectGarbageRequest{}
	if g.isUnusual() {
		collect.StartKey = []byte(splitInfix)
	}
	return xrand.Pick[proto.Message](g.rng, &ordealpb.ConsistencyCheckRequest{}, collect)
}

// splitKeys returns keys that usually ascend and follow the region's start key.
func (g *adminGenerator) splitKeys() (keys [][]byte) {
	start := g.region.GetStartKey()
	for range 1 + g.rng.IntN(adminListMax) {
		character := 'a' + g.rng.Int32N('z'-'a')
		keys = append(keys, g.extendKey(start, splitInfix+string(character)))
	}
	slices.SortFunc(keys, bytes.Compare)
	if g.isUnusual() {
		unencoded := append(slices.Clip(start), splitInfix...)
		keys[g.rng.IntN(len(keys))] = xrand.Pick(g.rng, nil, start, g.region.GetEndKey(), keys[0], unencoded)
	}
	return keys
}

// mergeTarget usually returns a neighbor. The first and the last region count as neighbors, because
// the empty key bounds both.
func (g *adminGenerator) mergeTarget() *metapb.Region {
	neighbors := xslices.Filter(g.nearby, func(r *metapb.Region) bool {
		return bytes.Equal(r.GetEndKey(), g.region.GetStartKey()) || bytes.Equal(r.GetStartKey(), g.region.GetEndKey())
	})
	if len(neighbors) == 0 || g.isUnusual() {
		return xrand.Pick(g.rng, g.nearby...)
	}
	return xrand.Pick(g.rng, neighbors...)
}

// member returns a peer of the region.
func (g *adminGenerator) member() *metapb.Peer { return xrand.Pick(g.rng, g.region.GetPeers()...) }

// change returns any type of change for a member or a new peer. The peer's ID may be missing, or
// contradict its store.
func (g *adminGenerator) change() *ordealpb.ChangePeerRequest {
	store := xrand.Pick(g.rng, g.member().GetStoreId(), xrand.Pick(g.rng, g.stores...))
	id := region.FindPeer(g.region, store).GetId()
	if id == 0 || g.isUnusual() {
		id = g.allocID()
	}
	if g.isUnusual() {
		id = xrand.Pick(g.rng, 0, g.member().GetId())
	}
	return &ordealpb.ChangePeerRequest{ChangeType: g.changeType(), Peer: &metapb.Peer{Id: id, StoreId: store}}
}

// changeType returns any type of membership change.
func (g *adminGenerator) changeType() pdpb.ConfChangeType {
	return xrand.Pick(g.rng,
		pdpb.ConfChangeType_AddNode, pdpb.ConfChangeType_AddLearnerNode, pdpb.ConfChangeType_RemoveNode)
}

// changes usually returns a few independent changes, or none, which leaves a joint configuration.
// Otherwise it returns the same change for all members, or for more new peers than a region may
// have.
func (g *adminGenerator) changes() (all []*ordealpb.ChangePeerRequest) {
	var peers []*metapb.Peer
	// Each case makes a random choice of its own.
	switch {
	case g.isUnusual():
		peers = g.region.GetPeers()
	case g.isUnusual():
		for i := range region.PeersMax + g.rng.Uint64N(2) {
			peers = append(peers, &metapb.Peer{Id: farFuture + i, StoreId: farFuture + i})
		}
	default:
		for range g.rng.IntN(adminListMax + 1) {
			all = append(all, g.change())
		}
		return all
	}
	changeType := g.changeType()
	return xslices.Map(peers, func(p *metapb.Peer) *ordealpb.ChangePeerRequest {
		return &ordealpb.ChangePeerRequest{ChangeType: changeType, Peer: p}
	})
}
