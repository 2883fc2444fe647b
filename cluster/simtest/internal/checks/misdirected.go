package checks

import (
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"ordeal/cluster/simtest/invariants"
	"ordeal/internal/kv/proto/kvrpcpb"
	"ordeal/internal/kv/proto/metapb"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/pdpb"
	"ordeal/internal/kv/proto/wire"
	"ordeal/internal/xslices"
	"ordeal/nemesis/target"
	"ordeal/system/kvclient"
	"ordeal/world"
)

// A store that does not validate admin requests would appear healthy, because PD and the faults
// stop using an old epoch as soon as a store rejects it. Probers therefore send each region's
// leader admin requests that the leader must reject. Package apiclient does the same for reads and
// writes.

const (
	// misdirectedTimeout is the timeout of such a request.
	misdirectedTimeout = time.Second
	// misdirectedMax bounds the number of regions per prober.
	misdirectedMax = 16
	// FarFuture exceeds every version and peer ID of a run.
	FarFuture = 1 << 30
)

// misdirected is a request that no store may execute.
type misdirected struct {
	// why completes the sentence "Store 1 received a request for region 2 ...".
	why string
	// call is the request, with its context.
	call wire.Call
}

// Successor returns the smallest key after key.
func Successor(key []byte) []byte { return append(slices.Clip(key), 0) }

// misdirectedRequests returns admin requests that r's leader must reject.
func misdirectedRequests(r target.Region) (all []misdirected) {
	nonMember := ContextOf(r, 0, 0).GetPeer()
	nonMember.Id += FarFuture
	current := ContextOf(r, 0, 0)
	staleVersion := ContextOf(r, 0, -1)
	staleConfVer := ContextOf(r, -1, 0)
	add := func(ctx *kvrpcpb.Context, why string, body proto.Message) {
		all = append(all, misdirected{why: why, call: wire.Wrap(&ordealpb.AdminRequest{Context: ctx}, body)})
	}
	split := func(key []byte) proto.Message { return &ordealpb.SplitRequest{SplitKeys: [][]byte{key}} }

	add(staleVersion, "to split the region with a stale version", split(Successor(r.Start)))
	add(staleConfVer, "to split the region with a stale conf_ver", split(Successor(r.Start)))
	add(current, "to split the region at its first key", split(r.Start))
	if len(r.End) > 0 {
		add(current, "to split the region at its end key", split(r.End))
	}
	add(current, "to transfer leadership to a nonexistent peer", &ordealpb.TransferLeaderRequest{Peer: nonMember})
	otherStore := ContextOf(r, 0, 0)
	otherStore.Peer.StoreId += FarFuture
	add(otherStore, "that was addressed to another store", &ordealpb.StatusRequest{})

	follower := slices.IndexFunc(r.Peers, func(p target.Peer) bool { return p.Store != r.Leader })
	if follower < 0 {
		return all
	}
	peer := &metapb.Peer{Id: r.Peers[follower].ID, StoreId: uint64(r.Peers[follower].Store)}
	remove := &ordealpb.ChangePeerRequest{ChangeType: pdpb.ConfChangeType_RemoveNode, Peer: peer}
	removeV2 := &ordealpb.ChangePeerV2Request{Changes: []*ordealpb.ChangePeerRequest{remove}}
	add(staleConfVer, "to remove a peer with a stale conf_ver", remove)
	add(staleConfVer, "to remove a peer with a stale conf_ver", removeV2)
	return all
}

// ContextOf returns the context of a request to r's leader, with offsets added to r's epoch.
// If r has no leader, the peer's ID is 0.
func ContextOf(r target.Region, confVer, version int) *kvrpcpb.Context {
	epoch := &metapb.RegionEpoch{ConfVer: r.ConfVer + uint64(confVer), Version: r.Version + uint64(version)}
	leader := xslices.Find(r.Peers, func(p target.Peer) bool { return p.Store == r.Leader })
	return &kvrpcpb.Context{
		RegionId:    r.ID,
		RegionEpoch: epoch,
		Peer:        &metapb.Peer{Id: leader.ID, StoreId: uint64(leader.Store)},
	}
}

// sendMisdirected sends the regions' leaders requests that they must reject. A missing response is
// not a violation.
func sendMisdirected(p world.Proc, regions []target.Region, inv *invariants.Observer) {
	for _, r := range regions[:min(len(regions), misdirectedMax)] {
		for _, m := range misdirectedRequests(r) {
			resp, err := kvclient.ProcCaller(p).CallStore(world.Addr{Node: r.Leader}, m.call, misdirectedTimeout)
			if err != nil {
				continue
			}
			// A response of the wrong type does not count as a rejection.
			regionErr, invalid, _ := wire.Errors(m.call, resp)
			rejected := regionErr != nil || invalid != "" || resp.GetError() != ""
			inv.CheckMisdirected(r.Leader, r.ID, m.why, wire.Inner(resp) != nil && !rejected)
		}
	}
}
