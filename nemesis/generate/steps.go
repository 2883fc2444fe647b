package generate

import (
	"cmp"
	"math/rand/v2"
	"time"

	"ordeal/internal/xrand"
	"ordeal/internal/xslices"
	"ordeal/nemesis"
	"ordeal/nemesis/catalog"
	"ordeal/nemesis/fault"
	"ordeal/nemesis/target"
)

// Under load, faults follow each other so closely that a later one often repairs what an earlier one
// has broken, and none lasts long enough to exceed a liveness limit. The following functions
// generate a single pattern for a healed system with little load, where simulated time is cheap.
// Their common arguments are those of Schedule.

// StepElections bounds the schedule of a race or a handover, in election times.
const StepElections = 16

// newStepGenerator returns a generator for the schedule of a race or a handover.
func newStepGenerator(rng *rand.Rand, selection nemesis.Selection, stores int, opts fault.Options) *generator {
	election := cmp.Or(opts.Election, target.ElectionOf(opts.Target))
	g := newGenerator(rng, selection, StepElections*election, stores, opts)
	g.Pace = target.TimeScale(election) / target.TimeScale(target.SimElectionTime)
	return g
}

// Race generates one operation, such as a split, on the region with the given index, and
// faults that interrupt it. It returns nil if the variants have no operation that leads to one of
// opts.States.
func Race(rng *rand.Rand, selection nemesis.Selection, region uint64, stores int, opts fault.Options) nemesis.Schedule {
	g := newStepGenerator(rng, selection, stores, opts)
	race := g.race(g.idleVariants(), region, 0 /* at */)
	return append(g.snapshotFaultsDuring(race), race...)
}

// idleVariants returns the available variants that leave every store with its data and its build.
func (g *generator) idleVariants() []fault.Variant {
	return xslices.Filter(g.enabled(), func(v fault.Variant) bool {
		return v.Traits&fault.LosesReplicas == 0 && g.isEpisodic(v)
	})
}

// When keys change their owner, the old owner usually learns of it within a millisecond, which is before
// the new one has acknowledged a write. Whatever the old owner does wrong meanwhile, no client can see. A
// handover widens that gap: it makes the news reach the leader late, and then takes the keys from it. For
// example:
//
//	+0.050s for 0.900s net slow to leader(3) by 0.080s
//	+0.200s transfer-leader region(3) to(3)
//
// Independently, the successor may get the leader's messages so late that the leader has given up on it.

const (
	// handoverElections is how long the links stay slow after the last message could have arrived, in
	// election times.
	handoverElections = 1
	// The leader's messages are late by at least an election time divided by leaderLagDivisor, and by at
	// most half of one, so that it keeps its quorum.
	leaderLagDivisor = 16
	// successorLagElectionsMax bounds the delay of the leader's messages to its successor, in
	// election times. The delay is long enough for the leader to give up a transfer, and to serve again.
	successorLagElectionsMax = 2
	// In one of lateSuccessorOdds transfers, the successor's messages are late.
	lateSuccessorOdds = 2
	// The clients use the region for an election time divided by handoverLeadDivisor before the faults.
	handoverLeadDivisor = 8
	// deposedElections is the duration of a fault that deposes the leader by itself, in election times.
	deposedElections = 2
	// deafElectionsMax bounds the time for which a leader hears no news at all. It lets the requests time out
	// that this leader has replicated, and that the others have committed.
	deafElectionsMax = 10
)

// Handover generates faults that take the keys of the region with the given index from its leader,
// which learns of that late. It returns nil if the variants cannot do that. The other arguments are those
// of Race.
func Handover(
	rng *rand.Rand, selection nemesis.Selection, region uint64, stores int, opts fault.Options,
) nemesis.Schedule {
	g := newStepGenerator(rng, selection, stores, opts)
	g.PinnedRegion = &region
	variants := g.idleVariants()
	election := g.Election()
	at := (election / handoverLeadDivisor).Truncate(time.Millisecond)

	cause := g.handoverCause(variants, region)
	if cause == nil {
		return nil
	}
	if fault.HasDuration(cause) {
		length := deposedElections * election
		if _, isDeaf := cause.(catalog.Partition); isDeaf {
			length = g.LogUniform(length, deafElectionsMax*election)
		}
		return g.plannedEntry(variants, cause, at, length)
	}

	lag := g.LogUniform(election/leaderLagDivisor, election/2)
	// Responses then arrive at their usual rate again, and a heartbeat has been sent.
	start := at + max(2*lag, (election/2).Truncate(time.Millisecond))
	end := start + lag + handoverElections*election
	var successor nemesis.Schedule
	if _, isTransfer := cause.(catalog.TransferLeader); isTransfer && xrand.OneIn(g.Rand, lateSuccessorOdds) {
		late := catalog.SlowLinks{From: fault.LeaderSelector(region),
			Nodes: fault.Selector{Kind: fault.SelectFollower, N: region}}
		late.By = g.LogUniform(election+2*lag, successorLagElectionsMax*election+lag)
		end += late.By
		successor = g.overlappingEntry(variants, late, at, end)
	}
	s := g.overlappingEntry(variants,
		catalog.SlowLinks{From: fault.EveryStore, Nodes: fault.LeaderSelector(region), By: lag}, at, end)
	return append(append(s, successor...), fault.Entry{At: start, Fault: cause})
}

// overlappingEntry returns the entry of a fault that need not fit beside the others, or nil if the fault
// is not possible.
func (g *generator) overlappingEntry(variants []fault.Variant, f fault.Fault, from, to time.Duration) nemesis.Schedule {
	if !nemesis.Includes(variants, fault.VariantOf(f)) || !g.allows(f) {
		return nil
	}
	return nemesis.Schedule{{At: from, For: to - from, Fault: f}}
}

// handoverCause returns a fault that takes keys from the leader of a region, or nil.
func (g *generator) handoverCause(variants []fault.Variant, region uint64) fault.Fault {
	// The index of the successor is that which the selector of a follower uses.
	transfer := catalog.TransferLeader{Region: region, To: region}
	forgetful := catalog.DeposedLeader{Region: region, Clients: ^uint64(0),
		After: g.LogUniform(g.Election(), 2*g.Election())}
	deafness := catalog.OneWayCut(fault.Rest, fault.LeaderSelector(region))
	causes := xslices.Filter([]fault.Fault{
		transfer, transfer, // Handover makes two scenarios of it, with and without a late successor
		catalog.Merge{Region: region, Right: xrand.OneIn(g.Rand, 2)},
		catalog.Split{Region: region},
		catalog.DeposedLeader{Region: region, Merge: true, Right: xrand.OneIn(g.Rand, 2)},
		forgetful,
		deafness,
		catalog.InheritedRemoval{Region: region, On: region},
		g.cause(catalog.DeposedLeaders.Name),
	}, func(f fault.Fault) bool {
		return f != nil && nemesis.Includes(variants, fault.VariantOf(f)) && g.allows(f)
	})
	if len(causes) == 0 {
		return nil
	}
	return xrand.Pick(g.Rand, causes...)
}
