package catalog

import (
	"fmt"
	"math/bits"
	"slices"
	"time"

	"ordeal/internal/xrand"
	"ordeal/internal/xslices"
	"ordeal/nemesis/fault"
	"ordeal/nemesis/target"
	"ordeal/world"
)

var partitions = fault.Variant{
	Name:      "partition/store",
	About:     "network partitions: halves, one store, a leader, one-way",
	Busy:      80 * time.Millisecond,
	StoresMin: 2,
	Traits:    fault.TakesLinks,
	Lasts:     true,
	Needs:     []fault.Requirement{needLinks},
	Generate:  randomPartition,
	Forms: []fault.Form{
		{
			Text: "partition halves({First.N:0x0..}) [pd={PD}] [clients={Clients}]",
			Prototype: Partition{First: fault.Stores(0), Second: fault.Rest, PD: fault.SideBoth,
				Clients: fault.SideBoth},
			About: "partitions the stores in MASK from the others. SIDE specifies where PD and the " +
				"clients are: in (with MASK), out (with the other stores), both (connected to all " +
				"stores), or a mask that selects those on the MASK side",
			Step: "separates {First.N} from the other nodes",
		},
		{
			Text:      "partition isolate({First}) [pd={PD}] [clients={Clients}]",
			Prototype: Partition{Second: fault.Rest, PD: fault.SideBoth, Clients: fault.SideBoth},
			About:     "separates STORES from the other stores",
			Step:      "separates {First} from the other nodes",
		},
		{
			Text:      "partition oneway({First}->rest) [pd={PD}] [clients={Clients}]",
			Prototype: Partition{Second: fault.Rest, OneWay: true, PD: fault.SideBoth, Clients: fault.SideBoth},
			About:     "drops messages from STORES to the others, but not the reverse",
			Step:      "drops the messages from {First} to the other nodes, but not the reverse",
		},
		{
			Text:      "partition oneway(rest->{Second}) [pd={PD}] [clients={Clients}]",
			Prototype: Partition{First: fault.Rest, OneWay: true, PD: fault.SideBoth, Clients: fault.SideBoth},
			About:     "drops messages from the others to STORES",
			Step:      "drops the messages from the other nodes to {Second}, but not the reverse",
		},
		{
			Text:      "partition oneway({First}->{Second}) [pd={PD}] [clients={Clients}]",
			Prototype: Partition{OneWay: true, PD: fault.SideBoth, Clients: fault.SideBoth},
			About:     "drops messages from the first STORES to the second",
			Step:      "drops the messages from {First} to {Second}, but not the reverse",
		},
		{
			Text:      "partition bridge({Mask:0x0..}) over({Over})",
			Prototype: ShapedPartition{Kind: ShapeBridge},
			About: "separates the stores in MASK from the others, except for the store at index OVER, " +
				"which stays connected to both sides",
			Step: "separates {Mask} from the other nodes, except for {Over}, which reaches both sides",
		},
		{
			Text:      "partition ring",
			StoresMin: ringMin,
			Prototype: ShapedPartition{Kind: shapeRing},
			About:     "connects each store only to its two neighbors in ID order",
			Step:      "connects each node only to its two neighbors",
		},
		{
			Text:      fmt.Sprintf("partition flap({Nodes}) times({Times:1..%d})", flapsMax),
			Prototype: ShapedPartition{Kind: shapeFlap},
			About:     "isolates and reconnects STORES several times, and then leaves them isolated",
			Step:      "isolates and reconnects {Nodes} {Times}×, and ends with the isolation",
		},
		{
			Text:      "partition swizzle({Mask:0x0..})",
			Prototype: ShapedPartition{Kind: shapeSwizzle},
			About:     "isolates the stores one at a time, then reconnects them one at a time, except for the last",
			Step:      "isolates {Mask} one at a time, and then reconnects all but the last",
		},
		storeOutsiderForm,
	},
}

