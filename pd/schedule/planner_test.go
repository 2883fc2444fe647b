package schedule_test

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/internal/kv/proto/metapb"
	"ordeal/internal/kv/proto/region"
	"ordeal/internal/xslices"
	"ordeal/pd"
	"ordeal/pd/core"
	"ordeal/pd/schedule"
)

// newProductionModel returns a model with PD's default settings, whose last stores are empty.
func newProductionModel(t *testing.T, stores, empty, regions int) *model {
	m, err := newModel(scale{seed: 1, stores: stores, empty: empty, regions: regions, production: true})
	require.NoError(t, err)
	return m
}

// run runs the model for n ticks, and returns the moves that have started.
func (m *model) run(t *testing.T, n int) []*schedule.Operator {
	first := len(m.started)
	for range n {
		_, err := m.tick()
		require.NoError(t, err)
	}
	return xslices.Filter(m.started[first:], func(o *schedule.Operator) bool {
		_, onlyTransfers := o.Steps[0].(schedule.TransferLeader)
		return !onlyTransfers
	})
}

// kill stops the heartbeats of stores, and moves their leaders to other peers.
func (m *model) kill(t *testing.T, stores ...uint64) {
	for _, id := range stores {
		m.dead[id] = true
	}
	for _, old := range m.cluster.Scan(nil, nil, 0) {
		if m.dead[old.LeaderStore()] {
			r := copyOf(old)
			r.Pending = old.Pending
			r.Leader = xslices.Find(r.Region.Peers, func(p *metapb.Peer) bool { return !m.dead[p.GetStoreId()] })
			r.Term++
			require.NoError(t, m.report(r))
		}
	}
}

// store returns the state of a store.
func (m *model) store(id uint64) *core.StoreInfo { return m.cluster.View(m.now).Store(id) }

// setUsedPercent gives a store the capacity of which its regions use the given percentage.
func (m *model) setUsedPercent(id, percent uint64) {
	m.capacity[id] = m.store(id).Counts.Size / compression * 100 / percent
}

// requireMostUrgentFirst checks that the priorities of the moves never rise, and returns them.
func requireMostUrgentFirst(t *testing.T, moves []*schedule.Operator) []schedule.Priority {
	priorities := slices.Compact(xslices.Map(moves, func(o *schedule.Operator) schedule.Priority { return o.Priority }))
	require.IsDecreasing(t, priorities)
	return priorities
}

// TestUrgentWorkComesFirst gives a cluster all kinds of work at once. No region reports the dead
// store, as if all hibernated.
func TestUrgentWorkComesFirst(t *testing.T) {
	t.Parallel()
	m := newProductionModel(t, 9, 2, 120)
	m.kill(t, 1)
	m.now = m.now.Add(operatorTimeout)
	require.NoError(t, m.putStore(2, metapb.StoreState_Offline))
	m.setUsedPercent(3, 200)

	want := []schedule.Priority{schedule.PriorityQuorum, schedule.PriorityRemoval, schedule.PrioritySpace}
	moves := m.run(t, 600)
	// A region that has an operator must wait for it, whatever else it needs.
	seen := map[uint64]bool{}
	firstMoves := xslices.Filter(moves, func(o *schedule.Operator) bool {
		isFirst := !seen[o.Region]
		seen[o.Region] = true
		return isFirst
	})
	require.Equal(t, want, requireMostUrgentFirst(t, firstMoves)[:len(want)])
	require.Zero(t, m.store(1).Counts.Regions+m.store(2).Counts.Regions)
	require.False(t, m.store(3).IsLowSpace())
	require.Empty(t, m.ctl.Operators())
}

func TestRegionsNearLossOfQuorumComeFirst(t *testing.T) {
	t.Parallel()
	m := newProductionModel(t, 9, 0, 90)
	m.replicas = 5
	m.settle(t, func() {})
	m.kill(t, 1, 2)
	m.now = m.now.Add(operatorTimeout)
	endangered := xslices.Count(m.cluster.Scan(nil, nil, 0), func(r *core.RegionInfo) bool {
		return region.FindPeer(r.Region, 1) != nil && region.FindPeer(r.Region, 2) != nil
	})
	moves := m.run(t, 200)
	require.Greater(t, endangered, 8, "they must not all fit in the first slots")
	for _, o := range moves[:endangered] {
		require.Equal(t, schedule.PriorityQuorum, o.Priority, "%s", o)
	}
	require.Equal(t, schedule.PriorityRepair, moves[endangered].Priority)
}

// TestReplacingALostStoreCopiesOnlyItsReplicas adds an empty store while another one is silent.
func TestReplacingALostStoreCopiesOnlyItsReplicas(t *testing.T) {
	t.Parallel()
	m := newProductionModel(t, 6, 1, 200)
	m.cluster.SetLiveness(core.Liveness{DisconnectAfter: 3 * time.Second, DownAfter: 5 * time.Minute})
	m.kill(t, 1)
	m.now = m.now.Add(4 * time.Second) // store 1 is silent, but not down
	lost := m.store(1).Counts.Regions
	moves := m.run(t, 600)
	require.Zero(t, m.store(1).Counts.Regions)
	// The stores begin with slightly different weights.
	balances := func(o *schedule.Operator) bool { return o.Kind == schedule.KindBalanceRegion }
	require.Less(t, xslices.Count(moves, balances), lost/10)
}

