package catalog_test

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/internal/xslices"
	"ordeal/nemesis"
	"ordeal/nemesis/catalog"
	"ordeal/nemesis/fault"
	"ordeal/nemesis/target"
	"ordeal/world"
)

// upgradeTarget is a fake target of three stores with two versions.
type upgradeTarget struct {
	*processTarget
	rule     target.Rollbacks
	versions []target.NodeVersion
	leader   world.NodeID
	// brokenNew keeps the new version from serving.
	brokenNew bool
}

func newUpgradeTarget(rule target.Rollbacks) *upgradeTarget {
	u := &upgradeTarget{processTarget: newProcessTarget(3), rule: rule, leader: 1}
	for _, n := range target.StoresOf(u) {
		u.versions = append(u.versions, target.NodeVersion{Node: target.Node{ID: n}, Original: true})
	}
	return u
}

func (u *upgradeTarget) Versions() []target.NodeVersion { return slices.Clone(u.versions) }

func (u *upgradeTarget) Rollbacks() target.Rollbacks { return u.rule }

func (u *upgradeTarget) Leader() world.NodeID { return u.leader }

func (u *upgradeTarget) Install(n world.NodeID, isNew bool) string {
	u.versions[n-1] = target.NodeVersion{Node: target.Node{ID: n}, New: isNew, Unproven: true}
	if isNew {
		return "v2"
	}
	return "v1"
}

func (u *upgradeTarget) Serves(p world.Proc, n world.NodeID) bool {
	v := &u.versions[n-1]
	serves := u.processTarget.Serves(p, n) && !v.Failing && !(v.New && u.brokenNew)
	v.Unproven = v.Unproven && !serves
	return serves
}

func (u *upgradeTarget) StopGracefully(nodes []world.NodeID) ([]world.NodeID, error) {
	for _, n := range nodes {
		u.f.recordCall("stop %d", n)
		u.f.down[n] = true
		if n == u.leader {
			u.leader = n%3 + 1
		}
	}
	return nil, nil
}

// transferringTarget adds leader transfers.
type transferringTarget struct{ *upgradeTarget }

func (u transferringTarget) TransferLeader(_ world.Proc, _ uint64, to world.NodeID) error {
	u.leader = to
	return nil
}

// outcomes returns the evidence of each record, or the reason why it was skipped.
func outcomes(records []world.FaultRecord) (all []string) {
	for _, r := range records {
		all = append(all, r.Evidence+r.Skipped)
	}
	return all
}

func TestUpgrade(t *testing.T) {
	t.Parallel()
	const final = "no other node has only ever run the old version, so the upgrade may be final"
	for _, c := range []struct {
		name     string
		rule     target.Rollbacks
		prepare  func(*upgradeTarget)
		schedule string
		want     []string
	}{{
		name:     "each node once",
		schedule: "+1s upgrade store(2)\n+2s upgrade store(2)\n+3s upgrade all power-loss",
		want: []string{"node2 upgraded to v2", "node2 cannot be upgraded or already has that version",
			"node1 upgraded to v2, 1 commit lost"},
	}, {
		name:     "a node that is down stays down and holds up the rollout",
		prepare:  func(u *upgradeTarget) { u.f.down[1] = true },
		schedule: "+1s upgrade all\n+2s upgrade all",
		want:     []string{"node1 upgraded to v2 while down", "node1 has not served since its version was changed"},
	}, {
		name:     "a node that keeps exiting holds up the rollout",
		prepare:  func(u *upgradeTarget) { u.versions[2].Failing = true },
		schedule: "+1s upgrade all",
		want:     []string{"node3 has exited, and has not served since"},
	}, {
		name:     "no rollback by default",
		schedule: "+1s upgrade all\n+2s rollback all",
		want: []string{"node1 upgraded to v2",
			"not available here: this system does not support rollbacks, unless rollback in ordeal.yaml allows them"},
	}, {
		name: "the last original node is upgraded last and ends rollbacks",
		rule: target.RollbackMixed,
		schedule: "+1s upgrade all\n+3s upgrade all\n+5s rollback all\n" +
			"+7s upgrade store(3)\n+9s upgrade all\n+11s rollback all",
		want: []string{"node1 upgraded to v2", "node2 upgraded to v2", "node1 rolled back to v1", "node1 upgraded to v2",
			"node3 upgraded to v2", final},
	}, {
		name:     "rollback of a complete upgrade",
		rule:     target.RollbackAlways,
		schedule: "+1s upgrade all\n+3s upgrade all\n+5s upgrade all\n+7s rollback store(2) process",
		want: []string{"node1 upgraded to v2", "node2 upgraded to v2", "node3 upgraded to v2",
			"node2 rolled back to v1"},
	}, {
		name:     "without transfers, the leader is restarted",
		schedule: "+1s switch-leaders to(0)\n+2s upgrade store(2)\n+4s switch-leaders to(0)",
		want: []string{"all nodes have the same version", "node2 upgraded to v2",
			"node1 was restarted, and node2 took over"},
	}} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			u := newUpgradeTarget(c.rule)
			if c.prepare != nil {
				c.prepare(u)
			}
			require.Equal(t, c.want, outcomes(runOn(t, u.f, c.schedule, u)))
		})
	}
}