var pdPartitions = fault.Variant{
	Name:      "partition/pd",
	About:     "PD members are partitioned from each other or from stores",
	StoresMin: 1,
	Traits:    fault.TakesLinks,
	Lasts:     true,
	Needs:     []fault.Requirement{fault.NeedPD, needLinks},
	Generate:  randomPDPartition,
	Forms: []fault.Form{
		{
			Text:      "pd-partition {First:members} members [stores={Second.N:0x0..}] [oneway]",
			Prototype: Partition{Second: fault.Stores(0), PD: fault.SideOut, Clients: fault.SideBoth},
			About: "partitions MEMBERS from the other members and from the stores in MASK; \"all\" " +
				"isolates every member from every other. With oneway, only messages from MEMBERS are " +
				"dropped",
			Step: "separates {First} from the other {Service} members[ and from {Second.N}][, in one " +
				"direction{Oneway}]",
		},
		{
			Text:      "pd-partition {First:members} stores={Second.N:0x1..} [oneway]",
			Prototype: Partition{Second: fault.Stores(0), PD: fault.SideBoth, Clients: fault.SideBoth},
			About:     "separates MEMBERS from the stores in MASK",
			Step:      "separates {First} from {Second.N}[, in one direction{Oneway}]",
		},
		pdOutsiderForm,
	},
}

// Partition cuts the links between two groups of nodes.
//
// Usually both selectors select stores, and PD and Clients add further nodes to the groups.
//
// If First selects PD members, they alone form the first group. Second is then a mask of stores,
// which may be empty, and PD is SideOut to cut off the other members as well, or SideBoth not to.
// Clients must be SideBoth, so they may keep querying a deposed PD leader.
type Partition struct {
	// First selects one group. A store that both selectors match belongs to this one.
	First fault.Selector
	// Second selects the other group. In a two-way partition of stores, it is SelectRest.
	Second fault.Selector
	// OneWay drops only the messages from the first group to the second.
	OneWay bool
	// PD places the PD members that First does not select.
	PD fault.Side
	// Clients places the clients.
	Clients fault.Side
}

// Isolate returns a partition that separates some stores from the others. PD and the clients still
// reach all of them.
func Isolate(stores fault.Selector) Partition {
	return Partition{First: stores, Second: fault.Rest, PD: fault.SideBoth, Clients: fault.SideBoth}
}

// OneWayCut is like isolate, but only drops the messages from some stores to others.
func OneWayCut(from, to fault.Selector) Partition {
	return Partition{First: from, Second: to, OneWay: true, PD: fault.SideBoth, Clients: fault.SideBoth}
}

// PDPartition returns a partition that separates PD members from the stores in a mask and, if
// fromOthers is set, from the other members.
func PDPartition(members fault.Selector, fromOthers bool, stores uint64) Partition {
	f := Partition{First: members, Second: fault.Stores(stores), PD: fault.SideBoth, Clients: fault.SideBoth}
	if fromOthers {
		f.PD = fault.SideOut
	}
	return f
}

// Inject cuts the links. The fault takes effect only if messages are dropped.
func (f Partition) Inject(s *fault.Scope) (fault.Evidence, error) {
	groups := f.groupsAroundStores
	if f.First.SelectsPD() {
		groups = f.groupsAroundPD
	}
	first, second, text := groups(s)
	s.CutLinks(first, second, f.OneWay)
	return fault.Evidence{Text: text}, nil
}

// groupsAroundStores resolves and describes the groups of a partition whose First selects stores.
func (f Partition) groupsAroundStores(s *fault.Scope) (first, second []world.NodeID, text string) {
	first, second = f.storeGroups(s)
	separator := " | "
	if f.OneWay {
		separator = " -> "
	}
	text = s.Names(first) + separator + s.Names(second)

	place := func(field string, nodes []world.NodeID, side fault.Side) {
		in, out := side.Split(nodes)
		s.NoteNodes(field, in...)
		first = append(first, in...)
		second = append(second, out...)
		// The fault's own text already shows where nodes are that stay together.
		if len(in) > 0 && len(out) > 0 {
			text += fmt.Sprintf(" (%s | %s)", s.Names(in), s.Names(out))
		}
	}
	place("PD", target.PDsOf(s.Target), f.PD)
	place("Clients", target.ClientsOf(s.Target), f.Clients)
	return first, second, text
}