func TestDeadStoreDoesNotLimitItsRepair(t *testing.T) {
	t.Parallel()
	m := newProductionModel(t, 20, 0, 2000)
	m.settle(t, func() {})
	m.kill(t, 1)
	m.now = m.now.Add(operatorTimeout)
	lost := m.store(1).Counts.Regions
	moves := m.run(t, 1)
	require.Greater(t, len(moves), 4*pd.DefaultSettings().OperatorsPerStoreMax)

	moves = append(moves, m.run(t, 300)...)
	require.Zero(t, m.store(1).Counts.Regions)
	require.LessOrEqual(t, len(moves), lost*110/100)
}

func TestDeadExtraVoterIsRemovedFirst(t *testing.T) {
	t.Parallel()
	m := newProductionModel(t, 5, 0, 10)
	m.replicas = 4
	m.settle(t, func() {})
	m.replicas = 3
	m.kill(t, 1)
	m.now = m.now.Add(operatorTimeout)
	first := m.run(t, 1)[0]
	require.Equal(t, schedule.PriorityQuorum, first.Priority, "%s", first)
}

func TestRepairsFindFreeSlots(t *testing.T) {
	t.Parallel()
	m := newProductionModel(t, 4, 1, 200)
	require.NotEmpty(t, m.run(t, 1), "balancing takes all slots of store 4 that it may")
	m.kill(t, 1)
	m.now = m.now.Add(operatorTimeout / 2)
	require.NoError(t, m.heartbeats())
	before := m.ctl.Operators()
	m.planner.Tick(m.round())
	isNewRepair := func(o *schedule.Operator) bool {
		hadOperator := slices.ContainsFunc(before, func(old *schedule.Operator) bool { return old.Region == o.Region })
		return o.Kind == schedule.KindReplica && !hadOperator
	}
	require.Positive(t, xslices.Count(m.ctl.Operators(), isNewRepair))
}

func TestImpossibleRepairsHoldUpNothing(t *testing.T) {
	t.Parallel()
	m := newProductionModel(t, 9, 1, 120)
	m.kill(t, 1, 2) // the regions on both have no quorum
	m.now = m.now.Add(operatorTimeout)
	require.NoError(t, m.putStore(5, metapb.StoreState_Offline))
	require.Contains(t, requireMostUrgentFirst(t, m.run(t, 100))[1:], schedule.PriorityRemoval)
	require.Positive(t, m.store(1).Counts.Regions)
}

func TestOperatorStartsWhenOneEnds(t *testing.T) {
	t.Parallel()
	m := newProductionModel(t, 5, 0, 1000)
	m.kill(t, 1)
	m.dead[1] = false
	m.run(t, 1)
	for len(m.ctl.Operators()) > 0 { // no further tick
		for _, o := range m.ctl.Operators() {
			m.catchUp[o.Region] = 0
			require.NoError(t, m.advance(o.Region))
		}
	}
	_, deviation := m.maxDeviation()
	require.Less(t, deviation, float64(balancedPercent))
}

func TestReturningStoreCostsNoNeedlessTransfer(t *testing.T) {
	t.Parallel()
	m := newProductionModel(t, 5, 0, 1000)
	require.NoError(t, m.schedulers.Pause(string(schedule.KindBalanceRegion), m.now.Add(1000*operatorTimeout)))
	m.kill(t, 1)
	m.dead[1] = false
	var excess int
	for _, s := range m.cluster.Stores(m.now) {
		excess += max(0, s.Counts.Leaders-m.cluster.RegionCount()/int(m.stores))
	}
	m.settle(t, func() {})
	require.LessOrEqual(t, m.transfers, excess)
	_, deviation := m.maxDeviation()
	require.Less(t, deviation, float64(balancedPercent))
}

func TestAHandfulOfLeadersStaysTogether(t *testing.T) {
	t.Parallel()
	for regions, isSpread := range map[int]bool{5: false, 18: true} {
		m := newProductionModel(t, 3, 0, regions)
		m.busy = schedule.BusyLimit(pd.DefaultConfig().BusyPercent)
		m.kill(t, 1)
		m.dead[1] = false
		m.settle(t, func() {})
		require.Equal(t, isSpread, m.store(1).Counts.Leaders > 0, "%d regions", regions)
		require.LessOrEqual(t, max(m.store(2).Counts.Leaders, m.store(3).Counts.Leaders), m.store(1).Counts.Leaders+5)
	}
}

