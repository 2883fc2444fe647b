package sim

import (
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/cluster"
	"ordeal/internal/kv/engine"
	"ordeal/internal/kv/event"
	"ordeal/internal/kv/proto/metapb"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/wire"
	"ordeal/system/store"
	worldsim "ordeal/world/sim"
)

// TestTornStatesAreReported commits the first half of a change to a store's disk, and checks that
// the next commit of the same turn reports the state in between.
func TestTornStatesAreReported(t *testing.T) {
	t.Parallel()
	const id = store.FirstRegion
	putState := func(b *engine.Batch, id uint64, state ordealpb.PeerState) {
		st := &ordealpb.RegionLocalState{State: state, Region: &metapb.Region{Id: id}}
		b.Put(engine.RegionStateKey(id), wire.Marshal(st))
	}
	for want, tear := range map[string]func(*engine.Batch){
		"exceeds last log index": func(b *engine.Batch) { b.DeleteRange(engine.RaftLogRange(id, 0, 1000)) },
		"but no apply state":     func(b *engine.Batch) { b.DeleteRange(engine.RegionRaftRange(id)) },
		"find no owner":          func(b *engine.Batch) { putState(b, id, ordealpb.PeerState_TOMBSTONE) },
		"overlaps":               func(b *engine.Batch) { putState(b, id+1, ordealpb.PeerState_QUARANTINED) },
		"belongs to store 0":     func(b *engine.Batch) { b.Put(engine.StoreIdentKey(), nil) },
	} {
		t.Run(want, func(t *testing.T) {
			t.Parallel()
			w := worldsim.New(worldsim.Config{Seed: 1, Net: worldsim.ReliableNet()})
			defer w.Close()
			cfg := cluster.DefaultConfig()
			cfg.Stores, cfg.Replicas = 1, 1
			cfg.Store.Events = &event.Bus{}
			problems := ""
			event.On(&cfg.Store.Events.CrashStateLoaded, func(e event.CrashStateLoaded) { problems += e.Problem })
			c, err := New(w, cfg)
			require.NoError(t, err)
			require.NoError(t, c.Start())

			eng := c.store(1).engine
			b := eng.NewBatch()
			tear(b)
			eng.Commit(b)
			require.Empty(t, problems)
			b.Touch()
			eng.Commit(b)
			require.Contains(t, problems, want)
		})
	}
}
