package simtest

import (
	"math/rand/v2"
	"slices"
	"time"

	"ordeal/cluster"
	"ordeal/cluster/simrpc"
	"ordeal/harness"
	"ordeal/world"
)

// In one run of frontEvery some clients are one application that speaks TiKV's protocol, as those of package client do. The
// others call stores directly, and learn at which place in the log they were answered.
const (
	frontEvery = 3
	// breakEveryMin and slowEveryMin are doubled up to three times, slowMin up to six times.
	breakEveryMin, slowEveryMin = 40, 50
	slowMin                     = 4 * time.Millisecond
)

type frontKnobs struct {
	// clients is how many there are, from the last one down.
	clients int
	faults  simrpc.Faults
}

// drawFront has a random stream of its own, so that the other runs stay as they are. So do those that tests have written down.
func drawFront(cfg Config) frontKnobs {
	rng := rand.New(rand.NewPCG(cfg.draws(), 0xf207))
	if rng.IntN(frontEvery) > 0 || !slices.Contains(cfg.Defaults, drawnValue) {
		return frontKnobs{}
	}
	k := frontKnobs{clients: cfg.Clients - cfg.Clients/(2+2*rng.IntN(2))}
	if len(cfg.Nemesis) > 0 {
		k.faults = simrpc.Faults{
			BreakEvery: breakEveryMin << rng.IntN(4), SlowEvery: slowEveryMin << rng.IntN(4), SlowMax: slowMin << rng.IntN(7),
		}
	}
	return k
}

// appOf returns the application of client i, nil if it calls stores directly.
func (r *run) appOf(i int) *simrpc.App {
	if i < r.cfg.Clients-r.knobs.front.clients {
		return nil
	}
	if r.app == nil {
		r.app = r.cluster.NewApp(cluster.FirstClient+world.NodeID(r.cfg.Clients-1), harness.WorldSeed(r.cfg.draws(), r.cfg.SecondSeed),
			r.knobs.front.faults, r.Stopped)
	}
	return r.app
}
