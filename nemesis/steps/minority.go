package steps

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"time"

	"ordeal/internal/phrase"
	"ordeal/internal/xrand"
	"ordeal/internal/xslices"
	"ordeal/nemesis"
	"ordeal/nemesis/catalog"
	"ordeal/nemesis/fault"
	"ordeal/nemesis/target"
	"ordeal/world"
)

// A system that recovers once all faults are healed may still be down for as long as one node is. The
// step partial-healing therefore heals only a quorum, as the liveness mode of TigerBeetle's simulator
// does (https://tigerbeetle.com/blog/2023-07-06-simulation-testing-for-liveness). A [Minority]
// injects its faults, and package harness checks that the clients are served meanwhile.

// MinorityFault is a kind of fault that a minority keeps. Its value completes a sentence about the nodes.
type MinorityFault string

// The faults of a minority. A majority can serve during each of them.
const (
	MinorityDown       MinorityFault = "down"
	MinorityPaused     MinorityFault = "paused"
	MinorityIsolated   MinorityFault = "isolated"
	MinorityMute       MinorityFault = "unable to send"
	MinorityDeaf       MinorityFault = "unable to receive"
	MinorityBridged    MinorityFault = "connected to only one other node"
	MinorityRestarting MinorityFault = "restarting again and again"
	MinoritySlowDisk   MinorityFault = "slowed by its disk"
	MinorityFullDisk   MinorityFault = "short of disk space"
	MinorityWithoutPD  MinorityFault = "cut off from PD"
)

const (
	// In one of followersOdds cases, the minority is chosen without regard to the leader.
	followersOdds = 4
	// In one of pdMinorityOdds cases, it is a member of PD, if PD can spare one.
	pdMinorityOdds = 3
	// minorityPollsPerElection is how often Minority.Sustain returns.
	minorityPollsPerElection = 4
	// transferAttemptsMin is the number of consecutive transfers that must fail before a system is
	// accused. A single one may lose a race even in a correct system.
	transferAttemptsMin = 4
)

// Minority is a set of nodes without which every region has a quorum, together with their fault.
type Minority struct {
	// Nodes is empty if the system cannot spare a node, or the step allows none of the faults.
	Nodes []world.NodeID
	// Fault is "" if Nodes is empty.
	Fault MinorityFault

	in  *nemesis.Injector
	rng *rand.Rand
	// fault implements Fault.
	fault fault.Fault
}

// ChooseMinority chooses a minority and its fault, but injects nothing. syncDelay is the delay of a slow
// disk. unfit is the reason why the system does not have all its nodes, or "".
func ChooseMinority(
	p world.Proc, in *nemesis.Injector, rng *rand.Rand, syncDelay time.Duration,
) (_ *Minority, unfit string) {
	t := in.Target
	if n := catalog.FirstNotServing(p, t); n != 0 && !slices.Contains(catalog.LostStores(t), n) {
		return nil, target.NameOf(t, n) + " is not serving"
	}
	m := &Minority{in: in, rng: rng}
	options := m.storeFaults(m.chooseStores(), syncDelay)
	if pds := participatingPDs(t); len(pds)-1 > len(target.PDsOf(t))/2 && xrand.OneIn(rng, pdMinorityOdds) {
		options = m.pdFaults(xrand.Pick(rng, pds...), syncDelay)
	}
	if possible := xslices.Filter(options, func(o *Minority) bool { return in.CanInject(o.fault) }); len(possible) > 0 {
		m = xrand.Pick(rng, possible...)
	}
	return m, ""
}

// participatingPDs returns the members of PD that can vote.
func participatingPDs(t target.Target) []world.NodeID {
	faults, ok := target.As[target.Losses](t)
	return xslices.Filter(target.PDsOf(t), func(n world.NodeID) bool { return !ok || !faults.IsFenced(n) })
}

// chooseStores returns some stores that all regions can spare together. It usually begins with a leader.
func (m *Minority) chooseStores() (chosen []world.NodeID) {
	t := m.in.Target
	regions := target.RegionsOf(t)
	stores := target.StoresOf(t)
	candidates := xslices.Map(m.rng.Perm(len(stores)), func(i int) world.NodeID { return stores[i] })
	if r, ok := target.RegionWithLeader(t, m.rng.Uint64N(fault.OrdinalLimit)); ok &&
		!xrand.OneIn(m.rng, followersOdds) {
		candidates = slices.Insert(xslices.Without(candidates, r.Leader), 0, r.Leader)
	}
	size := xrand.Between(m.rng, 1, max(1, len(target.NonVotersOf(t))+(len(target.VotersOf(t))-1)/2))
	for _, n := range candidates {
		more := append(slices.Clone(chosen), n)
		lacksQuorum := func(r target.Region) bool { return !hasQuorumWithout(r, more) }
		if len(chosen) < size && len(regions) > 0 && !slices.ContainsFunc(regions, lacksQuorum) {
			chosen = more
		}
	}
	slices.Sort(chosen)
	return chosen
}

