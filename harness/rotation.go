package harness

import (
	"cmp"
	"fmt"
	"slices"

	"ordeal/internal/xslices"
	"ordeal/nemesis/target"
	"ordeal/workloads"
	"ordeal/world"
)

// Clients see only the leader's copy of the data, and only the leader's ability to commit. The step
// leader-rotation therefore gives each voter a turn, in which it becomes the leader of its region,
// accepts a write, and serves the region's keys.

const (
	// rotatedRegionsMax bounds the regions whose leaders rotate. monitoredRegionsMax replaces it for a
	// system whose Monitor looks at the data of all replicas anyway.
	rotatedRegionsMax   = 32
	monitoredRegionsMax = 6
	// turnsPerVoter bounds the turns that a voter gets. A balancer may take its leadership away
	// before it has served the keys.
	turnsPerVoter = 2
	// turnsPerRegion bounds the turns in a region, whose voters may keep changing.
	turnsPerRegion = 16
)

// rotation is the state of the step.
type rotation struct {
	*player
	step *StepRun
	// sendsAllKinds is set in the first region. The others get only the main kind of write, because
	// the same code serves all regions.
	sendsAllKinds bool
	// unserved describes the first voter that has not served, or is "".
	unserved string
	// refused describes the first voter that has not even been seen to lead, or is "".
	refused string
}

// rotateLeaders performs the step leader-rotation. A correct system may refuse to let a node lead, as
// it does with a witness, so the step is then merely not exercised.
func (p *player) rotateLeaders(step *StepRun) error {
	if err := p.clients.checkClientsStopped(); err != nil {
		return err
	}
	p.clients.probeGeneration++
	defer func() { p.clients.probeGeneration++ }()
	ro := &rotation{player: p, step: step}
	var regions []target.Region
	if err := step.call(func(world.Proc) { regions = step.Injector().Regions() }); err != nil {
		return err
	}
	for i, r := range ro.chooseRegions(regions) {
		ro.sendsAllKinds = i == 0
		if err := ro.rotateRegion(r.Start); err != nil {
			return err
		}
	}
	if ro.unserved == "" {
		return nil
	}
	const incomplete = "the step " + RotationStepName + " is incomplete: "
	switch {
	case len(regions) == 1: // with several, a balancer often takes a leadership away
		p.verdict.warn(incomplete + ro.unserved)
	case ro.refused != "" && p.extension.Monitor == nil: // a Monitor checks each transfer itself
		p.verdict.warn(incomplete + ro.refused)
	}
	return Inapplicable(ro.unserved)
}

// rotateRegion gives turns to the voters of the region at a key, which a split or a merge may change
// meanwhile.
func (ro *rotation) rotateRegion(key []byte) error {
	in := ro.step.Injector()
	var led, served, missing []world.NodeID
	var region target.Region
	turns := map[world.NodeID]int{}
	for range turnsPerRegion {
		var voter world.NodeID
		err := ro.step.call(func(p world.Proc) {
			region = in.RegionAt(key)
			missing = xslices.Difference(target.UpOnly(in.Target, region.Voters()), served)
			if voter = nextVoter(missing, turns, region.Leader); voter != 0 {
				region = in.MakeLeader(p, key, voter)
			}
		})
		if err != nil {
			return err
		}
		if voter == 0 {
			break
		}
		turns[voter]++
		led = append(led, region.Leader)
		// The requests follow even a failed transfer, because a broken leader may be its cause.
		hasServed, err := ro.demandService(region)
		if err != nil {
			return err
		}
		if hasServed {
			served = append(served, region.Leader)
		}
	}
	if len(missing) > 0 && ro.unserved == "" {
		ro.unserved = target.NameOf(ro.env.target, missing[0]) + " has not led for long enough to serve the keys"
	}
	// Faults select an idle region only if there is no other, so it may have had no transfers to refuse.
	if neverLed := xslices.Difference(missing, led); len(neverLed) > 0 && ro.refused == "" && !region.Idle {
		name := target.NameOf(ro.env.target, neverLed[0])
		ro.refused = fmt.Sprintf("no transfer has made %s the leader of region %d, unless a balancer undid it at once",
			name, region.ID)
	}
	return nil
}

// nextVoter returns the one of the missing voters that gets the next turn, or 0 if all have had their
// turns. The present leader comes first, which saves a transfer.
func nextVoter(missing []world.NodeID, turns map[world.NodeID]int, leader world.NodeID) world.NodeID {
	due := xslices.Filter(missing, func(n world.NodeID) bool { return turns[n] < turnsPerVoter })
	if len(due) == 0 {
		return 0
	}
	if slices.Contains(due, leader) {
		return leader
	}
	return slices.MinFunc(due, func(a, b world.NodeID) int { return cmp.Compare(turns[a], turns[b]) })
}

