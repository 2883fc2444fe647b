package pd

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/internal/kv/engine"
	"ordeal/internal/kv/proto/metapb"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/pdpb"
	"ordeal/internal/kv/proto/region"
	"ordeal/internal/kv/proto/wire"
	"ordeal/internal/kv/version"
)

func setRequest(text string) *ordealpb.PDRequest {
	return policyRequest(&ordealpb.PolicyRequest{Change: &ordealpb.PolicyRequest_Set{Set: text}})
}

// raiseTo sets the cluster version, as if all nodes supported it, and runs a scheduling tick.
func (h *memberHarness) raiseTo(v version.Version) {
	h.m.saveVersion(v, false /* held */)
	h.advance(h.cfg.ScheduleEvery)
}

// TestNamesOfSettingsAreFrozen guards a stored format. A new name needs a new cluster version,
// before which PD must neither store nor accept it. A deleted name must become setting.IsRetired.
func TestNamesOfSettingsAreFrozen(t *testing.T) {
	t.Parallel()
	require.Equal(t, []string{
		"pd.gc-life-time", "pd.leader-transfers-max", "pd.leader-transfers-per-store-max",
		"pd.merging.load-max", "pd.merging.region-bytes-max", "pd.merging.region-keys-max",
		"pd.merging.split-interval", "pd.operator-timeout", "pd.operators-max",
		"pd.operators-per-store-max", "pd.replicas", "pd.rules.evict-leader-stores",
		"pd.rules.hot-bytes", "pd.rules.location-labels", "pd.rules.merge-bytes", "pd.rules.merge-keys",
		"pd.rules.merge-load-max", "pd.rules.split-bytes", "pd.rules.split-keys",
		"pd.rules.split-merge-interval", "pd.rules.tolerance-percent",
		"pd.schedulers", "pd.store-disconnect-after",
		"pd.store-down-after", "store.clock-drift", "store.region-split-bytes", "store.region-split-keys",
	}, DefaultSettings().Values().Names())
}

// TestRetiredSettingsAreReadable restarts a member on a record that an earlier build has stored.
func TestRetiredSettingsAreReadable(t *testing.T) {
	t.Parallel()
	h := newMemberHarness(t)
	h.bootstrapCluster(5)
	record := &ordealpb.PlacementPolicy{
		Settings: "pd.replicas=5\npd.scheduler-operators-per-tick=4\nstore.region-merge-bytes=1024",
	}
	h.m.outbox.put(engine.PDKey(keyPolicy), wire.Marshal(record))
	h.m.provisional = nil
	h.raiseTo(version.V5)

	h.crash(0)
	require.Equal(t, 5, h.m.Settings().Replicas)
	requireErrorType(t, h, pdpb.ErrorType_INVALID_VALUE, setRequest("store.region-merge-bytes=1024"))
}

func TestSettingsChangeOnlyOnRequest(t *testing.T) {
	t.Parallel()
	h := newMemberHarness(t, func(c *Config) { c.GCLifeTime = 24 * time.Hour })
	h.bootstrapCluster(5)
	requireErrorType(t, h, pdpb.ErrorType_INVALID_VALUE, setRequest("pd.replicas=5")) // they are provisional
	h.call(removeSchedulerRequest("hot-region"))
	h.call(pauseSchedulerRequest("balance-leader", time.Minute))
	h.raiseTo(version.V5)
	want := h.cfg.Settings
	want.Replicas = 5
	want.Schedulers = []string{"replica", "isolation", "balance-region", "balance-leader"}
	h.call(setRequest("pd.replicas=5"))
	for _, invalid := range []string{
		"pd.replicas=0", "pd.replicas=6", "pd.tick=1s", "pd.replicas=1\npd.gc-life-time=soon", "pd.store-down-after=1s",
		"pd.schedulers=shuffle", "store.clock-drift=2", "pd.merging.region-bytes-max=48MiB",
	} {
		requireErrorType(t, h, pdpb.ErrorType_INVALID_VALUE, setRequest(invalid))
	}
	require.Equal(t, want.Values(), h.m.Settings().Values())
	require.Len(t, h.m.schedulers.Running(h.now), 1, "the pause must continue")

	h.cfg.Settings = DefaultSettings()
	h.crash(0)
	require.Equal(t, want.Values(), h.m.Settings().Values())

	h.call(setRequest("pd.schedulers="))
	h.crash(0)
	require.Empty(t, h.m.pauses)
}

