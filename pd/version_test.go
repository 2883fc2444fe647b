package pd

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/encoding/protowire"

	"ordeal/internal/kv/engine"
	"ordeal/internal/kv/proto/metapb"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/pdpb"
	"ordeal/internal/kv/proto/wire"
	"ordeal/internal/kv/version"
	"ordeal/pd/internal/pdtest"
)

// unknownField is the encoding of a field that no message has.
var unknownField = protowire.AppendVarint(protowire.AppendTag(nil, 999, protowire.VarintType), 1)

// newUpgradedMember returns a member that supports versions 1 and 2.
func newUpgradedMember(t *testing.T) *memberHarness {
	return newMemberHarness(t, func(c *Config) { c.Versions = version.Range{Oldest: 1, Newest: 2} })
}

// register registers a store with the given report, and returns PD's error.
func (h *memberHarness) register(id uint64, report *ordealpb.NodeVersions) *pdpb.Error {
	req := putStore(id)
	req.SenderVersions = report
	delete(h.messages, storeAddr(id))
	h.send(id, req)
	h.sync()
	return h.messages[storeAddr(id)][0].GetPutStore().GetHeader().GetError()
}

func TestUnknownWriteStopsTheMember(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct {
		name  string
		key   string
		value []byte
		want  string
	}{
		{name: "key", key: "quota", want: `unknown key "\x04quota"`},
		{name: "field", key: keyPolicy, value: unknownField, want: "field 999 in ordeal.ordealpb.PlacementPolicy"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			h := newMemberHarness(t)
			h.m.saveIDs(5000)
			h.m.outbox.put(engine.PDKey(tc.key), tc.value)
			err := func() (err error) {
				defer wire.Recover(&err)
				h.step()
				h.sync()
				return nil
			}()
			require.ErrorIs(t, err, version.ErrIncompatible)
			require.ErrorContains(t, err, tc.want)
			id, _ := h.m.Reserved()
			require.Zero(t, id, "the first write of the entry was applied")
		})
	}
}

func TestUnknownPartsOfRequestsStayOutOfTheLog(t *testing.T) {
	t.Parallel()
	h := newMemberHarness(t)
	store := pdtest.Store(1)
	store.ProtoReflect().SetUnknown(unknownField)
	require.Nil(t, h.call(putStoreAs(store)).GetPutStore().GetHeader().GetError())
	req := bootstrap(1)
	req.GetBootstrap().GetRegion().GetPeers()[0].Role = 99
	require.Contains(t, h.call(req).GetBootstrap().GetHeader().GetError().GetMessage(), "unknown value 99")
	h.crash(0)
	require.Len(t, h.m.Stores(), 1)
}

func TestTombstoneDoesNotHoldTheVersion(t *testing.T) {
	t.Parallel()
	h := newUpgradedMember(t)
	h.bootstrapCluster(2)
	require.Nil(t, h.register(1, &ordealpb.NodeVersions{Oldest: 1, Newest: 3}))
	h.advance(time.Second)
	require.EqualValues(t, 1, h.m.ClusterVersion(), "store 2 has not reported")
	h.m.setStoreState(pdtest.Store(2), metapb.StoreState_Tombstone)
	h.advance(time.Second)
	require.EqualValues(t, 2, h.m.ClusterVersion())
}

// TestRebuiltPDAdoptsTheStoresVersion checks a new PD whose stores already have a higher version.
func TestRebuiltPDAdoptsTheStoresVersion(t *testing.T) {
	t.Parallel()
	h := newUpgradedMember(t)
	refusal := h.register(1, &ordealpb.NodeVersions{Oldest: 2, Newest: 3, Cluster: 3})
	require.Equal(t, pdpb.ErrorType_INCOMPATIBLE_VERSION, refusal.GetType())
	require.Contains(t, refusal.GetMessage(), "store 1 has version 3, but PD's build supports version 1-2")
	require.Nil(t, h.register(2, &ordealpb.NodeVersions{Oldest: 2, Newest: 3, Cluster: 2}))
	require.EqualValues(t, 2, h.m.ClusterVersion())
	refusal = h.register(3, &ordealpb.NodeVersions{Oldest: 1, Newest: 1})
	require.Equal(t, pdpb.ErrorType_INCOMPATIBLE_VERSION, refusal.GetType())

	require.Len(t, h.m.Versions().GetStores(), 3)
	h.advance(h.cfg.StoreDownAfter + time.Second)
	require.Len(t, h.m.Versions().GetStores(), 1, "the reports of refused stores must expire")
}