// demandService writes to a region and reads its keys, and reports whether its leader has served all
// of these requests. The error is the result of a check.
func (ro *rotation) demandService(r target.Region) (hasServed bool, err error) {
	if err := ro.write(r); err != nil {
		return false, err
	}
	hasRead, err := ro.read(r)
	if err != nil {
		return false, err
	}
	if ro.verdict.violated() {
		return false, ErrViolated
	}
	var leader world.NodeID
	err = ro.step.call(func(world.Proc) { leader = ro.step.Injector().RegionAt(r.Start).Leader })
	return err == nil && hasRead && leader != 0 && leader == r.Leader, err
}

// write sends the probes of each workload to a region, through its leader if that has clients of its
// own. It repeats a failed one until the check of availability has decided.
func (ro *rotation) write(r target.Region) error {
	cl := ro.clients
	pr := cl.newProbing(ro.judge.declared().Promise.Limit, ro.env.Now(), nil /* faulty */)
	pr.endsIfServed = true
	for _, t := range ro.record.traffic {
		keys := xslices.Filter(cl.probeKeys(t, []target.Region{r}), keysOf(ro.env.target, r).Affects)
		kinds := t.Load.ProbeKinds()
		if len(keys) == 0 || len(kinds) == 0 || ro.cfg.Unprobed {
			continue
		}
		if !ro.sendsAllKinds {
			kinds = kinds[:1]
		}
		for _, kind := range slices.Backward(kinds) { // the main write comes last, for the next leader to read
			pr.add(pr.laneOf(t, cl.clientsOf(r.Leader)[0]), workloads.Probe{Kind: kind, Key: keys[0]})
		}
	}
	for _, l := range pr.lanes {
		l.clients = l.clients[:1]
	}
	return ro.judge.sendProbes(pr)
}

// read reads the keys of a region through its leader, and reports whether all reads have succeeded.
// It repeats the failed ones like write.
func (ro *rotation) read(r target.Region) (hasRead bool, err error) {
	cl, began, limit := ro.clients, ro.env.Now(), ro.judge.declared().Promise.Limit
	var progress []workloads.FinalProgress
	for _, t := range ro.record.traffic {
		progress = append(progress, cl.startReads(t, cl.shareAmongClientsOfLeader(t, r), limit+t.Load.FinalWait)...)
	}
	ro.awaitFinalReads(progress, ro.readPatience())
	if _, unread := countRead(progress); len(unread) == 0 {
		return true, nil
	}
	if ro.judge.hasReported && !ro.verdict.muted {
		return false, ErrViolated
	}
	if err := cl.checkClientsStopped(); err != nil {
		return false, err
	}
	pr := cl.newProbing(limit, began, nil /* faulty */)
	pr.repeat(ro.judge.checkSoFar().Pending, ro.env.Now())
	return false, ro.judge.sendProbes(pr)
}

// chooseRegions returns the regions whose leaders rotate. Among many, it prefers those with keys to read,
// and among those the ones that have changed most often.
func (ro *rotation) chooseRegions(regions []target.Region) []target.Region {
	changes := countChangesOfData(ro.record.changeLog.list())
	used := slices.Sorted(slices.Values(ro.record.main().Keys.Used()))
	for _, r := range regions {
		if !holdsAny(keysOf(ro.env.target, r), used) {
			changes[r.ID] = -1
		}
	}
	mostChangedFirst := func(a, b target.Region) int { return cmp.Compare(changes[b.ID], changes[a.ID]) }
	count := min(len(regions), rotatedRegionsMax)
	if ro.extension.Monitor != nil {
		count = min(count, monitoredRegionsMax)
	}
	return slices.SortedStableFunc(slices.Values(regions), mostChangedFirst)[:count]
}

// countChangesOfData counts, by the ID of the region, the changes that copy, move or delete the data
// of its replicas.
func countChangesOfData(log []datedChange) map[uint64]int {
	counts := map[uint64]int{}
	for _, c := range log {
		if c.Kind != world.LeaderTransfer && c.Kind != world.Election && c.Kind != world.Activity {
			counts[c.Region]++
			counts[c.Other]++
		}
	}
	return counts
}

// holdsAny reports whether a region has one of the sorted keys.
func holdsAny(region target.Change, sorted []string) bool {
	first, _ := slices.BinarySearch(sorted, region.Keys.Start)
	if region.Holds == nil {
		return first < len(sorted) && region.Affects(sorted[first])
	}
	return slices.ContainsFunc(sorted[first:], region.Affects)
}

// clientsOf returns the clients that are bound to a node, or all clients if none is.
func (cl *clients) clientsOf(node world.NodeID) []int {
	var all, bound []int
	for i := range cl.cfg.Clients {
		all = append(all, i)
		if node != 0 && cl.record.homeOf(i) == node {
			bound = append(bound, i)
		}
	}
	if len(bound) == 0 {
		return all
	}
	return bound
}

// shareAmongClientsOfLeader returns the keys of a region that each client is to read.
func (cl *clients) shareAmongClientsOfLeader(t *traffic, r target.Region) [][]string {
	keys := xslices.Filter(cl.readableKeys(t), keysOf(cl.env.target, r).Affects)
	readers := cl.clientsOf(r.Leader)
	shares := make([][]string, cl.cfg.Clients)
	for i, client := range readers {
		shares[client] = workloads.Share(keys, i, len(readers))
	}
	return shares
}