// hasQuorumWithout reports whether the region can certainly commit entries without some stores.
func hasQuorumWithout(r target.Region, stores []world.NodeID) bool {
	return !r.Joint && 2*len(xslices.Difference(r.Voters(), stores)) > len(r.Voters())
}

// options returns copies of m with a fault on some nodes. weight is their number.
func (m Minority) options(weight int, kind MinorityFault, nodes []world.NodeID, f fault.Fault) []*Minority {
	m.Nodes, m.Fault, m.fault = nodes, kind, f
	return slices.Repeat([]*Minority{&m}, weight)
}

// storeFaults returns the faults that some stores can keep.
func (m *Minority) storeFaults(stores []world.NodeID, syncDelay time.Duration) (options []*Minority) {
	if len(stores) == 0 {
		return nil
	}
	t := m.in.Target
	add := func(weight int, kind MinorityFault, f fault.Fault) {
		options = append(options, m.options(weight, kind, stores, f)...)
	}
	all := target.StoresOf(t)
	nodes := selectorOfStores(t, stores)
	isolation := catalog.Partition{First: nodes, Second: fault.Rest, PD: fault.SideBoth,
		Clients: xrand.Pick(m.rng, fault.SideBoth, fault.SideOut)}
	if len(target.PDsOf(t)) > 0 {
		isolation.PD = fault.SideOut
	}
	bridge := slices.Index(all, xrand.Pick(m.rng, xslices.Difference(all, stores)...))
	add(1, MinorityDown, keepDown(t, nodes))
	add(1, MinorityPaused, catalog.Pause{Nodes: nodes})
	add(1, MinorityIsolated, isolation)
	add(1, MinorityMute, catalog.OneWayCut(nodes, fault.Rest))
	add(1, MinorityDeaf, catalog.OneWayCut(fault.Rest, nodes))
	add(1, MinorityBridged,
		catalog.ShapedPartition{Kind: catalog.ShapeBridge, Mask: catalog.MaskOf(t, stores), Over: uint64(bridge)})
	add(1, MinorityRestarting, catalog.Restart{Nodes: nodes, Times: 1})
	if target.Has[target.Processes](t) {
		// A server with a full disk may well keep its leadership, and one without its coordinator its shards.
		add(1, MinoritySlowDisk, catalog.Disk{Nodes: nodes, DiskFault: world.DiskFault{Slow: syncDelay}})
		return options
	}
	add(1, MinorityFullDisk, catalog.Disk{Nodes: nodes, DiskFault: world.DiskFault{Low: true}})
	// A store must hand its leaders over during these faults, for which a schedule seldom has the time.
	add(3, MinoritySlowDisk, m.slowDisks(nodes, syncDelay))
	add(3, MinorityWithoutPD, catalog.SeparationFromPD(t, stores...))
	return options
}

// slowDisks returns a fault that delays syncs by up to syncDelay, in a random pattern if the system has any.
func (m *Minority) slowDisks(nodes fault.Selector, syncDelay time.Duration) fault.Fault {
	if !target.TraitsOf(m.in.Target).DelayPatterns {
		return catalog.Disk{Nodes: nodes, DiskFault: world.DiskFault{Slow: syncDelay}}
	}
	return catalog.Disk{Nodes: nodes, DiskFault: catalog.RandomDelays(m.rng, syncDelay, m.in.Election)}
}

// pdFaults returns the faults that a member of PD can keep. A slow disk is that of the leader instead.
func (m *Minority) pdFaults(member world.NodeID, syncDelay time.Duration) []*Minority {
	nodes := []world.NodeID{member}
	options := m.options(1, MinorityDown, nodes, catalog.PowerLoss(m.in.Target, member))
	options = append(options, m.options(1, MinorityIsolated, nodes, catalog.Isolation(m.in.Target, member))...)
	if t := m.in.Target; !target.Has[target.Processes](t) {
		leader := cmp.Or(target.PDLeader(t), member)
		slow := m.slowDisks(catalog.SelectorOf(t, leader), syncDelay)
		nodes = []world.NodeID{leader}
		// With half of this weight, PD's leader resigned because of its disk in under 5% of the runs.
		options = append(options, m.options(6, MinoritySlowDisk, nodes, slow)...)
	}
	return options
}