func TestSwitchLeadersAlternatesVersions(t *testing.T) {
	t.Parallel()
	u := transferringTarget{newUpgradeTarget(target.RollbackNever)}
	runOn(t, u.f, "+1s upgrade store(3)\n+3s switch-leaders to(0)", u)
	require.Equal(t, world.NodeID(3), u.leader)
	runOn(t, u.f, "+1s switch-leaders to(1)", u)
	require.Equal(t, world.NodeID(2), u.leader)
}

func TestFinishUpgrade(t *testing.T) {
	t.Parallel()
	u := transferringTarget{newUpgradeTarget(target.RollbackNever)}
	var faults []string
	table := fault.NewTable(u, u.f.p.Now)
	require.NoError(t, nemesis.NewRunner(u, table).FinishUpgrade(u.f.p, time.Minute, 0 /* firstIndex */, func() {}))
	for _, r := range table.All {
		require.True(t, r.TookEffect, "%v", r)
		faults = append(faults, r.Fault)
	}
	require.Equal(t, []string{"upgrade store(1)", "switch-leaders to(1)", "switch-leaders to(1)", "upgrade store(2)",
		"switch-leaders to(2)", "switch-leaders to(2)", "upgrade store(3)"}, faults)

	broken := newUpgradeTarget(target.RollbackNever)
	broken.brokenNew = true
	err := nemesis.NewRunner(broken, fault.NewTable(broken, broken.f.p.Now)).FinishUpgrade(broken.f.p, time.Minute, 0 /* firstIndex */, func() {})
	require.EqualError(t, err, "node1 is not serving after 1m0s")
	require.False(t, broken.versions[1].New, "the rollout stops")
}

// TestRollout checks that an upgrade leaves a seed's other faults unchanged, and that a healthy system
// performs every generated step.
func TestRollout(t *testing.T) {
	t.Parallel()
	others := nemesis.Selection(xslices.Without(nemesis.All(), catalog.Upgrades.Name))
	for _, rule := range []target.Rollbacks{target.RollbackNever, target.RollbackMixed, target.RollbackAlways} {
		rollbacks, complete := 0, 0
		for seed := range uint64(40) {
			u := transferringTarget{newUpgradeTarget(rule)}
			without := GenerateFor(rand.New(rand.NewPCG(seed, 1)), others, 20*time.Second, u)
			with := GenerateFor(rand.New(rand.NewPCG(seed, 1)), nemesis.All(), 20*time.Second, u)
			require.Equal(t, without.String(), with[:len(without)].String())
			require.LessOrEqual(t, lengthOf(with), 20*time.Second)
			require.True(t, with.HasUpgrade())

			rollout := nemesis.Schedule(xslices.Filter(with, func(e fault.Entry) bool { return nemesis.LaneOf(e.Fault) == catalog.Upgrades.Name }))
			for _, r := range runOn(t, u.f, rollout.String(), u) {
				if step, ok := rollout[r.Entry].Fault.(catalog.Upgrade); ok {
					require.True(t, r.TookEffect, "%v", r)
					if step.Rollback {
						rollbacks++
					}
				}
			}
			if !slices.ContainsFunc(u.versions, func(v target.NodeVersion) bool { return !v.New }) {
				complete++
			}
		}
		require.Equal(t, rule != target.RollbackNever, rollbacks > 0, rule)
		require.InDelta(t, 20, complete, 12, rule)
	}
}
