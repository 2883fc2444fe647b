package pd

import (
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"ordeal/internal/kv/audit"
	"ordeal/internal/kv/engine/simdisk"
	"ordeal/internal/kv/proto/metapb"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/pdpb"
	"ordeal/pd/internal/pdtest"
	"ordeal/world"
)

// memberHarness runs a single member that the test steps manually. Nothing is durable before sync,
// so tests control which writes a crash loses.
type memberHarness struct {
	t    require.TestingT
	cfg  Config
	disk *simdisk.Disk
	m    *Member
	now  world.Time
	// boots is the number of boots.
	boots uint64
	// durable is the disk position of the last sync. barriers are the tokens of the pending
	// barriers.
	durable  uint64
	barriers []uint64
	calls    world.CallID
	// replies holds the member's replies by call, and messages its messages by recipient, in send
	// order.
	replies  map[world.CallID]*ordealpb.PDResponse
	messages map[world.Addr][]*ordealpb.PDResponse
}

var client = world.Addr{Node: 1001}

func memberAddr(i int) world.Addr { return world.Addr{Node: world.NodeID(100 + i)} }

func storeAddr(id uint64) world.Addr { return world.Addr{Node: world.NodeID(id)} }

func newMemberHarness(t require.TestingT, change ...func(*Config)) *memberHarness {
	h := &memberHarness{
		t: t, cfg: DefaultConfig(), disk: simdisk.New(),
		replies: map[world.CallID]*ordealpb.PDResponse{}, messages: map[world.Addr][]*ordealpb.PDResponse{},
	}
	for _, f := range change {
		f(&h.cfg)
	}
	if c, ok := t.(interface{ Cleanup(func()) }); ok {
		c.Cleanup(func() { require.NoError(t, h.disk.Close()) })
	}
	h.boot()
	return h
}

func (h *memberHarness) boot() {
	eng, err := h.disk.Open()
	require.NoError(h.t, err)
	h.boots++
	h.m, err = New(h.cfg, world.Env{
		Addr: memberAddr(0), Rand: rand.New(rand.NewPCG(h.boots, 7)), Nonce: h.boots << 32,
	}, eng)
	require.NoError(h.t, err)
	h.barriers = nil
	h.step()
	for h.m.rep.isWaiting() {
		h.step(world.Event{Kind: world.EventTimer, Token: raftTickToken})
	}
	for h.m.term == 0 {
		h.sync() // persist its own vote and the first entry of its term
	}
}

// crash simulates a power loss that preserves up to keep unsynced commits, and reboots.
func (h *memberHarness) crash(keep uint64) {
	h.disk.Crash(min(h.durable+keep, h.disk.Position()), false)
	h.durable = h.disk.Position()
	h.boot()
}

func (h *memberHarness) step(in ...world.Event) {
	var out world.Effects
	h.m.Step(h.now, in, &out)
	var report audit.Report
	h.m.Audit(&report)
	require.Nil(h.t, report.Mismatch)
	for _, b := range out.Barriers {
		require.Empty(h.t, b.Then)
		h.barriers = append(h.barriers, b.Token)
	}
	for _, r := range out.Replies {
		resp := &ordealpb.PDResponse{}
		require.NoError(h.t, proto.Unmarshal(r.Payload, resp))
		require.NotContains(h.t, h.replies, r.Call, "duplicate reply")
		h.replies[r.Call] = resp
	}
	for _, s := range out.Sends {
		packet := &ordealpb.StorePacket{}
		require.NoError(h.t, proto.Unmarshal(s.Payload, packet))
		require.NotNil(h.t, packet.GetPd())
		h.messages[s.To] = append(h.messages[s.To], packet.GetPd())
	}
}

// sync makes all writes durable and notifies the member.
func (h *memberHarness) sync() {
	require.NoError(h.t, h.disk.Sync())
	h.durable = h.disk.Position()
	barriers := h.barriers
	h.barriers = nil
	for _, token := range barriers {
		h.step(world.Event{Kind: world.EventSynced, Token: token})
	}
}

// advance advances time by d, one scheduling tick at a time, and sends heartbeats from the given
// stores.
func (h *memberHarness) advance(d time.Duration, alive ...uint64) {
	for ; d > 0; d -= h.cfg.ScheduleEvery {
		h.now = h.now.Add(h.cfg.ScheduleEvery)
		for _, id := range alive {
			h.send(id, storeHeartbeat(id))
		}
		h.step(world.Event{Kind: world.EventTimer, Token: scheduleTickToken})
		h.sync()
	}
}

// startCall sends a request and returns its call ID without waiting for the response.
func (h *memberHarness) startCall(req *ordealpb.PDRequest) world.CallID {
	h.calls++
	h.step(world.Event{Kind: world.EventRequest, From: client, Call: h.calls, Payload: marshal(req)})
	return h.calls
}

// call sends a request, syncs the disk and returns the response.
func (h *memberHarness) call(req *ordealpb.PDRequest) *ordealpb.PDResponse {
	req.Id = 77
	id := h.startCall(req)
	h.sync()
	require.Contains(h.t, h.replies, id, "no response to %v", req)
	require.Equal(h.t, uint64(77), h.replies[id].GetId())
	return h.replies[id]
}

