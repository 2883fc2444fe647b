package store

import (
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"ordeal/internal/kv/engine/simdisk"
	"ordeal/internal/kv/event"
	"ordeal/internal/kv/proto/metapb"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/pdpb"
	"ordeal/internal/kv/proto/region"
	"ordeal/internal/kv/proto/wire"
	"ordeal/world"
)

// emptyStore is a store with an empty disk. The test acts as its PD.
type emptyStore struct {
	t            *testing.T
	disk         *simdisk.Disk
	s            *Store
	refused      []string
	incarnations uint64
	// configure, if not nil, modifies the store's configuration.
	configure func(*Config)
}

func (es *emptyStore) boot() {
	e, err := es.disk.Open()
	require.NoError(es.t, err)
	cfg := DefaultConfig()
	cfg.StoreID = 3
	cfg.PD = []world.Addr{{Node: pdNode}}
	cfg.Events = &event.Bus{}
	event.On(&cfg.Events.RegistrationRefused, func(e event.RegistrationRefused) { es.refused = append(es.refused, e.Reason) })
	if es.configure != nil {
		es.configure(&cfg)
	}
	es.incarnations++
	es.s, err = New(cfg, world.Env{Nonce: es.incarnations << 16}, e)
	require.NoError(es.t, err)
}

// step runs one turn and returns the requests that the store sends to PD immediately and after its
// barriers.
func (es *emptyStore) step(payloads ...proto.Message) (now, durable []*ordealpb.PDRequest) {
	var in []world.Event
	for _, m := range payloads {
		b, err := proto.Marshal(m)
		require.NoError(es.t, err)
		in = append(in, world.Event{Kind: world.EventMessage, Payload: b})
	}
	var out world.Effects
	es.s.Step(0, in, &out)
	read := func(sends []world.Send) (all []*ordealpb.PDRequest) {
		for _, s := range sends {
			if s.To.Node != pdNode {
				continue
			}
			req := &ordealpb.PDRequest{}
			require.NoError(es.t, proto.Unmarshal(s.Payload, req))
			all = append(all, req)
		}
		return all
	}
	for _, b := range out.Barriers {
		durable = append(durable, read(b.Then)...)
	}
	return read(out.Sends), durable
}

func diskLabel(m *metapb.Store) string {
	for _, l := range m.GetLabels() {
		if l.GetKey() == region.DiskLabel {
			return l.GetValue()
		}
	}
	return ""
}

// heartbeatPacket returns a leader's heartbeat for a peer that the store does not have yet.
func heartbeatPacket() *ordealpb.StorePacket {
	return &ordealpb.StorePacket{Raft: []*ordealpb.RaftMessage{{
		RegionId:    7,
		FromPeer:    &metapb.Peer{Id: 70, StoreId: 1},
		ToPeer:      &metapb.Peer{Id: 71, StoreId: 3},
		RegionEpoch: &metapb.RegionEpoch{ConfVer: 1, Version: 1},
		// MsgHeartbeat to 71, from 70, in term 6
		Message: []byte{1 << 3, 8, 2 << 3, 71, 3 << 3, 70, 4 << 3, 6},
	}}}
}

func TestEmptyDiskIsAdmittedOnce(t *testing.T) {
	t.Parallel()
	n := &emptyStore{t: t, disk: simdisk.New()}
	t.Cleanup(func() { require.NoError(t, n.disk.Close()) })
	n.boot()
	now, durable := n.step(heartbeatPacket())
	require.Empty(t, now, "must not register before the disk ID is durable")
	require.Len(t, durable, 1)
	first := diskLabel(durable[0].GetPutStore().GetStore())
	require.NotEmpty(t, first)
	require.Empty(t, n.s.peers, "must not create peers before registration")

	no := &pdpb.Error{Type: pdpb.ErrorType_DUPLICATED_ENTRY, Message: "another disk"}
	resp := &ordealpb.PDResponse{
		Id: durable[0].GetId(),
		Body: &ordealpb.PDResponse_PutStore{
			PutStore: &pdpb.PutStoreResponse{Header: &pdpb.ResponseHeader{Error: no}}},
	}
	n.step(&ordealpb.StorePacket{Pd: resp}, heartbeatPacket())
	require.Equal(t, []string{"another disk"}, n.refused)
	require.Empty(t, n.s.peers)

	// After a restart, the store retries with the same disk ID and is accepted.
	require.Zero(t, n.disk.Crash(n.disk.Position(), false))
	n.boot()
	now, durable = n.step()
	again := append(now, durable...)
	require.Len(t, again, 1)
	require.Equal(t, first, diskLabel(again[0].GetPutStore().GetStore()))
	n.step(&ordealpb.StorePacket{Pd: &ordealpb.PDResponse{
		Id: again[0].GetId(),
		Body: &ordealpb.PDResponse_PutStore{
			PutStore: &pdpb.PutStoreResponse{}},
	}}, heartbeatPacket())
	require.Len(t, n.s.peers, 1)

	// Once registered, the store participates without waiting for PD.
	require.Zero(t, n.disk.Crash(n.disk.Position(), false))
	n.boot()
	require.True(t, n.s.isAdmitted())
}