// groupsAroundPD resolves and describes the groups of a partition whose First selects PD members.
func (f Partition) groupsAroundPD(s *fault.Scope) (first, second []world.NodeID, text string) {
	first = s.Select(f.First)
	_, others := f.PD.Split(target.PDsOf(s.Target))
	// If all members are selected, they are in both groups, which isolates each from every other.
	if f.First != fault.EveryPDMember {
		others = xslices.Difference(others, first)
	}
	stores, _ := target.SplitByMask(f.Second.N, target.StoresOf(s.Target))
	s.NoteSelected(f.Second, stores)
	second = slices.Concat(others, stores)
	if len(xslices.Difference(second, first[:1])) == 0 {
		s.Skipf("%s has one member, and no other node is selected", target.PDName(s.Target))
	}

	text = s.Names(first)
	if len(others) > 0 {
		text += " | " + s.Names(others)
	}
	if len(stores) > 0 {
		text += " | " + s.Names(stores)
	}
	return first, second, text
}

// storeGroups resolves the two groups of stores. A store selected by both goes in the first.
func (f Partition) storeGroups(s *fault.Scope) (first, second []world.NodeID) {
	if f.First == fault.Rest {
		second = s.Select(f.Second)
		first = xslices.Difference(target.StoresOf(s.Target), second)
	} else {
		first = s.Select(f.First)
		second = xslices.Difference(s.Select(f.Second), first)
		s.NoteSelected(f.Second, second)
	}
	if len(first) == 0 || len(second) == 0 {
		s.Skipf("one side of the partition is empty")
	}
	return first, second
}

// One in nonVoterOdds partitions of a cluster with non-voters leaves the leader with those, and
// without a quorum of the voters.
const nonVoterOdds = 3

func randomPartition(d *fault.Dice) fault.Fault {
	// The clients reach both sides, so that each side can acknowledge what the other contradicts.
	if len(target.NonVotersOf(d.Options.Target)) > 0 && d.PinnedStore.Kind == 0 && xrand.OneIn(d.Rand, nonVoterOdds) {
		return Isolate(fault.Selector{Kind: fault.SelectMajority})
	}
	if d.StoreCount > 2 && xrand.OneIn(d.Rand, 4) {
		return randomShape(d)
	}

	f := Partition{Second: fault.Rest, Clients: fault.SideBoth}
	isolation := func() { f.First = randomIsolatedStores(d) }
	halves := func() { f.First = fault.Stores(d.Mask(d.StoreCount)) }
	oneWay := func() {
		f.OneWay = true
		f.First, f.Second = randomOneWayGroups(d)
	}
	xrand.Pick(d.Rand, isolation, halves, oneWay)()

	f.PD = xrand.Pick(d.Rand, fault.SideOut, fault.SideIn, fault.SideBoth)
	if xrand.OneIn(d.Rand, 4) {
		f.Clients = fault.Side{In: d.Mask(d.Options.Clients)}
		if bits.OnesCount64(f.Clients.In) == d.Options.Clients {
			f.Clients = fault.SideIn
		}
	}

	// SideBoth is the default, so the fault's text does not mention nodes that the target lacks.
	if !d.Options.HasRole(target.RolePD) {
		f.PD = fault.SideBoth
	}
	if !d.Options.HasRole(target.RoleClient) {
		f.Clients = fault.SideBoth
	}
	return f
}

// randomIsolatedStores selects the stores to isolate. It selects a leader half of the time, because
// a deposed leader that clients can still reach exposes stale reads.
func randomIsolatedStores(d *fault.Dice) fault.Selector {
	majority := func() fault.Selector { return fault.Selector{Kind: fault.SelectMajority, N: d.Region()} }
	selectStores := fault.Choose(d, fault.Weighted(2, d.Leader), fault.Weighted(1, d.Store),
		fault.Weighted(1, majority))
	return selectStores()
}

