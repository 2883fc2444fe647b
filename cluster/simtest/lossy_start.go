package simtest

import (
	"math/rand/v2"
	"time"
)

// Faults begin when the cluster is up, so without this it would always boot on a good network.

// One start in roughStartEvery is rough: for roughStartFor, or until the cluster is up, the network loses up to
// roughLossMax of all messages.
const (
	roughStartEvery = 4
	roughStartFor   = 2 * time.Second
	roughLossMax    = 0.5
)

// start boots the cluster, in some runs on a bad network.
func (r *run) start() error {
	rng := rand.New(rand.NewPCG(r.cfg.draws(), 0x20c6))
	if len(r.cfg.Nemesis) == 0 || r.cfg.Regions > manyRegions || rng.IntN(roughStartEvery) > 0 {
		return r.cluster.Start()
	}
	rough, stands := r.knobs.net, false
	rough.Loss = max(rough.Loss, rng.Float64()*roughLossMax)
	r.w.SetNet(rough)
	r.w.After(roughStartFor, func() {
		if !stands {
			r.w.SetNet(r.knobs.net)
		}
	})
	err := r.cluster.Start()
	stands = true
	r.w.SetNet(r.knobs.net)
	return err
}