// send sends a message from a store.
func (h *memberHarness) send(store uint64, req *ordealpb.PDRequest) {
	h.step(world.Event{Kind: world.EventMessage, From: storeAddr(store), Payload: marshal(req)})
}

// sendRegionHeartbeat sends a region heartbeat from the region's leader and returns the resulting
// command, or nil.
func (h *memberHarness) sendRegionHeartbeat(line string) *pdpb.RegionHeartbeatResponse {
	req := heartbeat(line)
	from := req.GetRegionHeartbeat().GetLeader().GetStoreId()
	delete(h.messages, storeAddr(from))
	h.send(from, req)
	h.sync()
	got := h.messages[storeAddr(from)]
	if len(got) == 0 {
		return nil
	}
	require.Len(h.t, got, 1)
	require.Nil(h.t, got[0].GetRegionHeartbeat().GetHeader().GetError())
	return got[0].GetRegionHeartbeat()
}

// bootstrapCluster bootstraps a cluster of n live stores, with the first region on store 1.
func (h *memberHarness) bootstrapCluster(n uint64) {
	h.call(bootstrap(1))
	for id := uint64(1); id <= n; id++ {
		h.call(putStore(id))
		h.call(storeHeartbeat(id))
	}
}

func marshal(msg proto.Message) []byte {
	b, err := proto.Marshal(msg)
	if err != nil {
		panic(err)
	}
	return b
}

const firstRegionLine = "r1 [,) v1 c1 {s1:2}"

func bootstrap(store uint64) *ordealpb.PDRequest {
	r := pdtest.MustRegion(fmt.Sprintf("r1 [,) v1 c1 {s%d:2}", store)).Region
	return &ordealpb.PDRequest{Body: &ordealpb.PDRequest_Bootstrap{
		Bootstrap: &pdpb.BootstrapRequest{Store: pdtest.Store(store), Region: r},
	}}
}

func putStore(id uint64) *ordealpb.PDRequest { return putStoreAs(pdtest.Store(id)) }

func putStoreAs(s *metapb.Store) *ordealpb.PDRequest {
	return &ordealpb.PDRequest{Body: &ordealpb.PDRequest_PutStore{PutStore: &pdpb.PutStoreRequest{Store: s}}}
}

func storeHeartbeat(id uint64) *ordealpb.PDRequest {
	return &ordealpb.PDRequest{Body: &ordealpb.PDRequest_StoreHeartbeat{
		StoreHeartbeat: &pdpb.StoreHeartbeatRequest{Stats: &pdpb.StoreStats{StoreId: id}},
	}}
}

func heartbeat(line string) *ordealpb.PDRequest {
	r := pdtest.MustRegion(line)
	return &ordealpb.PDRequest{Body: &ordealpb.PDRequest_RegionHeartbeat{RegionHeartbeat: &pdpb.RegionHeartbeatRequest{
		Region: r.Region, Leader: r.Leader, Term: r.Term, DownPeers: r.Down, PendingPeers: r.Pending,
		ApproximateSize: r.ApproximateSize,
	}}}
}

func allocID(n uint32) *ordealpb.PDRequest {
	return &ordealpb.PDRequest{Body: &ordealpb.PDRequest_AllocId{AllocId: &pdpb.AllocIDRequest{Count: n}}}
}

func isBootstrapped() *ordealpb.PDRequest {
	return &ordealpb.PDRequest{Body: &ordealpb.PDRequest_IsBootstrapped{IsBootstrapped: &pdpb.IsBootstrappedRequest{}}}
}

func getRegion(key string) *ordealpb.PDRequest {
	req := &pdpb.GetRegionRequest{RegionKey: []byte(key)}
	return &ordealpb.PDRequest{Body: &ordealpb.PDRequest_GetRegion{GetRegion: req}}
}

func getRegionByID(id uint64) *ordealpb.PDRequest {
	return &ordealpb.PDRequest{Body: &ordealpb.PDRequest_GetRegionById{
		GetRegionById: &pdpb.GetRegionByIDRequest{RegionId: id},
	}}
}

func scanRegions(start, end string, limit int32) *ordealpb.PDRequest {
	return &ordealpb.PDRequest{Body: &ordealpb.PDRequest_ScanRegions{ScanRegions: &pdpb.ScanRegionsRequest{
		StartKey: []byte(start), EndKey: []byte(end), Limit: limit,
	}}}
}

func askBatchSplit(line string, n uint32) *ordealpb.PDRequest {
	return &ordealpb.PDRequest{Body: &ordealpb.PDRequest_AskBatchSplit{AskBatchSplit: &pdpb.AskBatchSplitRequest{
		Region: pdtest.MustRegion(line).Region, SplitCount: n,
	}}}
}

func getStore(id uint64) *ordealpb.PDRequest {
	return &ordealpb.PDRequest{Body: &ordealpb.PDRequest_GetStore{GetStore: &pdpb.GetStoreRequest{StoreId: id}}}
}

func getAllStores() *ordealpb.PDRequest {
	return &ordealpb.PDRequest{Body: &ordealpb.PDRequest_GetAllStores{GetAllStores: &pdpb.GetAllStoresRequest{}}}
}