// randomOneWayGroups selects the senders and the receivers of the messages that a one-way partition
// drops.
func randomOneWayGroups(d *fault.Dice) (from, to fault.Selector) {
	switch d.Rand.IntN(3) {
	case 0:
		return d.Leader(), fault.Rest
	case 1:
		return fault.Rest, d.Leader()
	default:
		senders := d.Mask(d.StoreCount)
		all := uint64(1)<<d.StoreCount - 1
		return fault.Stores(senders), fault.Stores(all &^ senders)
	}
}

// randomPDPartition usually separates members from the others, so that a leader among them is deposed
// while clients and some stores keep querying it.
func randomPDPartition(d *fault.Dice) fault.Fault {
	members := d.PDMembers()
	fromOthers := d.Options.PDs > 1 && !xrand.OneIn(d.Rand, 4)
	var stores uint64
	if !fromOthers || xrand.OneIn(d.Rand, 2) {
		stores = d.Mask(d.StoreCount)
	}
	f := PDPartition(members, fromOthers, stores)
	f.OneWay = xrand.OneIn(d.Rand, 4)
	return f
}

// outsiderCut cuts servers off from a node that the target does not list.
type outsiderCut struct {
	Nodes fault.Selector
	// Node is the ID of that node.
	Node uint64
	// OneWay drops only the messages to that node.
	OneWay bool
}

// The forms of outsiderCut for stores and for members of PD. Only steps know such a node.
var (
	storeOutsiderForm = fault.Form{
		Text:      "partition {Nodes} from node({Node:1..1000000}) [oneway]",
		Prototype: outsiderCut{},
		Written:   true,
		Needs:     []fault.Requirement{needHeldMessages}, // only a simulated world has such nodes
		About:     "separates STORES from the node with that ID, such as an administrator's",
		Step:      "separates {Nodes} from node {Node}[, in one direction{Oneway}]",
	}
	pdOutsiderForm = fault.Form{
		Text:      "pd-partition {Nodes:members} from node({Node:1..1000000}) [oneway]",
		Prototype: outsiderCut{},
		Written:   true,
		Needs:     []fault.Requirement{needHeldMessages},
		About:     "separates MEMBERS from the node with that ID. With oneway, only their responses are lost",
		Step:      "separates {Nodes} from node {Node}[, in one direction{Oneway}]",
	}
)

func (f outsiderCut) Inject(s *fault.Scope) (fault.Evidence, error) {
	nodes := s.Select(f.Nodes)
	s.CutLinks(nodes, []world.NodeID{world.NodeID(f.Node)}, f.OneWay)
	return fault.WithoutEffect("%s | node %d", s.Names(nodes), f.Node), nil
}

// shapeKind is a partition topology other than a split into two groups.
type shapeKind uint8

// The partition topologies.
const (
	// ShapeBridge has two groups and one store that reaches both.
	ShapeBridge shapeKind = iota + 1
	// shapeRing connects each store only to its predecessor and successor in ID order.
	shapeRing
	// shapeFlap isolates and reconnects stores several times, and then leaves them isolated.
	shapeFlap
	// shapeSwizzle isolates stores one by one and reconnects all but the last in the same order,
	// like FoundationDB's swizzle-clogging.
	shapeSwizzle
)

// ShapedPartition partitions the stores according to a shapeKind. Clients and PD stay connected to all
// stores.
type ShapedPartition struct {
	Kind shapeKind
	// Mask selects the first group of a bridge, or the stores to swizzle.
	Mask uint64
	// Over selects the bridge store. It is an index into the stores, modulo their number.
	Over uint64
	// Nodes selects the stores that flap.
	Nodes fault.Selector
	// Times is the number of flaps, from 1 to flapsMax.
	Times uint64
}

const (
	// flapInterval is the duration of each phase of a flap, and the interval between the steps of a
	// swizzle.
	flapInterval = 60 * time.Millisecond
	// flapsMax bounds ShapedPartition.Times, and thus the delay of the next fault.
	flapsMax = 10
)

