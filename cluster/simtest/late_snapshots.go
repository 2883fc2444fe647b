package simtest

import (
	"math/rand/v2"

	"ordeal/internal/event"
	"ordeal/world"
)

// A leader tries to make a snapshot when a turn begins and a message says that a follower needs one. If it can't, as it
// may send no more at the time, it tries again with the next entry. That may be in the middle of a turn, when others were
// applied whose writes are not on the disk yet. In some runs snapshots are made only then, as far as that comes soon.

const (
	// lateOdds: one run of so many is like that.
	lateOdds = 3
	// lateTries is how many attempts may fail in a row for each region. An idle region has one in a heartbeat's time.
	lateTries = 12
)

// lateSnapshots draws whether snapshots are made late. Then a store sends one at a time, and a leader has one entry in
// flight, so that others wait until it is applied. The chance is its own, so that other runs stay as they are.
func (k *knobs) lateSnapshots(cfg Config) {
	rng := rand.New(rand.NewPCG(cfg.draws(), 0x1a7e5))
	if rng.IntN(lateOdds) > 0 || cfg.Join > 0 || cfg.Regions > manyRegions {
		return
	}
	k.snapshots.late, k.snapshots.sending, k.buffers.entries = true, 1, 1
}

// peerHere names a peer by its store and region.
type peerHere struct {
	store  world.NodeID
	region uint64
}

// delaySnapshots has stores make snapshots in the middle of turns, if that was drawn.
func (r *run) delaySnapshots() error {
	if !r.knobs.snapshots.late {
		return nil
	}
	applied := map[peerHere]world.Time{} // when last: nothing else happens at the time of a turn
	r.watch.stores.Applied.On(func(e event.Applied) { applied[peerHere{e.Store, e.Region}] = r.w.Now() })
	tries := map[peerHere]int{}
	return r.cluster.RefuseSnapshots(func(on world.NodeID, region uint64) bool {
		p := peerHere{on, region}
		if applied[p] == r.w.Now() || tries[p] >= lateTries {
			tries[p] = 0
			return false
		}
		tries[p]++
		return true
	})
}
