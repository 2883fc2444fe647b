package steps

import (
	"math/rand/v2"
	"slices"
	"time"

	"ordeal/harness"
	"ordeal/internal/xrand"
	"ordeal/internal/xslices"
	"ordeal/nemesis"
	"ordeal/nemesis/target"
	"ordeal/world"
)

// A store reacts to its own fault by relying on another one. The step lasting-faults gives that one
// a fault too, and keeps both until the cluster has come to rest; see checks.Rest. It continues
// only while some reaction repeats, so that it costs little unless it is about to find a bug.

const (
	// The faults last for noticeElections election timeouts under load, within which a store notices
	// each of them, and then for idleElections without load.
	noticeElections = 20
	idleElections   = 8
	// Either part continues until no reaction has repeated for quietElections, but at most
	// prolongationsMax times that long.
	quietElections   = 10
	prolongationsMax = 15
	// lastingVisitsPerElection is the number of the clients' turns at the region.
	lastingVisitsPerElection = 2
	// In one of allVotersOdds steps, all voters have a fault, instead of two. No leader then finds a
	// healthy successor.
	allVotersOdds = 2
	// Each further voter has the same kind of fault as the leader in one of sameFaultOdds cases.
	sameFaultOdds = 3
)

// runLastingFaults performs the step lasting-faults.
func (r *Set) runLastingFaults(step *harness.StepRun) error {
	return step.Perform(func(p world.Proc) (unfit string) {
		in, rng := step.Injector(), step.Rand(0)
		regions := in.RegionsWithSpareReplica()
		if len(regions) == 0 {
			return "no region has a leader and a replica to spare"
		}
		region := xrand.Pick(rng, regions...)
		defer in.Visit(target.Visit{Pause: in.Election / lastingVisitsPerElection}, region)()
		for i, fault := range r.chooseLastingFaults(in, rng, region) {
			if action := i + 1; step.Performs(action) {
				in.Inject(p, action, fault)
			}
		}
		r.outlastReactions(p, noticeElections)
		defer r.Handle.SuspendClients()()
		r.outlastReactions(p, idleElections)
		return ""
	})
}

// chooseLastingFaults returns faults for the leader of a region, and for some of its other voters.
func (r *Set) chooseLastingFaults(in *nemesis.Injector, rng *rand.Rand, region target.Region) []nemesis.Fault {
	followers := xslices.Without(region.Voters(), region.Leader)
	if !xrand.OneIn(rng, allVotersOdds) {
		followers = []world.NodeID{xrand.Pick(rng, followers...)}
	}
	// The leader keeps running, or it would have nothing to decide.
	own := xslices.Filter(r.handicapsOf(rng, region.Leader), in.CanInject)
	if len(own) == 0 {
		return nil
	}
	kind := rng.IntN(len(own))
	faults := []nemesis.Fault{own[kind]}
	for _, n := range followers {
		absences := []nemesis.Fault{nemesis.PowerLoss(r.Cluster, n), nemesis.Isolation(r.Cluster, n)}
		options := xslices.Filter(slices.Concat(r.handicapsOf(rng, n), absences), in.CanInject)
		if xrand.OneIn(rng, sameFaultOdds) {
			options = options[kind : kind+1]
		}
		faults = append(faults, xrand.Pick(rng, options...))
	}
	return faults
}

// handicapsOf returns the faults with which a store still runs, but is a bad leader.
func (r *Set) handicapsOf(rng *rand.Rand, store world.NodeID) []nemesis.Fault {
	delay := xrand.LogBetween(rng, 2*r.slowDiskThreshold(), slowDiskFactor*r.slowDiskThreshold()/2)
	return []nemesis.Fault{
		nemesis.DiskFaultOn(store, world.DiskFault{Slow: delay.Round(time.Millisecond)}),
		nemesis.DiskFaultOn(store, world.DiskFault{Low: true}),
		nemesis.SeparationFromPD(r.Cluster, store),
	}
}

// outlastReactions waits for some election timeouts, and then for as long as reactions repeat.
func (r *Set) outlastReactions(p world.Proc, elections int) {
	for i := 0; i < elections && !r.HasViolation(); i++ {
		p.Sleep(r.Knobs.Elections(1))
	}
	quiet := r.Knobs.Elections(quietElections)
	for i := 0; r.Rest.Check(quiet) && i < prolongationsMax; i++ {
		p.Sleep(quiet)
	}
}
