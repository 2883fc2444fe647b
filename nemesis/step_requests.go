package nemesis

import (
	"math/rand/v2"

	"ordeal/internal/xrand"
	"ordeal/internal/xslices"
	"ordeal/nemesis/target"
)

// RequestVariants names the variants of the faults that RandomRequest returns.
var RequestVariants = []string{
	leaderTransfers.Name, "conf-change/simple", "conf-change/learner", jointChanges.Name,
	"conf-change/replace", "split/single", batchSplits.Name, "merge",
}

// RandomRequest returns a fault that only requests a change of a region, and disturbs nothing else. A
// healthy cluster has no reason to refuse it. It chooses among the forms that the injector can inject,
// and returns nil if there is none.
func (in *Injector) RandomRequest(rng *rand.Rand) Fault {
	g := &generator{rng: rng}
	region, from, to := g.ordinal(), g.ordinal(), g.ordinal()
	flag := xrand.OneIn(rng, 2)
	end := xrand.Pick(rng, learnerStays, learnerRemoved, learnerPromoted, learnerDemoted)
	requests := xslices.Filter([]Fault{
		TransferLeader{Region: region, To: to},
		ConfChange{Kind: AddReplica, Region: region, To: to},
		ConfChange{Kind: RemoveReplica, Region: region, From: from},
		ConfChange{Kind: ShrinkRegion, Region: region},
		ConfChange{Kind: ReplaceReplica, Region: region, From: from, To: to},
		learnerFault{Region: region, On: to, End: end},
		roleChange{Region: region, On: from, Kind: target.MakeLearner},
		jointFault{Region: region, From: from, To: to, Swaps: 1 + rng.Uint64N(jointSwapsMax), Explicit: flag},
		replaceFault{Region: region, From: from, To: to, Joint: jointSwap(flag)},
		Split{Region: region, End: g.randomExtremity()},
		batchSplit{Region: region, Keys: g.between(batchSplitMin, batchKeysMax), Right: flag},
		Merge{Region: region, Right: flag},
	}, in.CanInject)
	if len(requests) == 0 {
		return nil
	}
	return xrand.Pick(rng, requests...)
}