func TestFailingTransfersAreNotRepeatedAtOnce(t *testing.T) {
	t.Parallel()
	const regions, ticks = 6, 60
	m := newProductionModel(t, 3, 0, regions)
	m.kill(t, 1)
	m.dead[1] = false
	attempts := map[uint64]int{}
	for range ticks {
		_, err := m.tick()
		require.NoError(t, err)
		for _, o := range m.ctl.Operators() {
			if o.Kind == schedule.KindBalanceLeader {
				attempts[o.Region]++
			}
			m.ctl.Cancel(o.Region, "it fails", m.now)
		}
	}
	require.NotEmpty(t, attempts)
	for id, n := range attempts {
		require.Less(t, n, ticks/4, "region %d", id)
	}
}

func TestUnknownLeadersCauseNoTransfer(t *testing.T) {
	t.Parallel()
	m := newProductionModel(t, 3, 0, 90)
	m.settle(t, func() {})
	// A new PD leader has heard only from store 1.
	known := m.cluster.Scan(nil, nil, 0)
	m.cluster = core.NewCluster(core.Liveness{DisconnectAfter: operatorTimeout, DownAfter: operatorTimeout})
	for id := range m.stores {
		require.NoError(t, m.putStore(id+1, metapb.StoreState_Up))
	}
	for _, r := range known {
		if r.LeaderStore() != 1 {
			r = &core.RegionInfo{Region: r.Region}
		}
		require.NoError(t, m.report(r))
	}
	started, err := m.tick()
	require.NoError(t, err)
	require.Zero(t, started)
}

// TestLowSpace gives the stores capacities of which they use the given percentages at first. Their
// reports of space lag behind the moves.
func TestLowSpace(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		usedPercent []uint64
		// remainsLow is true if the others lack the space to relieve store 1.
		remainsLow bool
	}{
		"one is overfull":   {usedPercent: []uint64{130, 10, 10, 10, 10}},
		"one is barely low": {usedPercent: []uint64{82, 10, 10, 10, 10}},
		"unequal":           {usedPercent: []uint64{100, 95, 72, 60, 20}},
		"too little space":  {usedPercent: []uint64{150, 70, 70, 70, 70}, remainsLow: true},
		"all are low":       {usedPercent: []uint64{99, 90, 85, 85, 85}, remainsLow: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			m := newProductionModel(t, 5, 0, 100)
			m.settle(t, func() {})
			for i, percent := range c.usedPercent {
				m.setUsedPercent(uint64(i+1), percent)
			}
			m.ticks = 0 // the next tick measures the space
			before := m.cluster.Stores(m.now)
			clear(m.movedOff)
			m.run(t, 400)
			require.Empty(t, m.run(t, 150), "the cluster must come to rest")
			require.Zero(t, m.moveBacks)

			require.Equal(t, c.remainsLow, m.store(1).IsLowSpace())
			for i, percent := range c.usedPercent {
				s := m.store(uint64(i + 1))
				if percent < 100-core.LowSpacePercent {
					require.False(t, s.IsLowSpace(), "%s", s)
					continue
				}
				require.LessOrEqual(t, s.Counts.Size, before[i].Counts.Size, "%s", s)
				require.False(t, s.KeepsFree(25, 0), "%s has shed too much", s)
			}
		})
	}
}

// TestSmallStoresDoNotHideLargeOne has more small stores than one decision tries as targets. They
// are the lightest, and are neither low on space nor able to receive a peer.
func TestSmallStoresDoNotHideLargeOne(t *testing.T) {
	t.Parallel()
	const small, large = 8, 5
	m := newProductionModel(t, small+large, 0, 200)
	require.NoError(t, m.schedulers.Pause(string(schedule.KindHotRegion), m.now.Add(1000*operatorTimeout)))
	for id := range uint64(small) {
		m.setUsedPercent(id+1, 200)
	}
	m.run(t, 400)

	m.stores++
	require.NoError(t, m.putStore(m.stores, metapb.StoreState_Up))
	m.run(t, 600)
	require.InEpsilon(t, m.store(small+1).Counts.Size, m.store(m.stores).Counts.Size, 0.1)
}

func TestSurplusPeersLeaveLowStoreFirst(t *testing.T) {
	t.Parallel()
	m := newProductionModel(t, 7, 0, 100)
	m.replicas = 5
	m.setUsedPercent(1, 100)
	m.run(t, 300)

	// Store 1 is the lightest, and becomes low on space just as each region has two peers too many.
	m.setUsedPercent(1, 120)
	m.replicas = 3
	isRelief := func(o *schedule.Operator) bool { return o.Kind == schedule.KindLowSpace }
	require.Zero(t, xslices.Count(m.run(t, 200), isRelief), "the removals suffice")
	require.False(t, m.store(1).IsLowSpace())
}

func TestRepairsPreferStoresWithAmpleSpace(t *testing.T) {
	t.Parallel()
	m := newProductionModel(t, 7, 1, 200)
	const small = 7
	m.capacity[small] = m.store(1).Counts.Size / compression / 2
	m.run(t, 400)

	require.NoError(t, m.putStore(1, metapb.StoreState_Offline))
	m.run(t, 400)
	require.Zero(t, m.store(1).Counts.Regions)
	require.True(t, m.store(small).KeepsFree(30, 0 /* growth */), "%s", m.store(small))
}
