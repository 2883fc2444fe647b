package pdcheck

import (
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/internal/kv/proto/metapb"
	"ordeal/pd/schedule"
)

// stayCalm lets a calm pass in which PD does nothing. A store without a capacity gets an empty disk.
func (f *fixture) stayCalm() { f.stayCalmWithout() }

// stayCalmWithout is like stayCalm, for a calm in which some regions cannot report.
func (f *fixture) stayCalmWithout(mute ...uint64) {
	for _, stats := range f.stats {
		if stats.Capacity == 0 {
			stats.Capacity, stats.Available = largeCapacity, largeCapacity
		}
	}
	f.now++
	f.sendHeartbeats()
	f.adoptStores(f.cluster.Stores(f.now))
	var c outcomeCheck
	for !c.isFinal(f.leader, mute) {
		require.LessOrEqual(f.t, c.elapsed, calmMax)
	}
}

// thenCalm returns a scenario's function, which runs do and then stayCalm.
func thenCalm(do func(*fixture)) func(*fixture) {
	return func(f *fixture) {
		do(f)
		f.stayCalm()
	}
}

func TestMissingRepairs(t *testing.T) {
	t.Parallel()
	runScenarios(t, Repair, []scenario{
		{want: "", do: (*fixture).stayCalm},
		{want: "s3 must leave", do: thenCalm(func(f *fixture) { f.fail(3) })},
		{want: "", do: thenCalm(func(f *fixture) {
			f.fail(2)
			f.fail(3)
		})},
		{want: "the role Learner", do: thenCalm(func(f *fixture) { f.setRole(3, metapb.PeerRole_Learner) })},
		{want: "2 instead of 3", do: thenCalm(func(f *fixture) { f.drop(3) })},
		{want: "", do: func(f *fixture) {
			f.drop(3)
			f.stayCalmWithout(f.left.Region.GetId())
		}},
		{want: "4 instead of 3", do: thenCalm(func(f *fixture) { f.setRole(5, metapb.PeerRole_Voter) })},
		{want: "", do: thenCalm(func(f *fixture) { f.cfg.Replicas = 7 })},
		{want: "better isolated on s3", do: thenCalm(func(f *fixture) {
			f.drop(3)
			f.setRole(4, metapb.PeerRole_Voter)
		})},
		{want: "s5 has no peers", do: thenCalm(func(f *fixture) {
			f.setState(5, metapb.StoreState_Offline)
			f.cluster.Stores(f.now)[4].Meta.State = metapb.StoreState_Offline
		})},
	})
}

func TestMissingRelief(t *testing.T) {
	t.Parallel()
	fill := func(stores ...uint64) func(*fixture) {
		return thenCalm(func(f *fixture) {
			for _, store := range stores {
				f.stats[store].Capacity = largeCapacity
			}
		})
	}
	runScenarios(t, Space, []scenario{
		{want: "the full s3 can move to s5", do: fill(3)},
		{want: "", do: fill(3, 5, 6)}, // the remaining store shares a zone with another peer
	})
}

func TestConvergence(t *testing.T) {
	t.Parallel()
	runScenarios(t, Convergence, []scenario{
		{want: "running the operator", do: thenCalm(func(f *fixture) { f.start(schedule.KindAdmin, transfer(2)) })},
		{want: "", do: func(f *fixture) {
			f.start(schedule.KindAdmin, transfer(2))
			f.stayCalmWithout(f.left.Region.GetId())
		}},
	})
}
