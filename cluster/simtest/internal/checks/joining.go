package checks

import (
	"math/rand/v2"
	"time"

	"ordeal/cluster"
	"ordeal/cluster/simtest/internal/state"
	"ordeal/harness"
	"ordeal/internal/phrase"
	"ordeal/nemesis"
	"ordeal/nemesis/fault"
	"ordeal/nemesis/generate"
	"ordeal/world"
)

// Stores join within the first 1/joinShare of the fault period.
const joinShare = 4

// Joining adds the empty stores of Config.Join to a loaded cluster, so that PD moves many replicas while
// clients are running.
type Joining struct{ state.Script }

// JoinStores schedules each new store to join at a random time.
func (j *Joining) JoinStores(step *harness.StepRun) {
	rng := step.Rand(0)
	for range j.Config.Join {
		wait := time.Duration(rng.Int64N(int64(j.Config.Duration) / joinShare))
		j.World.Go(cluster.SetupNode, "join", func(p world.Proc) {
			p.Sleep(wait)
			id, err := j.Cluster.AddEmptyStore()
			what := phrase.Format("adds the empty %s", phrase.Store(id))
			step.Record(state.NewAction(state.NoVariant, 0 /* number */, what))
			if err != nil {
				j.Fail("%s could not join: %v", phrase.Store(id), err)
			}
		})
	}
}

// PDFaults returns PD-only faults for a light schedule, because PD is busy throughout such a run.
func (j *Joining) PDFaults(rng *rand.Rand, selection nemesis.Selection) nemesis.Schedule {
	own := selection.Intersect(nemesis.Selection{"kill/pd", "corrupt/pd", "transfer-leader/pd", "member/pd"})
	opts := fault.Options{PDs: j.Knobs.PDs}
	return generate.Schedule(rng, own, j.Config.Duration, j.Config.Stores, opts)
}