// Inject cuts the links. The fault takes effect only if messages are dropped.
func (f ShapedPartition) Inject(s *fault.Scope) (fault.Evidence, error) {
	switch f.Kind {
	case ShapeBridge:
		return f.bridge(s)
	case shapeRing:
		return partitionRing(s)
	case shapeFlap:
		return f.flap(s)
	default:
		return f.swizzle(s)
	}
}

// bridge separates two groups of stores, and leaves all links of the bridge store intact.
func (f ShapedPartition) bridge(s *fault.Scope) (fault.Evidence, error) {
	all := s.Select(fault.EveryStore)
	over := s.ChooseNode("Over", all, f.Over)
	first, second := target.SplitByMask(f.Mask, all)
	first = xslices.Without(first, over)
	second = xslices.Without(second, over)
	if len(first) == 0 || len(second) == 0 {
		s.Skipf("one side of the bridge is empty")
	}
	s.NoteNodes("Mask", first...)
	s.CutAll(first, second)
	return fault.WithoutEffect("%s | %s, bridged by %s", s.Names(first), s.Names(second), s.Name(over)), nil
}

// ringMin is the smallest number of stores for which a ring differs from a full mesh.
const ringMin = 4

// partitionRing cuts all links between stores that are not neighbors in ID order.
func partitionRing(s *fault.Scope) (fault.Evidence, error) {
	all := target.StoresOf(s.Target)
	n := len(all)
	if n < ringMin {
		s.Skipf("a ring needs %d stores, but the cluster has %d", ringMin, n)
	}

	// Cut each store off from the later ones, except for its successor. The first store also keeps
	// its link to the last.
	s.CutAll(all[:1], all[2:n-1])
	for i := 1; i+2 < n; i++ {
		s.CutAll(all[i:i+1], all[i+2:])
	}
	return fault.Evidence{Text: "each store is connected only to its two neighbors"}, nil
}

// flap returns with the stores isolated. They stay so until the fault is healed.
func (f ShapedPartition) flap(s *fault.Scope) (fault.Evidence, error) {
	nodes := s.Select(f.Nodes)
	others := xslices.Difference(target.StoresOf(s.Target), nodes)
	interval := target.TimeScaleOf(s.Target).Scale(flapInterval)
	for i := range f.Times {
		if i > 0 {
			s.Sleep(interval)
			s.UncutAll(nodes, others)
			s.Sleep(interval)
		}
		s.CutAll(nodes, others)
	}
	return fault.WithoutEffect("%s isolated %d times", s.Names(nodes), f.Times), nil
}

// swizzle returns with the last selected store still isolated.
func (f ShapedPartition) swizzle(s *fault.Scope) (fault.Evidence, error) {
	nodes := s.Select(fault.Stores(f.Mask))
	interval := target.TimeScaleOf(s.Target).Scale(flapInterval)
	for _, n := range nodes {
		s.CutAll([]world.NodeID{n}, target.StoresOf(s.Target))
		s.Sleep(interval)
	}
	for i, n := range nodes[:len(nodes)-1] {
		// Stores that are reconnected later stay cut off from this one.
		back := xslices.Difference(target.StoresOf(s.Target), nodes[i+1:])
		s.UncutAll([]world.NodeID{n}, back)
		s.Sleep(interval)
	}
	return fault.WithoutEffect("%s isolated one at a time", s.Names(nodes)), nil
}

func randomShape(d *fault.Dice) fault.Fault {
	kinds := []shapeKind{ShapeBridge, shapeFlap, shapeSwizzle}
	if d.StoreCount >= ringMin {
		kinds = append(kinds, shapeRing)
	}
	f := ShapedPartition{Kind: xrand.Pick(d.Rand, kinds...)}
	switch f.Kind {
	case ShapeBridge:
		f.Mask = d.Mask(d.StoreCount)
		f.Over = d.Rand.Uint64N(uint64(d.StoreCount))
	case shapeFlap:
		f.Nodes = d.Store()
		f.Times = d.Between(2, flapsMax)
		f.Nodes = d.MaybeLeader(2, f.Nodes)
	case shapeSwizzle:
		f.Mask = d.Mask(d.StoreCount)
	}
	return f
}
