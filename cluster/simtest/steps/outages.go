package steps

import (
	"ordeal/cluster/invariants"
	"ordeal/internal/phrase"
	"ordeal/nemesis"
	"ordeal/world"
)

const (
	// outageElections is the length of the step outages in election timeouts. Its longest outage
	// then exceeds the limits of all liveness invariants.
	outageElections = 3*invariants.LeaderlessMax + 6
	// outageBursts is the number of regions whose logs are made to exceed their limit.
	outageBursts = 2
)

// outageFaults returns two outages of one node, or none if the families cannot make a node absent.
func outageFaults(r *Set, step nemesis.Step, families []nemesis.Family) nemesis.Schedule {
	length := r.Knobs.Elections(outageElections)
	return nemesis.GenerateOutages(step.Rand(0), families, length, r.Config.Stores, r.FaultOptions)
}

// runOutages makes a node absent twice, and writes to some regions during the second outage.
func (f *idleFaults) runOutages() {
	if !f.hasEntries() {
		return
	}
	if f.Knobs.Store.HibernateTicks > 0 {
		f.AwaitHibernation()
	}

	length := f.Knobs.Elections(outageElections)
	logEntries := int(f.Knobs.Store.LogEntriesMax)
	var writers []idleClient
	for i, region := range f.oneRegionPerLeader() {
		burst := 0
		if i < outageBursts && logEntries <= shortLogEntries {
			burst = invariants.LongLogFactor * logEntries
		}
		key := f.Cluster.FirstKey(region)
		writers = append(writers, func(p world.Proc, stopped func() bool) {
			// The regions must still hibernate when the long outage begins, after a third of the step.
			p.Sleep(length/3 + f.Knobs.WakeUpMax())
			f.Note("makes %s of the key %q in %s, and then one per election timeout",
				nemesis.Plural(uint64(burst+1), "write"), phrase.Key(key), phrase.Region(region.ID))
			f.writeUntil(p, stopped, key, burst, f.Knobs.Elections(1))
		})
	}
	f.inject(length, writers)
}

// oneRegionPerLeader returns the first region that each store leads, in key order.
func (f *idleFaults) oneRegionPerLeader() (regions []nemesis.Region) {
	seen := map[world.NodeID]bool{}
	for _, r := range f.Cluster.Regions() {
		if !seen[r.Leader] {
			seen[r.Leader] = true
			regions = append(regions, r)
		}
	}
	return regions
}
