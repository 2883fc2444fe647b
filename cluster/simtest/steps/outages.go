package steps

import (
	"slices"
	"time"

	"ordeal/cluster/invariants"
	"ordeal/harness"
	"ordeal/internal/xrand"
	"ordeal/internal/xslices"
	"ordeal/nemesis"
	"ordeal/world"
)

const (
	// outageElections is the length of the step outages in election timeouts. Its longest outage
	// then exceeds the limits of all liveness invariants.
	outageElections = 3*invariants.LeaderlessMax + 6
	// shortLogEntries is the largest limit of a Raft log that the step exceeds on purpose. A higher
	// one would take too many writes.
	shortLogEntries = 32
	// outageBurstElections is the time in which the clients make one log exceed that limit.
	outageBurstElections = 6
	// turnsPerEntry allows for the turns of the clients that do not write, or that come late.
	turnsPerEntry = 3
)

// outageFaults returns two outages of one node, or none if the families cannot make a node absent.
func outageFaults(r *Set, step nemesis.Step, families []nemesis.Family) nemesis.Schedule {
	length := r.Knobs.Elections(outageElections)
	return nemesis.GenerateOutages(step.Rand(0), families, length, r.Config.Stores, r.FaultOptions)
}

// runOutages makes a node absent twice. The clients use all regions during the second outage.
func (r *Set) runOutages(step *harness.StepRun) error {
	length := r.Knobs.Elections(outageElections)
	in := step.Injector()
	// Most regions must still hibernate when the long outage begins, after a third of the step.
	visitFrom := r.World.Now().Add(length/3 + r.Knobs.WakeUpMax())
	end := r.World.Now().Add(length)
	in.Go(func(p world.Proc) {
		p.Sleep(visitFrom.Sub(p.Now()))
		regions := in.Regions()
		defer in.Visit(nemesis.Visit{Pause: in.Election}, regions...)()
		lacksReplica := func(g nemesis.Region) bool {
			return slices.ContainsFunc(g.Peers, func(m nemesis.Peer) bool { return !r.Cluster.Up(m.Store) })
		}
		if degraded := xslices.Filter(regions, lacksReplica); len(degraded) > 0 {
			regions = degraded
		}
		if entries := r.Knobs.Store.LogEntriesMax; entries <= shortLogEntries && len(regions) > 0 {
			burst := outageBurstElections * in.Election
			pause := burst / time.Duration(turnsPerEntry*invariants.LongLogFactor*entries)
			leave := in.Visit(nemesis.Visit{Pause: pause}, xrand.Pick(step.Rand(1), regions...))
			p.Sleep(burst)
			leave()
		}
		p.Sleep(max(0, end.Sub(p.Now())))
	})
	r.Handle.InjectFaults(step, length)
	return nil
}