// TestTombstoneRegistrationBackoff checks that a removed store that is restarted retries registration once
// per heartbeat interval rather than on every tick.
func TestTombstoneRegistrationBackoff(t *testing.T) {
	t.Parallel()
	n := &emptyStore{t: t, disk: simdisk.New()}
	t.Cleanup(func() { require.NoError(t, n.disk.Close()) })
	n.boot()
	_, requests := n.step()
	no := &pdpb.ResponseHeader{Error: &pdpb.Error{Type: pdpb.ErrorType_STORE_TOMBSTONE}}
	n.step(&ordealpb.StorePacket{Pd: &ordealpb.PDResponse{
		Id: requests[0].GetId(),
		Body: &ordealpb.PDResponse_PutStore{
			PutStore: &pdpb.PutStoreResponse{Header: no}},
	}})
	for tick := 1; tick <= n.s.cfg.StoreHeartbeatTicks; tick++ {
		require.Empty(t, n.s.pd.calls, "tick %d", tick)
		n.s.Step(0, []world.Event{{Kind: world.EventTimer, Token: tokenTick}}, &world.Effects{})
	}
	require.Len(t, n.s.pd.calls, 1)
}

// TestRegistrationRetry checks that a registration request that could not be sent is retried
// with the next heartbeat.
func TestRegistrationRetry(t *testing.T) {
	t.Parallel()
	n := &emptyStore{t: t, disk: simdisk.New()}
	t.Cleanup(func() { require.NoError(t, n.disk.Close()) })
	n.boot()
	s := n.s
	for i := range uint64(s.cfg.PDCallsMax) {
		s.pd.calls = append(s.pd.calls, pdCall{id: 1<<40 + i})
	}
	s.out = &world.Effects{}
	s.pd.register()
	require.Empty(t, s.pendingPDReports)
	s.pd.calls = nil
	s.pd.heartbeatStore()
	require.Len(t, s.pendingPDReports, 1)
}

// TestRegistrationIsRefreshed checks that a store repeats its registration although PD accepts all its
// heartbeats. A delayed registration of an earlier incarnation may have replaced it.
func TestRegistrationIsRefreshed(t *testing.T) {
	t.Parallel()
	n := &emptyStore{t: t, disk: simdisk.New()}
	t.Cleanup(func() { require.NoError(t, n.disk.Close()) })
	n.boot()
	_, requests := n.step()
	n.step(&ordealpb.StorePacket{Pd: &ordealpb.PDResponse{
		Id:   requests[0].GetId(),
		Body: &ordealpb.PDResponse_PutStore{PutStore: &pdpb.PutStoreResponse{}},
	}})
	accepted := &ordealpb.PDResponse{
		Body: &ordealpb.PDResponse_StoreHeartbeat{StoreHeartbeat: &pdpb.StoreHeartbeatResponse{}},
	}
	registrations := 0
	for range refreshHeartbeats {
		n.s.pd.heartbeatSoon()
		var out world.Effects
		n.s.Step(0, []world.Event{{Kind: world.EventTimer, Token: tokenTick}}, &out)
		for _, sent := range out.Sends {
			if wire.MustDecode[ordealpb.PDRequest](sent.Payload).GetPutStore() != nil {
				registrations++
			}
		}
		n.step(&ordealpb.StorePacket{Pd: accepted})
	}
	require.Equal(t, 1, registrations)
}

// TestStoreAdoptsClusterID checks that a store adopts the cluster ID of the first PD that
// registers it, and sends that ID in later requests.
func TestStoreAdoptsClusterID(t *testing.T) {
	t.Parallel()
	n := &emptyStore{t: t, disk: simdisk.New()}
	t.Cleanup(func() { require.NoError(t, n.disk.Close()) })
	n.boot()
	_, durable := n.step()
	require.Len(t, durable, 1)
	require.Zero(t, durable[0].GetPutStore().GetHeader().GetClusterId())
	require.Zero(t, n.s.ClusterID())
	n.step(&ordealpb.StorePacket{Pd: &ordealpb.PDResponse{
		Id: durable[0].GetId(),
		Body: &ordealpb.PDResponse_PutStore{
			PutStore: &pdpb.PutStoreResponse{Header: &pdpb.ResponseHeader{ClusterId: 7}}},
	}})
	require.Equal(t, uint64(7), n.s.ClusterID())

	require.Zero(t, n.disk.Crash(n.disk.Position(), false))
	n.boot()
	now, durable := n.step()
	again := append(now, durable...)
	require.Len(t, again, 1)
	require.Equal(t, uint64(7), again[0].GetPutStore().GetHeader().GetClusterId())
}
