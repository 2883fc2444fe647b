package pdcheck

import (
	"testing"
	"time"

	"ordeal/internal/kv/proto/metapb"
	"ordeal/pd"
)

func TestStoreStates(t *testing.T) {
	t.Parallel()
	runScenarios(t, View, []scenario{
		{want: "administrative state is Offline", do: func(f *fixture) {
			f.setState(5, metapb.StoreState_Offline)
			f.respond(nil)
		}},
		{want: "no recent heartbeat", do: func(f *fixture) {
			f.now = f.now.Add(time.Hour)
			f.adoptStores(f.cluster.Stores(0))
		}},
		{want: "silent for only", do: func(f *fixture) { f.adoptStores(f.cluster.Stores(f.now.Add(time.Hour))) }},
		{want: "alive is false instead of true", do: func(f *fixture) {
			f.adoptStores(f.cluster.Stores(f.now.Add(f.cfg.StoreDisconnectAfter)))
		}},
		{want: "down is false instead of true", do: func(f *fixture) {
			stores := f.cluster.Stores(f.now.Add(f.cfg.StoreDisconnectAfter))
			f.now = f.now.Add(f.cfg.StoreDownAfter)
			f.adoptStores(stores)
		}},
		{want: "", do: func(f *fixture) {
			f.now = f.now.Add(f.cfg.StoreDownAfter)
			f.cluster.RestartLiveness(f.now)
			f.onLivenessReset(pd.LivenessReset{Source: f.source()})
			f.adoptStores(f.cluster.Stores(f.now))
		}},
		{want: "add up to 3 peers", do: func(f *fixture) {
			f.store(1).peers.count++
			f.respond(nil)
		}},
	})
}

func TestStoreRemoval(t *testing.T) {
	t.Parallel()
	runScenarios(t, StoreRemoval, []scenario{
		{want: "only 5 stores remain", do: func(f *fixture) {
			f.cfg.Replicas = 6
			f.setState(5, metapb.StoreState_Offline)
		}},
		{want: "neither offline nor failed", do: func(f *fixture) { f.setState(5, metapb.StoreState_Tombstone) }},
		{want: "2 peers on it", do: func(f *fixture) {
			f.setState(3, metapb.StoreState_Offline)
			f.setState(3, metapb.StoreState_Tombstone)
		}},
		{want: "no region has reported", do: func(f *fixture) {
			f.setState(5, metapb.StoreState_Offline)
			f.setState(5, metapb.StoreState_Tombstone)
		}},
		{want: "was a tombstone", do: func(f *fixture) {
			f.setState(5, metapb.StoreState_Offline)
			f.now++
			f.sendHeartbeats()
			f.setState(5, metapb.StoreState_Tombstone)
			f.setState(5, metapb.StoreState_Up)
		}},
	})
}