// TestUpgradeKeepsReplicas restarts the only member of a cluster of version 4 with -replicas=3.
func TestUpgradeKeepsReplicas(t *testing.T) {
	t.Parallel()
	const three, four, five = "s1:2,s2:3,s3:4", "s1:2,s2:3,s3:4,s4:5", "s1:2,s2:3,s3:4,s4:5,s5:6"
	for _, c := range []struct {
		name          string
		founded, want int
		peers         string
	}{
		{name: "five", founded: 5, peers: five, want: 5},
		{name: "four", founded: 4, peers: four, want: 4},
		{name: "raised by a flag", founded: 3, peers: five, want: 5},
		{name: "lowered by a flag", founded: 5, peers: three, want: 3},
		{name: "during a move", founded: 3, peers: four, want: 3},
	} {
		h := newMemberHarness(t, func(cfg *Config) { cfg.Replicas = c.founded })
		h.bootstrapCluster(5)
		h.sendRegionHeartbeat("r1 [,) v1 c9 {" + c.peers + "} leader=1 term=5")
		h.raiseTo(version.V4)
		h.cfg.Replicas = 3
		h.crash(0)
		require.Equal(t, c.want, h.m.Settings().Replicas, "%s: before the version rises", c.name)
		h.raiseTo(version.V5)
		require.Equal(t, fmt.Sprint(c.want), h.m.StoredSettings()["pd.replicas"], c.name)
	}
}

// TestUpgradeKeepsHistory restarts the only member of a cluster of version 4, after a week of downtime.
func TestUpgradeKeepsHistory(t *testing.T) {
	t.Parallel()
	const day, usual = 24 * time.Hour, 10 * time.Minute
	for _, c := range []struct{ history, flag, want time.Duration }{
		{history: day, flag: usual, want: day},
		{history: day, flag: time.Hour, want: day},
		{history: day + usual, flag: day, want: day},
		{history: 2 * usual, flag: usual, want: usual},
		{history: day, flag: 0, want: 0},
		{history: 0, flag: usual, want: 0}, // no safe point
		{history: 0, flag: day, want: day},
	} {
		h := newMemberHarness(t, func(cfg *Config) { cfg.ClockOrigin = 100 * day })
		first := bootstrap(1)
		first.GetBootstrap().Store.Labels = []*metapb.StoreLabel{{Key: region.APILabel, Value: region.APITxn}}
		h.call(first)
		if c.history > 0 {
			raise := &pdpb.GCState{TxnSafePoint: uint64((100*day - c.history).Milliseconds()) << logicalBits}
			h.call(wire.Wrap(&ordealpb.PDRequest{}, &ordealpb.SafePointsRequest{Raise: raise}))
		}
		h.raiseTo(version.V4)
		h.cfg.GCLifeTime = c.flag
		h.cfg.ClockOrigin += 7 * day
		h.crash(0)
		require.Equal(t, c.want, h.m.Settings().GCLifeTime.Truncate(time.Minute), "%+v", c)
	}
}

// TestUnknownFlagsLowerNothing gives the leader a state that its own flags could explain, and a member
// whose flags it does not know.
func TestUnknownFlagsLowerNothing(t *testing.T) {
	t.Parallel()
	g := newFounders(t, 3, 2)
	leader := g.members[g.leader()]
	leader.provisional = &provisional{foundingReplicas: 3, voters: 4, history: 15 * time.Minute}
	leader.updateProvisional()
	require.Equal(t, 4, leader.Settings().Replicas)
	require.Equal(t, 15*time.Minute, leader.Settings().GCLifeTime)
}

// TestReplicasAreInferredFromFirstReports starts a leader of version 4 without regions, as a rebuild does.
func TestReplicasAreInferredFromFirstReports(t *testing.T) {
	t.Parallel()
	h := newMemberHarness(t)
	h.bootstrapCluster(5)
	h.raiseTo(version.V4)
	h.m.rep.batch.DeleteRange(engine.PDRange(prefixRegion))
	h.call(allocID(1)) // syncs the deletion
	h.crash(0)
	require.Empty(t, h.m.Regions())
	h.sendRegionHeartbeat("r1 [,) v1 c9 {s1:2,s2:3,s3:4,s4:5,s5:6} leader=1 term=5")
	require.Equal(t, 5, h.m.Settings().Replicas)
	require.Empty(t, h.m.Operators())
}
