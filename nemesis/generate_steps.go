package nemesis

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"time"

	"ordeal/internal/xrand"
	"ordeal/internal/xslices"
)

// Under load, faults follow each other so closely that a later one often repairs what an earlier one
// has broken, and none lasts long enough to exceed a liveness limit. The following functions
// generate a single pattern for a healed system with little load, where simulated time is cheap.
// Their common arguments are those of Generate.

// StepElections bounds the schedule of a race or a handover, in election times.
const StepElections = 16

// newStepGenerator returns a generator for the schedule of a race or a handover.
func newStepGenerator(rng *rand.Rand, selection Selection, stores int, opts Options) *generator {
	election := cmp.Or(opts.Election, ElectionOf(opts.target))
	g := newGenerator(rng, selection, StepElections*election, stores, opts)
	g.pace = timeScale(election) / timeScale(simElectionTime)
	return g
}

// GenerateRace generates one operation, such as a split, on the region with the given index, and
// faults that interrupt it. It returns nil if the variants have no operation that leads to one of
// opts.States.
func GenerateRace(rng *rand.Rand, selection Selection, region uint64, stores int, opts Options) Schedule {
	g := newStepGenerator(rng, selection, stores, opts)
	race := g.race(g.idleVariants(), region, 0 /* at */)
	return append(g.snapshotFaultsDuring(race), race...)
}

// idleVariants returns the available variants that leave every store with its data and its build.
func (g *generator) idleVariants() []Variant {
	return xslices.Filter(g.enabled(), func(v Variant) bool { return v.traits&losesReplicas == 0 && g.isEpisodic(v) })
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

// GenerateHandover generates faults that take the keys of the region with the given index from its leader,
// which learns of that late. It returns nil if the variants cannot do that. The other arguments are those
// of GenerateRace.
func GenerateHandover(rng *rand.Rand, selection Selection, region uint64, stores int, opts Options) Schedule {
	g := newStepGenerator(rng, selection, stores, opts)
	g.pinnedRegion = &region
	variants := g.idleVariants()
	election := g.election()
	at := (election / handoverLeadDivisor).Truncate(time.Millisecond)

	cause := g.handoverCause(variants, region)
	if cause == nil {
		return nil
	}
	if hasDuration(cause) {
		length := deposedElections * election
		if _, isDeaf := cause.(Partition); isDeaf {
			length = g.logUniform(length, deafElectionsMax*election)
		}
		return g.plannedEntry(variants, cause, at, length)
	}

	lag := g.logUniform(election/leaderLagDivisor, election/2)
	// Responses then arrive at their usual rate again, and a heartbeat has been sent.
	start := at + max(2*lag, (election/2).Truncate(time.Millisecond))
	end := start + lag + handoverElections*election
	var successor Schedule
	if _, isTransfer := cause.(TransferLeader); isTransfer && xrand.OneIn(g.rng, lateSuccessorOdds) {
		late := slowLinks{From: leaderSelector(region), Nodes: Selector{Kind: SelectFollower, N: region}}
		late.By = g.logUniform(election+2*lag, successorLagElectionsMax*election+lag)
		end += late.By
		successor = g.overlappingEntry(variants, late, at, end)
	}
	s := g.overlappingEntry(variants, slowLinks{From: everyStore, Nodes: leaderSelector(region), By: lag}, at, end)
	return append(append(s, successor...), Entry{At: start, Fault: cause})
}

// overlappingEntry returns the entry of a fault that need not fit beside the others, or nil if the fault
// is not possible.
func (g *generator) overlappingEntry(variants []Variant, f Fault, from, to time.Duration) Schedule {
	if !includes(variants, VariantOf(f)) || !g.allows(f) {
		return nil
	}
	return Schedule{{At: from, For: to - from, Fault: f}}
}

// handoverCause returns a fault that takes keys from the leader of a region, or nil.
func (g *generator) handoverCause(variants []Variant, region uint64) Fault {
	// The index of the successor is that which the selector of a follower uses.
	transfer := TransferLeader{Region: region, To: region}
	forgetful := deposedLeader{Region: region, Clients: ^uint64(0), After: g.logUniform(g.election(), 2*g.election())}
	deafness := oneWayCut(rest, leaderSelector(region))
	causes := xslices.Filter([]Fault{
		transfer, transfer, // GenerateHandover makes two scenarios of it, with and without a late successor
		Merge{Region: region, Right: xrand.OneIn(g.rng, 2)},
		Split{Region: region},
		deposedLeader{Region: region, Merge: true, Right: xrand.OneIn(g.rng, 2)},
		forgetful,
		deafness,
		inheritedRemoval{Region: region, On: region},
		g.cause(deposedLeaders.Name),
	}, func(f Fault) bool { return f != nil && includes(variants, VariantOf(f)) && g.allows(f) })
	if len(causes) == 0 {
		return nil
	}
	return xrand.Pick(g.rng, causes...)
}

// FavorsStraggler reports whether the schedule keeps the log from a follower that should then be elected.
// Any write meanwhile would make that follower ineligible.
func (s Schedule) FavorsStraggler() bool {
	return slices.ContainsFunc(s, func(e Entry) bool {
		switch f := e.Fault.(type) {
		case slowLinks:
			return f.From != everyStore
		case deposedLeader:
			return f.After > 0 && !f.Merge
		}
		return false
	})
}