// keepDown returns the fault that keeps stores down. It spares the unsynced writes of a process,
// whose loss is a test of durability and not of availability.
func keepDown(t target.Target, stores fault.Selector) fault.Fault {
	return catalog.Kill{Nodes: stores, Process: target.Has[target.Processes](t)}
}

// Describe returns a clause such as "n2 was paused".
func (m *Minority) Describe() phrase.Text {
	if len(m.Nodes) == 0 {
		return phrase.Format("all nodes were healthy")
	}
	names := xslices.Map(m.Nodes, func(n world.NodeID) phrase.Text {
		return phrase.Node(n, target.NameOf(m.in.Target, n))
	})
	state := string(m.Fault)
	if m.Fault == MinorityWithoutPD {
		state = "cut off from " + target.PDName(m.in.Target)
	}
	if len(names) > 1 {
		return phrase.Format("each of %s was %s", phrase.Join(names, " and "), state)
	}
	return phrase.Format("%s was %s", names[0], state)
}

// IsUnreachable reports whether the fault keeps the minority from leading. Each of the other nodes can then
// reach whichever leads.
func (m *Minority) IsUnreachable() bool {
	return slices.Contains([]MinorityFault{MinorityDown, MinorityPaused, MinorityIsolated, MinorityMute}, m.Fault)
}

// Regions returns up to n regions to observe: first those that the minority leads, and then those of which
// it has replicas.
func (m *Minority) Regions(n int) []target.Region {
	rank := func(r target.Region) int {
		switch {
		case slices.Contains(m.Nodes, r.Leader):
			return 0
		case len(xslices.Difference(r.Stores(), m.Nodes)) < len(r.Peers):
			return 1
		}
		return 2
	}
	regions := target.RegionsFrom(m.in.Target, m.rng.Uint64N(fault.OrdinalLimit))
	slices.SortStableFunc(regions, func(a, b target.Region) int { return rank(a) - rank(b) })
	return regions[:min(len(regions), n)]
}

// Begin injects the fault of the minority. It lasts until the injector heals it.
func (m *Minority) Begin(p world.Proc) {
	m.in.Inject(p, 0 /* action */, m.fault)
}

// Rehearse injects the fault of the minority, and heals it after d. The fault that follows is then a relapse.
func (m *Minority) Rehearse(p world.Proc, action int, d time.Duration) {
	injection := m.in.Inject(p, action, m.fault)
	p.Sleep(d)
	injection.Heal(p)
}

// Sustain waits for a fraction of an election time, and restarts the minority if that is its fault.
func (m *Minority) Sustain(p world.Proc) {
	if m.Fault == MinorityRestarting {
		m.in.Inject(p, 0 /* action */, m.fault)
	}
	p.Sleep(m.in.Election / minorityPollsPerElection)
}

// DisturbQuorum injects a fault into one of the other stores or into PD, and heals it after d. That usually
// leaves no quorum for a while.
func (m *Minority) DisturbQuorum(p world.Proc, action int, d time.Duration) {
	t := m.in.Target
	victim := fault.Store(xrand.Pick(m.rng, xslices.Difference(target.StoresOf(t), m.Nodes)...))
	faults := []fault.Fault{
		keepDown(t, victim),
		catalog.Pause{Nodes: victim},
		catalog.Isolate(victim),
	}
	if !target.Has[target.Processes](t) {
		faults = append(faults, catalog.SeparationFromPD(t, target.StoresOf(t)...))
	}
	// A fault of another kind than the minority's tests more, and adds no recovery to the limit after a kill.
	faults = xslices.Filter(faults, func(f fault.Fault) bool {
		return m.in.CanInject(f) &&
			(m.fault == nil || fault.FamilyOf(fault.VariantOf(f)) != fault.FamilyOf(fault.VariantOf(m.fault)))
	})
	if len(faults) == 0 {
		return
	}
	injection := m.in.Inject(p, action, xrand.Pick(m.rng, faults...))
	p.Sleep(d)
	injection.Heal(p)
}

// SlowQuorumDisks delays each sync of the other stores, which stay healthy if the delay is short. That
// widens the races of what follows.
func (m *Minority) SlowQuorumDisks(p world.Proc, action int, delay time.Duration) (heal func()) {
	others := selectorOfStores(m.in.Target, xslices.Difference(target.StoresOf(m.in.Target), m.Nodes))
	injection := m.in.Inject(p, action, catalog.Disk{Nodes: others, DiskFault: world.DiskFault{Slow: delay}})
	return func() { injection.Heal(p) }
}

// TransferResult is the result of [Minority.Transfer].
type TransferResult struct {
	// Attempts is the number of requests.
	Attempts int
	// Moved is set if another node has taken over.
	Moved bool
	// Leaderless is set if no healthy node has been known to lead for the whole limit.
	Leaderless bool
	// Failure is empty unless the same healthy node still leads after all attempts.
	Failure phrase.Text
}

// Transfer asks the leader of the region at a key to hand over to a voter outside the minority. It repeats
// that until another node leads, for at least limit. before precedes each request.
//
// A system without a map of regions does not list its voters, and may rightly refuse a transfer to a
// learner. The healthy nodes are a quorum, so one of the candidates votes, and each gets all attempts.
func (m *Minority) Transfer(
	p world.Proc, action int, key []byte, limit time.Duration, before func(),
) (result TransferResult) {
	in := m.in
	if !in.CanInject(catalog.TransferLeader{}) {
		return result
	}
	first, isLed := m.awaitLeader(p, key, limit)
	var last nemesis.Injection
	began, next := p.Now(), m.rng.IntN(len(target.StoresOf(in.Target)))
	for isLed {
		before()
		var r target.Region
		if r, isLed = m.awaitLeader(p, key, limit); !isLed {
			break
		}
		targets := target.UpOnly(in.Target,
			xslices.Difference(r.Voters(), append([]world.NodeID{r.Leader}, m.Nodes...)))
		needed, took := transferAttemptsMin, p.Now().Sub(began)
		if !target.Has[target.RegionMap](in.Target) {
			needed *= len(targets)
		}
		result.Moved = r.Leader != first.Leader
		switch {
		case result.Moved || r.ID != first.ID || len(targets) == 0 || in.Failed():
			return result
		case result.Attempts >= needed && took >= limit:
			result.Failure = m.describeTransfers(first, result.Attempts, took, last.Err)
			return result
		case took > time.Duration(needed)*limit:
			return result // the requests were skipped, which their records show
		}
		attempt := in.Inject(p, action, catalog.TransferTo(in.Target, r, targets[(next+result.Attempts)%len(targets)]))
		if attempt.Skipped == "" {
			last = attempt
			result.Attempts++
		}
		result.Moved = attempt.TookEffect || m.awaitSuccessor(p, key, first.Leader)
		if result.Moved {
			return result
		}
	}
	result.Leaderless = !in.Failed()
	return result
}

// leads reports whether a node outside the minority leads a region.
func (m *Minority) leads(r target.Region) bool {
	return r.Leader != 0 && !slices.Contains(m.Nodes, r.Leader)
}

// awaitLeader waits for at most limit until a node outside the minority leads the region at a key.
func (m *Minority) awaitLeader(p world.Proc, key []byte, limit time.Duration) (r target.Region, isLed bool) {
	fault.WaitUntil(p, limit, m.in.Election/minorityPollsPerElection, func() bool {
		r = m.in.RegionAt(key)
		return m.leads(r) || m.in.Failed()
	})
	return r, m.leads(r)
}

// awaitSuccessor reports whether another node than old leads the region at a key within an election time.
func (m *Minority) awaitSuccessor(p world.Proc, key []byte, old world.NodeID) (moved bool) {
	m.in.Await(p, 1 /* election */, func() bool {
		leader := m.in.RegionAt(key).Leader
		moved = leader != 0 && leader != old
		return moved
	})
	return moved
}

// describeTransfers returns TransferResult.Failure. err is the error of the last attempt.
func (m *Minority) describeTransfers(r target.Region, attempts int, took time.Duration, err error) phrase.Text {
	result := "was accepted"
	if err != nil {
		result = "failed: " + err.Error()
	}
	leader := phrase.Node(r.Leader, target.NameOf(m.in.Target, r.Leader))
	if target.Has[target.RegionMap](m.in.Target) {
		leader = phrase.Format("%s, the leader of %s,", leader, phrase.Region(r.ID))
	}
	return phrase.Format("%s has kept its leadership through %d consecutive transfers to healthy nodes in %v; "+
		"the last one %s", leader, attempts, took.Round(time.Millisecond), result)
}

func selectorOfStores(t target.Target, stores []world.NodeID) fault.Selector {
	if len(stores) == 1 {
		return fault.Store(stores[0])
	}
	return fault.Stores(catalog.MaskOf(t, stores))
}
